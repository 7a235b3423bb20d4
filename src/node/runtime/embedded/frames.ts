/**
 * The wire format of the shim's socket.
 *
 * A frame consists of a little-endian u32 payload length, a u8 type and the payload. A connection starts with one
 * request `message` and one response `message`. For exec, attach and dial, both sides then exchange stream frames. Each
 * stream has its own flow control window, so a slow reader never blocks another stream or the socket.
 */
import { withHeader } from "#lib/base/index.ts";

export const frameTypes = { message: 1, data: 2, ack: 3, end: 4, resize: 5 } as const;
export type FrameType = (typeof frameTypes)[keyof typeof frameTypes];

export interface Frame {
  readonly type: number;
  readonly payload: Uint8Array;
}

/** The maximum number of unacknowledged bytes per stream. */
export const windowBytes = 1024 * 1024;
/** The maximum payload of a data frame. */
export const dataBytesMax = 256 * 1024;
const payloadBytesMax = 16 * 1024 * 1024;
const headerBytes = 5;

const headerOf = (type: FrameType, length: number): readonly number[] => [
  length,
  length >> 8,
  length >> 16,
  length >> 24,
  type,
];

export function encodeFrame(type: FrameType, payload: Uint8Array): Uint8Array {
  return withHeader(headerOf(type, payload.byteLength), payload);
}

export function encodeMessage(message: unknown): Uint8Array {
  return encodeFrame(frameTypes.message, new TextEncoder().encode(JSON.stringify(message)));
}

export function decodeMessage(payload: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(payload));
}

export function encodeData(stream: number, bytes: Uint8Array): Uint8Array {
  return withHeader([...headerOf(frameTypes.data, 1 + bytes.byteLength), stream], bytes);
}

export function encodeAck(stream: number, bytes: number): Uint8Array {
  const payload = new Uint8Array(5);
  payload[0] = stream;
  new DataView(payload.buffer).setUint32(1, bytes, true);
  return encodeFrame(frameTypes.ack, payload);
}

export function decodeAck(payload: Uint8Array): { readonly stream: number; readonly bytes: number } {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  return { stream: view.getUint8(0), bytes: view.getUint32(1, true) };
}

export function encodeResize(size: { readonly columns: number; readonly rows: number }): Uint8Array {
  return encodeFrame(frameTypes.resize, new Uint8Array(Uint16Array.from([size.columns, size.rows]).buffer));
}

export function decodeResize(payload: Uint8Array): { readonly columns: number; readonly rows: number } {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  return { columns: view.getUint16(0, true), rows: view.getUint16(2, true) };
}

/** Splits a byte stream into frames. The payloads are copies. */
export class FrameDecoder {
  #chunks: Uint8Array[] = [];
  #length = 0;

  push(chunk: Uint8Array): readonly Frame[] {
    // The socket owns its buffer and reuses it.
    this.#chunks.push(chunk.slice());
    this.#length += chunk.byteLength;
    const frames: Frame[] = [];
    for (let frame = this.#next(); frame; frame = this.#next()) frames.push(frame);
    return frames;
  }

  #next(): Frame | undefined {
    if (this.#length < headerBytes) return undefined;
    const head = this.#peek(headerBytes);
    const size = new DataView(head.buffer, head.byteOffset).getUint32(0, true);
    if (size > payloadBytesMax) throw new RangeError(`frame of ${size} bytes`);
    if (this.#length < headerBytes + size) return undefined;
    const whole = this.#peek(headerBytes + size);
    this.#drop(headerBytes + size);
    return { type: whole[4]!, payload: whole.subarray(headerBytes) };
  }

  /** Merges chunks only as far as needed. */
  #peek(length: number): Uint8Array {
    const first = this.#chunks[0]!;
    if (first.byteLength >= length) return first.subarray(0, length);
    const merged = new Uint8Array(this.#length);
    let offset = 0;
    for (const chunk of this.#chunks) {
      merged.set(chunk, offset);
      offset += chunk.byteLength;
    }
    this.#chunks = [merged];
    return merged.subarray(0, length);
  }

  #drop(length: number): void {
    const first = this.#chunks[0]!;
    this.#length -= length;
    if (first.byteLength === length) this.#chunks.shift();
    else this.#chunks[0] = first.subarray(length);
  }
}
