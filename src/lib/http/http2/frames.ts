/** HTTP/2 frame constants and serialization (RFC 9113 §4, §6). */

export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const frameFlags = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const settingIds = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const connectionPreface = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
export const frameHeadBytes = 9;
/** Maximum frame size until the peer's SETTINGS arrive. */
export const frameSizeDefault = 16_384;
export const windowSizeDefault = 65_535;
export const windowSizeMax = 2 ** 31 - 1;

interface DataPart {
  readonly payload: Uint8Array;
  readonly from: number;
  readonly to: number;
  readonly sizeMax: number;
}

/** Collects frames for the socket. The result of `view` is valid until the next write. */
export class FrameWriter {
  /** Usually large enough. When it fills up, a large buffer replaces it until everything has been sent. */
  readonly #small = new Uint8Array(16_384);
  #bytes = this.#small;
  #from = 0;
  #to = 0;
  /** The stream whose last DATA frame can still be extended, or 0. */
  #growingStream = 0;
  #growing = 0;

  get length(): number {
    return this.#to - this.#from;
  }

  view(): Uint8Array {
    // Stop extending the last frame. TLS may already have encrypted bytes that the socket did not accept, so bytes must
    // not change once they have been returned.
    this.#growingStream = 0;
    return this.#bytes.subarray(this.#from, this.#to);
  }

  /** Removes the first `count` bytes. */
  shift(count: number): void {
    this.#from += count;
    if (this.#from < this.#to) return;
    this.#from = 0;
    this.#to = 0;
    if (this.#bytes === this.#small) return;
    if (this.#bytes.length === largeBytes && spares.length < sparesMax) spares.push(this.#bytes);
    this.#bytes = this.#small;
  }

  raw(part: Uint8Array): void {
    this.#reserve(part.length);
    this.#bytes.set(part, this.#to);
    this.#to += part.length;
  }

  frame(type: number, flagBits: number, stream: number, payload: Uint8Array, from = 0, to = payload.length): void {
    this.#head(type, flagBits, stream, to - from);
    this.#copy(payload, from, to);
  }

  /**
   * Appends data to the last frame if it belongs to the same stream and has space, which coalesces small messages.
   * Returns the number of bytes written.
   */
  data(stream: number, { payload, from, to, sizeMax }: DataPart): number {
    let length = this.#growingStream === stream ? this.#to - this.#growing - frameHeadBytes : sizeMax;
    if (length >= sizeMax) {
      this.#head(frameTypes.data, 0, stream, 0);
      this.#growing = this.#to - frameHeadBytes;
      this.#growingStream = stream;
      length = 0;
    }
    const count = Math.min(to - from, sizeMax - length);
    this.#reserve(count);
    this.#copy(payload, from, from + count);
    this.#setLength(this.#growing, length + count);
    return count;
  }

  /** Sets END_STREAM on the stream's last DATA frame, or adds an empty frame if that one was already sent. */
  endData(stream: number): void {
    if (this.#growingStream === stream) this.#bytes[this.#growing + 4] = frameFlags.endStream;
    else this.#head(frameTypes.data, frameFlags.endStream, stream, 0);
    this.#growingStream = 0;
  }

  /** Writes a frame of 32-bit numbers: RST_STREAM, WINDOW_UPDATE, GOAWAY. */
  numbers(type: number, stream: number, ...numbers: readonly number[]): void {
    this.#head(type, 0, stream, numbers.length * 4);
    for (const number of numbers) this.#uint32(number);
  }

  settings(pairs: readonly (readonly [id: number, value: number])[]): void {
    this.#head(frameTypes.settings, 0, 0, pairs.length * 6);
    for (const [id, value] of pairs) {
      this.#bytes[this.#to++] = id >>> 8;
      this.#bytes[this.#to++] = id;
      this.#uint32(value);
    }
  }

  #copy(payload: Uint8Array, from: number, to: number): void {
    if (to - from <= smallBytes) for (let i = from; i < to; i++) this.#bytes[this.#to++] = payload[i]!;
    else {
      this.#bytes.set(from === 0 && to === payload.length ? payload : payload.subarray(from, to), this.#to);
      this.#to += to - from;
    }
  }

  #head(type: number, flagBits: number, stream: number, length: number): void {
    this.#growingStream = 0;
    this.#reserve(frameHeadBytes + length);
    const bytes = this.#bytes;
    this.#setLength(this.#to, length);
    this.#to += 3;
    bytes[this.#to++] = type;
    bytes[this.#to++] = flagBits;
    this.#uint32(stream);
  }

  #setLength(frame: number, length: number): void {
    this.#bytes[frame] = length >>> 16;
    this.#bytes[frame + 1] = length >>> 8;
    this.#bytes[frame + 2] = length;
  }

  #uint32(value: number): void {
    const bytes = this.#bytes;
    bytes[this.#to++] = value >>> 24;
    bytes[this.#to++] = value >>> 16;
    bytes[this.#to++] = value >>> 8;
    bytes[this.#to++] = value;
  }

  #reserve(count: number): void {
    if (this.#to + count <= this.#bytes.length) return;
    const length = this.length;
    const target = length + count <= this.#bytes.length / 2 ? this.#bytes : largerThan(this.#bytes, length + count);
    target.set(this.#bytes.subarray(this.#from, this.#to));
    this.#bytes = target;
    this.#growing -= this.#from;
    this.#from = 0;
    this.#to = length;
  }
}

/** Twice the output size at which a connection's streams block. */
const largeBytes = 512 * 1024;
/** Allocating a buffer takes as long as filling it, so this many are kept for reuse. */
const sparesMax = 16;
const spares: Uint8Array<ArrayBuffer>[] = [];

function largerThan({ length }: Uint8Array, needed: number): Uint8Array<ArrayBuffer> {
  const size = Math.max(length * 2, needed);
  return size <= largeBytes ? (spares.pop() ?? new Uint8Array(largeBytes)) : new Uint8Array(size);
}

/** Up to this size, a loop is faster than calling `set`. */
const smallBytes = 24;

export function uint32At(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
}
