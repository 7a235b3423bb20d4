/**
 * One end of a WebSocket (RFC 6455) on a byte stream, after the handshake. It applies backpressure: the next message is
 * read only when the iterator requests it, and `send` waits until the stream has accepted the message.
 */
import { type ByteStream, concatBytes, createByteReader, digestOf } from "#lib/base/index.ts";
import {
  closeCodes,
  controlFrameBytesMax,
  encodeFrame,
  opcodes,
  readFrame,
  webSocketProtocolError,
  WebSocketError,
} from "./frames.ts";

export interface WebSocketConnection {
  /**
   * Yields data messages until the peer closes or disconnects. Can be iterated only once. On a protocol violation it
   * sends a close frame. A server's iterator then ends, and a client's throws WebSocketError.
   */
  messages(): AsyncIterable<Uint8Array>;
  /** Sends one binary message, and waits until the stream has accepted it. */
  send(message: Uint8Array): Promise<void>;
  /** Sends one UTF-8 text message. */
  sendText(message: Uint8Array): Promise<void>;
  /** Sends a close frame and ends the stream. Idempotent. */
  close(code?: number, reason?: string): Promise<void>;
}

export type WebSocketRole =
  /** A server that expects only small messages can lower the size limit. */
  | { readonly type: "server"; readonly messageBytesMax?: number }
  /** `newMask` returns four unpredictable bytes (RFC 6455 §5.3). */
  | { readonly type: "client"; readonly newMask: () => Uint8Array };

const messageBytesMaxOf = { server: 32 * 1024 * 1024, client: 16 * 1024 * 1024 } as const;

/**
 * Each fragment costs memory, even an empty one, so a limit on bytes is not enough (RFC 6455 §10.4). Go's clients send
 * fragments of 4 KiB, and the largest message has 8,192 of those.
 */
export const fragmentsMax = 16_384;

export function createWebSocket(stream: ByteStream, role: WebSocketRole = { type: "server" }): WebSocketConnection {
  const reader = createByteReader(stream.readable);
  const writer = stream.writable.getWriter();
  const messageBytesMax = (role.type === "server" && role.messageBytesMax) || messageBytesMaxOf[role.type];
  let isClosed = false;

  async function write(opcode: number, payload: Uint8Array): Promise<void> {
    if (!isClosed)
      await writer.write(encodeFrame(opcode, payload, role.type === "client" ? role.newMask() : undefined));
  }

  async function close(code: number = closeCodes.normal, reason = ""): Promise<void> {
    if (isClosed) return;
    const text = new TextEncoder().encode(reason).subarray(0, controlFrameBytesMax - 2);
    const payload = new Uint8Array(2 + text.length);
    new DataView(payload.buffer).setUint16(0, code);
    payload.set(text, 2);
    try {
      await write(opcodes.close, payload);
      isClosed = true;
      await writer.close();
    } catch {
      // The peer is gone already.
      isClosed = true;
    }
  }

  /** Reads the next message, responding to any pings. Returns undefined if the peer has closed the connection. */
  async function readMessage(): Promise<Uint8Array | undefined> {
    const fragments: Uint8Array[] = [];
    let size = 0;
    for (;;) {
      const frame = await readFrame(reader, { isMasked: role.type === "server", dataBytesMax: messageBytesMax - size });
      if (frame === undefined || frame.opcode === opcodes.close) return undefined;
      // Ignore a failed pong, because the peer may have sent more messages before disconnecting.
      if (frame.opcode === opcodes.ping) await write(opcodes.pong, frame.payload).catch(() => undefined);
      if (frame.opcode === opcodes.ping || frame.opcode === opcodes.pong) continue;
      const isContinuation = frame.opcode === opcodes.continuation;
      if (isContinuation && fragments.length === 0) throw webSocketProtocolError("a continuation frame has no message");
      if (!isContinuation && fragments.length > 0) throw webSocketProtocolError("a message begins within another one");
      if (fragments.length === fragmentsMax) throw new WebSocketError(closeCodes.messageTooBig, "too many fragments");
      fragments.push(frame.payload);
      size += frame.payload.length;
      if (frame.isFinal) return fragments.length === 1 ? frame.payload : concatBytes(fragments);
    }
  }

  async function* messages(): AsyncGenerator<Uint8Array> {
    try {
      for (let message = await readMessage(); message !== undefined; message = await readMessage()) yield message;
    } catch (error) {
      if (error instanceof WebSocketError) await close(error.code, error.message);
      if (role.type === "client") throw error;
    } finally {
      await reader.cancel();
    }
  }

  return {
    messages,
    close,
    send: (message) => write(opcodes.binary, message),
    sendText: (message) => write(opcodes.text, message),
  };
}

const acceptGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/** Returns the `Sec-WebSocket-Accept` value for a `Sec-WebSocket-Key` (RFC 6455 §4.2.2). */
export async function acceptKeyOf(key: string): Promise<string> {
  return (await digestOf("SHA-1", key + acceptGuid)).toBase64();
}
