import { expect, test } from "bun:test";
import { listenHttp } from "./listen.ts";

test("the listener tolerates connections that are reset before accept", async () => {
  const ignore = () => undefined;
  const server = listenHttp({
    at: { hostname: "127.0.0.1", port: 0 },
    onRequest: () => (_head, stream) => {
      stream.respond({ status: 204, headers: [], hasBody: false });
      return { onData: ignore, onEnd: ignore, onDrained: ignore, onAborted: ignore };
    },
  });
  // This process accepts nothing while it waits for the child. By then, the kernel has no address for these clients.
  const scan = `for (let count = 0; count < 10; count++)
    (await Bun.connect({ hostname: "127.0.0.1", port: ${server.port}, socket: { data() {} } })).terminate();`;
  expect(Bun.spawnSync([process.execPath, "-e", scan]).exitCode).toBe(0);
  expect((await fetch(`http://127.0.0.1:${server.port}/`)).status).toBe(204);
  await server.close(0);
});
