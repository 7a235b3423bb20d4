/** Encodes and decodes WebSocket frames (RFC 6455 §5.2). */
import { type ByteReader, withHeader } from "#lib/base/index.ts";

export const opcodes = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;

/** Close codes (RFC 6455 §7.4.1). */
export const closeCodes = { normal: 1000, protocolError: 1002, messageTooBig: 1009 } as const;

/** RFC 6455 §5.5 limits the payload of close, ping and pong frames. */
export const controlFrameBytesMax = 125;

export interface Frame {
  readonly isFinal: boolean;
  readonly opcode: number;
  readonly payload: Uint8Array;
}

/** The peer violated the protocol or exceeded a limit. `code` is sent to it in a close frame. */
export class WebSocketError extends Error {
  override readonly name = "WebSocketError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export interface FrameRules {
  /** Clients mask their frames, and servers do not (RFC 6455 §5.1). */
  readonly isMasked: boolean;
  /** Longer data frames are rejected before their payload is read. */
  readonly dataBytesMax: number;
}

const knownOpcodes: readonly number[] = Object.values(opcodes);

/** Returns undefined at the end of the stream, even in the middle of a frame. Rejects with WebSocketError. */
export async function readFrame(reader: ByteReader, rules: FrameRules): Promise<Frame | undefined> {
  const head = await reader.read(2);
  if (!head) return undefined;
  const isFinal = (head[0]! & 0x80) !== 0;
  const opcode = head[0]! & 0x0f;
  const isMasked = (head[1]! & 0x80) !== 0;
  if ((head[0]! & 0x70) !== 0) throw webSocketProtocolError("reserved bits are set");
  if (!knownOpcodes.includes(opcode)) throw webSocketProtocolError("the opcode is reserved");
  if (isMasked !== rules.isMasked) {
    throw webSocketProtocolError(
      isMasked ? "frames from servers must not be masked" : "frames from clients must be masked",
    );
  }
  let length = head[1]! & 0x7f;
  const isControl = opcode >= opcodes.close;
  if (isControl && (!isFinal || length > controlFrameBytesMax))
    throw webSocketProtocolError("a control frame is fragmented or too long");
  if (length >= 126) {
    const extended = await reader.read(length === 126 ? 2 : 8);
    if (!extended) return undefined;
    const view = new DataView(extended.buffer, extended.byteOffset);
    length = length === 126 ? view.getUint16(0) : Number(view.getBigUint64(0));
  }
  if (!isControl && length > rules.dataBytesMax)
    throw new WebSocketError(closeCodes.messageTooBig, "message too large");
  const body = await reader.read(isMasked ? 4 + length : length);
  if (!body) return undefined;
  // The payload is a copy in both cases, so that a small fragment does not keep a large chunk of the stream alive.
  return {
    isFinal,
    opcode,
    payload: isMasked ? applyMask(body.subarray(0, 4), body.subarray(4)) : new Uint8Array(body),
  };
}

/** Returns a final frame. A client passes four random bytes as `mask`. */
export function encodeFrame(opcode: number, payload: Uint8Array, mask?: Uint8Array): Uint8Array {
  const { length } = payload;
  const extended = length < 126 ? 0 : length < 65_536 ? 2 : 8;
  const header = new Uint8Array(2 + extended + (mask ? 4 : 0));
  const view = new DataView(header.buffer);
  header[0] = 0x80 | opcode;
  header[1] = (mask ? 0x80 : 0) | (extended === 0 ? length : extended === 2 ? 126 : 127);
  if (extended === 2) view.setUint16(2, length);
  if (extended === 8) view.setBigUint64(2, BigInt(length));
  if (mask) header.set(mask, 2 + extended);
  return withHeader(header, mask ? applyMask(mask, payload) : payload);
}

export const webSocketProtocolError = (message: string): WebSocketError =>
  new WebSocketError(closeCodes.protocolError, message);

/** XOR is its own inverse, so this function masks and unmasks. */
function applyMask(mask: Uint8Array, payload: Uint8Array): Uint8Array {
  const words = new Int32Array(Math.ceil(payload.length / 4));
  const result = new Uint8Array(words.buffer, 0, payload.length);
  result.set(payload);
  const word: number = new Int32Array(new Uint8Array(mask).buffer)[0]!;
  for (let index = 0; index < words.length; index++) words[index] = words[index]! ^ word;
  return result;
}
