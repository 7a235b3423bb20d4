/** An in-memory WebSocket client for the API server. */
import { errorFromResponse } from "#api/client/index.ts";
import type { Tunnel } from "#apiserver/index.ts";
import { createWebSocket } from "#lib/websocket/index.ts";
import type { Cluster, Socket } from "./types.ts";

/** Keys and masks are constant. They only protect intermediary proxies (RFC 6455 §10.3), and there are none here. */
const key = new Uint8Array(16).toBase64();
const newMask = () => new Uint8Array(4);

export async function openSocket(
  upgrade: (request: Request) => Promise<Response | Tunnel>,
  url: string,
  { protocol, signal }: Parameters<Cluster["openSocket"]>[1],
): Promise<Socket> {
  signal?.throwIfAborted();
  const closing = new AbortController();
  const headers = {
    connection: "Upgrade",
    upgrade: "websocket",
    "sec-websocket-version": "13",
    "sec-websocket-key": key,
    "sec-websocket-protocol": protocol,
  };
  const answer = await upgrade(new Request(url, { headers, signal: closing.signal }));
  if (answer instanceof Response) throw await errorFromResponse(answer);
  const { readable, writable } = answer.stream;
  const incoming = readable.pipeThrough(new TransformStream<Uint8Array, Uint8Array>(), { signal: closing.signal });
  const connection = createWebSocket({ readable: incoming, writable }, { type: "client", newMask });
  const close = (): void => {
    signal?.removeEventListener("abort", close);
    void connection.close();
    closing.abort();
  };
  signal?.addEventListener("abort", close);
  if (signal?.aborted) close();
  async function* messages(): AsyncGenerator<Uint8Array> {
    try {
      yield* connection.messages();
    } catch (error) {
      if (!closing.signal.aborted) throw error;
    } finally {
      close();
    }
  }
  return { messages: messages(), send: (message) => connection.send(message).catch(() => undefined), close };
}
