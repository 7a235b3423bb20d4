import { expect, test } from "bun:test";
import { tryConnect } from "./try-connect.ts";

test("connecting to a kubelet's port reports success, refusal or an invalid port, and never throws", async () => {
  const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const { port } = listener;
  const to = (target: { readonly port: number; readonly address?: string }) =>
    tryConnect({ address: "127.0.0.1", ...target });
  expect(await to({ port })).toBe("accepted");
  listener.stop(true);
  expect(await to({ port })).toBe("refused");
  expect(await to({ port: 70_000 })).toBe("none");
  expect(await to({ port: -1 })).toBe("none");
});
