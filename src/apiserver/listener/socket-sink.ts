/**
 * The writing side of a Bun socket. Queues bytes that the kernel does not accept yet, and pauses the source at the
 * first of them, so that the queue stays about as long as one read.
 */
import type { Socket } from "bun";

export class SocketSink<Data> {
  readonly #socket: Socket<Data>;
  readonly #onPause: () => void;
  readonly #onResume: () => void;
  #queue: Uint8Array[] = [];
  #isEnding = false;
  #isClosed = false;

  constructor(socket: Socket<Data>, flow: { readonly onPause: () => void; readonly onResume: () => void }) {
    this.#socket = socket;
    this.#onPause = flow.onPause;
    this.#onResume = flow.onResume;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether bytes are queued. */
  get isFull(): boolean {
    return this.#queue.length > 0;
  }

  write(chunk: Uint8Array): void {
    if (this.#isClosed || this.#isEnding || chunk.length === 0) return;
    if (this.#queue.length > 0) {
      this.#queue.push(chunk.slice());
      return;
    }
    const written = Math.max(this.#socket.write(chunk), 0);
    if (written === chunk.length) return;
    this.#queue.push(chunk.slice(written));
    this.#onPause();
  }

  /** The socket's `drain` callback calls this. */
  drained(): void {
    if (this.#queue.length === 0) return;
    while (this.#queue.length > 0) {
      const chunk = this.#queue[0]!;
      const written = Math.max(this.#socket.write(chunk), 0);
      if (written < chunk.length) {
        this.#queue[0] = chunk.subarray(written);
        return;
      }
      this.#queue.shift();
    }
    if (this.#isEnding) this.#socket.end();
    else this.#onResume();
  }

  /** Ends this direction once everything queued is written. */
  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#queue.length === 0) this.#socket.end();
  }

  /** The socket's `close` callback calls this. */
  closed(): void {
    this.#isClosed = true;
    this.#queue = [];
  }
}
