import { expect, test } from "bun:test";
import { createWebSocketClient } from "./websocket-client.ts";

test("the base64 subprotocol decodes stdin and resize messages, and ignores empty messages", async () => {
  const texts = [`0${btoa("hello")}`, "", `4${btoa('{"Width":80,"Height":24}')}`];
  const ignore = async () => undefined;
  async function* messages() {
    yield* texts.map((text) => new TextEncoder().encode(text));
  }
  const client = createWebSocketClient(
    { messages, send: ignore, sendText: ignore, close: ignore },
    { protocol: "v4.base64.channel.k8s.io", streams: { stdin: true, stdout: true, stderr: false, tty: true } },
  );
  const received: unknown[] = [];
  await client.receive({
    stdin: async (bytes) => void received.push(new TextDecoder().decode(bytes)),
    stdinEnd: () => received.push("end"),
    resize: (size) => received.push(size),
  });
  expect(received).toEqual(["hello", { columns: 80, rows: 24 }]);
});
