/** Exec and attach over WebSocket. The first byte of each message is its channel. */
import type { RemoteCommandClient, RemoteCommandStreams } from "./remote-command.ts";
import { withHeader } from "#lib/base/index.ts";
import type { WebSocketConnection } from "#lib/websocket/index.ts";

/**
 * Since v5 (KEP-4006), a client can close its stdin. Since v4, the error channel carries a Status instead of plain
 * error text. The base64 variants use text messages. A client that requests no subprotocol gets version 1.
 */
export const channelProtocols = [
  "v5.channel.k8s.io",
  "v4.channel.k8s.io",
  "v4.base64.channel.k8s.io",
  "channel.k8s.io",
  "base64.channel.k8s.io",
  "",
] as const;

const channels = { stdin: 0, stdout: 1, stderr: 2, error: 3, resize: 4, close: 255 } as const;

export function createWebSocketClient(
  connection: WebSocketConnection,
  options: { readonly protocol: string; readonly streams: RemoteCommandStreams },
): RemoteCommandClient {
  const { protocol, streams } = options;
  const socket = protocol.includes("base64.") ? withBase64Channels(connection) : connection;
  const send = (channel: number, bytes: Uint8Array) => sendOnChannel(socket, channel, bytes);
  return {
    async receive(input) {
      // An empty message on the first output channel tells the client that the session is established.
      const first = streams.stdout ? channels.stdout : streams.stderr ? channels.stderr : channels.error;
      await send(first, new Uint8Array());
      for await (const message of socket.messages()) {
        const payload = message.subarray(1);
        switch (message[0]) {
          case channels.stdin:
            if (payload.length > 0) await input.stdin(payload);
            break;
          case channels.resize: {
            const size = parseTerminalSize(payload);
            if (size) input.resize(size);
            break;
          }
          case channels.close:
            if (protocol === "v5.channel.k8s.io" && payload[0] === channels.stdin) input.stdinEnd();
            break;
        }
      }
    },
    write: (stream, bytes) => send(channels[stream], bytes),
    async finish(status) {
      const text = protocol.startsWith("v") ? JSON.stringify(status) : status.message;
      if (text !== undefined) await send(channels.error, new TextEncoder().encode(text));
      await socket.close();
    },
  };
}

const digitZero = 0x30;

/** Turns binary messages into text and back: the channel is a digit, and the payload is in base64. */
export function withBase64Channels(socket: WebSocketConnection): WebSocketConnection {
  return {
    ...socket,
    send: (message) => socket.sendText(new TextEncoder().encode(`${message[0]}${message.subarray(1).toBase64()}`)),
    async *messages() {
      for await (const text of socket.messages()) {
        if (text.length === 0) continue;
        const payload = Uint8Array.fromBase64(new TextDecoder().decode(text.subarray(1)));
        yield withHeader([text[0]! - digitZero], payload);
      }
    },
  };
}

export function sendOnChannel(socket: WebSocketConnection, channel: number, bytes: Uint8Array): Promise<void> {
  return socket.send(withHeader([channel], bytes));
}

/** Parses `{"Width":80,"Height":24}`, and ignores anything else. */
export function parseTerminalSize(bytes: Uint8Array): { readonly columns: number; readonly rows: number } | undefined {
  try {
    const { Width: columns, Height: rows } = JSON.parse(new TextDecoder().decode(bytes)) as Record<string, unknown>;
    return typeof columns === "number" && typeof rows === "number" ? { columns, rows } : undefined;
  } catch {
    return undefined;
  }
}
