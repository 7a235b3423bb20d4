import { expect, test } from "bun:test";
import type { Logger } from "#lib/base/index.ts";
import type { ServerStream } from "../message.ts";
import { Exchange } from "./request-exchange.ts";

test.each(["answered", "aborted"])("tiny body chunks count toward the memory limit until %s", async (outcome) => {
  let heldBytes = 0;
  const released = Promise.withResolvers<void>();
  const ignore = () => undefined;
  const stream = { consume: ignore, respond: ignore, write: ignore, end: ignore } as unknown as ServerStream;
  const exchange = new Exchange({ method: "POST", authority: "a", target: "/", headers: [], hasBody: true }, stream, {
    serve: async (request) => new Response(await request.bytes()),
    log: { debug: ignore } as unknown as Logger,
    hold(bytes) {
      heldBytes += bytes;
      if (bytes < 0) released.resolve();
    },
  });
  for (let sent = 0; sent < 1_000; sent++) exchange.onData(Uint8Array.of(97));
  expect(heldBytes).toBeGreaterThan(100_000);
  if (outcome === "answered") exchange.onEnd();
  else exchange.onAborted(new Error("the client is gone"));
  await released.promise;
  expect(heldBytes).toBe(0);
});
