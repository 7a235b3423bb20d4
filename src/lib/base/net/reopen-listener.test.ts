import { expect, test } from "bun:test";
import { reopenListener, type ListenAddress } from "./reopen-listener.ts";

/** Connects and returns what the server sends. */
function ask(port: number): Promise<string> {
  return new Promise((resolve) => {
    let answer = "nothing";
    const socket = {
      data: (_: unknown, data: Buffer) => {
        answer = data.toString();
      },
      close: () => resolve(answer),
      connectError: (_: unknown, { message }: Error) => resolve(message),
    };
    Bun.connect({ hostname: "127.0.0.1", port, socket }).catch(({ message }: Error) => resolve(message));
  });
}

test("no connection is lost while a listener is replaced repeatedly", async () => {
  const open = (name: string) => (address: ListenAddress) =>
    Bun.listen({ ...address, socket: { open: (socket) => void socket.end(name), data: () => undefined } });
  let listener = open("0")({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener;
  const answers: string[] = [];
  let isOver = false;
  const clients = Array.from({ length: 20 }, async () => {
    while (!isOver) answers.push(await ask(port));
  });
  for (let n = 1; n <= 50; n++) {
    listener = reopenListener(listener, { hostname: "127.0.0.1", port }, open(String(n)));
    const before = answers.length;
    while (answers.length < before + 20) await new Promise(setImmediate);
  }
  isOver = true;
  await Promise.all(clients);
  expect(answers.filter((answer) => !/^\d+$/.test(answer))).toEqual([]);
  expect(new Set(answers).size).toBeGreaterThan(40);
  listener.stop(true);
});
