/** Buffers output for a socket. An empty buffer holds no memory, which keeps idle connections cheap. */

const nothing = Buffer.alloc(0);
const smallestBits = 12;
/** Pool of released buffers, by log2 of their size. Most are needed only within one callback. */
const spare: Buffer[][] = [];
const spareBytesMax = 4 * 1024 * 1024;
let spareBytes = 0;

/** Smaller pieces are buffered, so that they can share a write. */
const directBytesMin = 32 * 1024;

/** Writes to the socket without a copy, and returns the number of bytes that it accepted. */
export type DirectWrite = (bytes: Uint8Array) => number;

export class OutputBuffer {
  #buffer: Buffer = nothing;
  #from = 0;
  #to = 0;
  readonly #writeDirectly: DirectWrite | undefined;

  constructor(writeDirectly?: DirectWrite) {
    this.#writeDirectly = writeDirectly;
  }

  get length(): number {
    return this.#to - this.#from;
  }

  get capacity(): number {
    return this.#buffer.length;
  }

  /** The result is valid until the next change. */
  get bytes(): Uint8Array {
    return this.#to === 0 ? nothing : this.#buffer.subarray(this.#from, this.#to);
  }

  text(latin1: string): void {
    this.#reserve(latin1.length);
    this.#to += this.#buffer.write(latin1, this.#to, "latin1");
  }

  push(bytes: Uint8Array): void {
    const isDirect = this.#writeDirectly && this.length === 0 && bytes.length >= directBytesMin;
    const rest = isDirect ? bytes.subarray(this.#writeDirectly(bytes)) : bytes;
    this.#reserve(rest.length);
    this.#buffer.set(rest, this.#to);
    this.#to += rest.length;
  }

  shift(count: number): void {
    this.#from += count;
    if (this.#from === this.#to) this.clear();
  }

  clear(): void {
    release(this.#buffer);
    this.#buffer = nothing;
    this.#from = this.#to = 0;
  }

  #reserve(count: number): void {
    if (this.#to + count <= this.#buffer.length) return;
    const { length } = this;
    const next = allocate(length + count);
    if (length > 0) this.#buffer.copy(next, 0, this.#from, this.#to);
    this.clear();
    this.#buffer = next;
    this.#to = length;
  }
}

const bitsFor = (bytes: number): number => Math.max(smallestBits, 32 - Math.clz32(bytes - 1));

function allocate(bytes: number): Buffer {
  const bits = bitsFor(bytes);
  const used = spare[bits]?.pop();
  if (used === undefined) return Buffer.allocUnsafeSlow(2 ** bits);
  spareBytes -= used.length;
  return used;
}

function release(buffer: Buffer): void {
  if (buffer === nothing || spareBytes + buffer.length > spareBytesMax) return;
  (spare[bitsFor(buffer.length)] ??= []).push(buffer);
  spareBytes += buffer.length;
}
