/**
 * A `SocketWriter` with a queue as its source, for owners that have no output buffer of their own. The owner bounds the
 * queue: it stops writing while `isFull` is true, or it watches `queuedBytes`.
 */
import { SocketWriter, type WritableSocket } from "./socket-writer.ts";

export interface BufferedWriterEvents {
  /** The queue was empty and now holds bytes. */
  readonly onFull?: () => void;
  /** The socket has taken the whole queue. This event does not follow `end`. */
  readonly onDrained?: () => void;
}

export class BufferedWriter {
  readonly #queue = new ChunkQueue();
  /** A peer that takes no more bytes may have sent some that are still unread, so only the writing stops. */
  readonly #writer: SocketWriter = new SocketWriter(this.#queue, { onRefused: () => this.closed() });
  readonly #events: BufferedWriterEvents;
  #emptied: PromiseWithResolvers<void> | undefined;

  constructor(socket: WritableSocket, events: BufferedWriterEvents = {}) {
    this.#events = events;
    this.#writer.open(socket);
  }

  /** The socket is closed, or it has refused a write. */
  get isClosed(): boolean {
    return this.#writer.isClosed;
  }

  /** Some bytes wait for the socket. */
  get isFull(): boolean {
    return this.#queue.bytes > 0;
  }

  get queuedBytes(): number {
    return this.#queue.bytes;
  }

  /** Writes at once, and queues a copy of what the socket does not take. It does nothing after `end` or `closed`. */
  write(chunk: Uint8Array): void {
    if (this.isClosed || this.#queue.isOver || chunk.length === 0) return;
    const wasFull = this.isFull;
    this.#queue.push(chunk);
    if (!wasFull) this.#writer.flush();
    if (!this.isFull) return;
    this.#queue.copyLast();
    if (!wasFull) this.#events.onFull?.();
  }

  /** Resolves when the queue is empty or the socket is closed. Returns undefined if that is so already. */
  whenDrained(): Promise<void> | undefined {
    if (!this.isFull) return undefined;
    this.#emptied ??= Promise.withResolvers();
    return this.#emptied.promise;
  }

  /** Ends the socket when the queue is written. */
  end(): void {
    this.#queue.isOver = true;
    this.#writer.flush();
  }

  /** The socket's `drain` callback calls `drained`. */
  drained(): void {
    if (!this.isFull) return;
    this.#writer.drained();
    if (this.isFull || this.isClosed) return;
    this.#wake();
    if (!this.#queue.isOver) this.#events.onDrained?.();
  }

  /** The socket's `close` callback calls `closed`. */
  closed(): void {
    this.#writer.closed();
    this.#queue.clear();
    this.#wake();
  }

  #wake(): void {
    this.#emptied?.resolve();
    this.#emptied = undefined;
  }
}

const nothing = new Uint8Array(0);

class ChunkQueue {
  bytes = 0;
  isOver = false;
  #chunks: Uint8Array[] = [];

  get output(): Uint8Array {
    return this.#chunks[0] ?? nothing;
  }

  sent(count: number): void {
    const first = this.#chunks[0];
    // The socket can close during a write, which clears the queue.
    if (first === undefined) return;
    this.bytes -= count;
    if (count < first.length) this.#chunks[0] = first.subarray(count);
    else this.#chunks.shift();
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.bytes += chunk.length;
  }

  /** The caller of `write` may reuse its memory. `slice` would not do, because it does not copy a Buffer. */
  copyLast(): void {
    this.#chunks.push(new Uint8Array(this.#chunks.pop()!));
  }

  clear(): void {
    this.#chunks = [];
    this.bytes = 0;
  }
}
