import { expect, test } from "bun:test";
import { join } from "node:path";
import { testFolder } from "#test/support/test-folder.ts";
import { type Connection, connectShim, listenShim } from "./connection.ts";

test("the last message arrives although an acknowledgement finds the socket closed", async () => {
  const path = join(testFolder(), "shim.sock");
  const accepted = Promise.withResolvers<Connection>();
  const listener = listenShim(path, accepted.resolve);
  using _stop = { [Symbol.dispose]: listener.stop };
  const agent = await connectShim(path);
  const shim = await accepted.promise;
  const messages: unknown[] = [];
  const closed = Promise.withResolvers<void>();
  agent.handle({ message: (message) => messages.push(message), close: closed.resolve });

  // The agent has not read anything between these steps, as on a busy machine.
  shim.sendMessage({ type: "exit", exitCode: 0 });
  shim.end();
  agent.acknowledge(1, 10);

  await closed.promise;
  expect(messages).toEqual([{ type: "exit", exitCode: 0 }]);
});
