/**
 * Shared memory for passing messages of a few kilobytes between two threads. One thread writes a message into a slot,
 * and the other frees the slot after reading it. Transferring a buffer costs several times as much as this copy.
 */

/** Maximum message size per slot. */
export const slotBytesMax = 256 * 1024;
const slotCount = 8;
/** Size of the header: one flag per slot, which is 1 while the slot is in use. */
const headBytes = slotCount * Int32Array.BYTES_PER_ELEMENT;

export class SharedMemorySlots {
  readonly #memory = new SharedArrayBuffer(headBytes + slotCount * slotBytesMax);
  readonly #taken = new Int32Array(this.#memory, 0, slotCount);

  /** Copies `bytes` into a slot that both threads share until `freeSlot`. Returns undefined if no slot is free. */
  put(bytes: Uint8Array): Uint8Array | undefined {
    if (bytes.length > slotBytesMax) return undefined;
    // Use the first free slot, because the most recently used one is still in the CPU cache.
    for (let slot = 0; slot < slotCount; slot++) {
      if (Atomics.load(this.#taken, slot) !== 0) continue;
      Atomics.store(this.#taken, slot, 1);
      const buffer = new Uint8Array(this.#memory, headBytes + slot * slotBytesMax, bytes.length);
      buffer.set(bytes);
      return buffer;
    }
    return undefined;
  }
}

/** Frees the slot that holds `bytes`. Does nothing if `bytes` is not in a slot. */
export function freeSlot(bytes: Uint8Array): void {
  if (!(bytes.buffer instanceof SharedArrayBuffer)) return;
  const slot = (bytes.byteOffset - headBytes) / slotBytesMax;
  Atomics.store(new Int32Array(bytes.buffer, 0, slotCount), slot, 0);
}
