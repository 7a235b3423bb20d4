/** The buffer holds the bytes that wait for the socket. It starts with this size. */
const bytesFirst = 16 * 1024;
/** A larger buffer is given up when it is empty. */
const bytesKept = 256 * 1024;

export class OutputBuffer {
  #buffer: Buffer<ArrayBuffer> = Buffer.allocUnsafeSlow(bytesFirst);
  #from = 0;
  #to = 0;

  get length(): number {
    return this.#to - this.#from;
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(this.#from, this.#to);
  }

  text(latin1: string): void {
    this.#reserve(latin1.length);
    this.#to += this.#buffer.write(latin1, this.#to, "latin1");
  }

  push(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#to);
    this.#to += bytes.length;
  }

  shift(count: number): void {
    this.#from += count;
    if (this.#from < this.#to) return;
    this.#from = this.#to = 0;
    if (this.#buffer.length > bytesKept) this.#buffer = Buffer.allocUnsafeSlow(bytesFirst);
  }

  #reserve(count: number): void {
    if (this.#to + count <= this.#buffer.length) return;
    const { length } = this;
    const needed = length + count;
    const next =
      needed <= this.#buffer.length / 2
        ? this.#buffer
        : Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(next, 0, this.#from, this.#to);
    this.#buffer = next;
    this.#from = 0;
    this.#to = length;
  }
}
