import { expect, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { encodeQuery, recordTypes } from "./wire.ts";
import { RemoteNameServers } from "./upstream.ts";

test("a server that drops TCP packets only fails the affected query", async () => {
  const world = createSystemWorld({ level: "error" });
  // The timeout fires before the connection is established, as it would if packets were dropped.
  const after = (_delayMs: number, callback: () => void) => {
    queueMicrotask(callback);
    return () => undefined;
  };
  const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
  const unhandled: unknown[] = [];
  const onUnhandled = (error: unknown) => void unhandled.push(error);
  process.on("unhandledRejection", onUnhandled);
  try {
    const upstream = new RemoteNameServers({ ...world, clock: { ...world.clock, after } }, [
      `127.0.0.1:${listener.port}`,
    ]);
    const question = encodeQuery({ id: 1, name: "example.com", type: recordTypes.A });
    const failure = await upstream.query(question, "tcp").catch((error: Error) => error.message);
    expect(failure).toBe("127.0.0.1 did not answer over TCP");
    await Bun.sleep(0);
    expect(unhandled).toEqual([]);
  } finally {
    process.off("unhandledRejection", onUnhandled);
    listener.stop(true);
  }
});
