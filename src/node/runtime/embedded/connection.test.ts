import { expect, test } from "bun:test";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { type ShimConnection, connectShim, listenShim } from "./connection.ts";

test("delivers the last message even if an acknowledgment hits the closed socket", async () => {
  const path = join(testDirectory(), "shim.sock");
  const accepted = Promise.withResolvers<ShimConnection>();
  const listener = listenShim(path, accepted.resolve);
  using _stop = { [Symbol.dispose]: listener.stop };
  const agent = await connectShim(path);
  const shim = await accepted.promise;
  const messages: unknown[] = [];
  const closed = Promise.withResolvers<void>();
  agent.handle({ message: (message) => messages.push(message), close: closed.resolve });

  // The agent reads nothing between these steps, as on a busy host.
  shim.sendMessage({ type: "exit", exitCode: 0 });
  shim.end();
  agent.acknowledge(1, 10);

  await closed.promise;
  expect(messages).toEqual([{ type: "exit", exitCode: 0 }]);
});
