/**
 * Writes to a Bun socket with backpressure. Bun does no buffering: `write` returns how many bytes the kernel accepted,
 * and `drain` fires when it can accept more. Until then, the remaining bytes stay in their source.
 *
 * ```
 * waiting ──open──► writable ──source is finished and empty──► ending ──closed──► closed
 *                    │   ▲                                                  (reachable from any state)
 *      a short write ▼   │ drained
 *                   blocked
 * ```
 */
import type { Socket } from "bun";

export type WritableSocket = Pick<Socket<unknown>, "write" | "end" | "terminate" | "pause" | "resume">;

/** Supplies the bytes for a socket. Usually an I/O-free protocol implementation. */
export interface OutputSource {
  /** The next bytes to write, or an empty array. */
  readonly output: Uint8Array;
  /** Reports that the socket accepted the first `count` bytes of `output`. */
  sent(count: number): void;
  /** The writer ends the socket when this is true and all output is written. */
  readonly isOver?: boolean;
  /** While true, the writer pauses reading from the socket. */
  readonly isPaused?: boolean;
}

export interface SocketWriterOptions {
  /** Time for the peer to close after the writer has ended the socket. Unlimited by default. */
  readonly lingerMs?: number;
  /** Called after each flush, once the socket accepts no more bytes or none are left. */
  readonly onFlushed?: (() => void) | undefined;
  /** Called when a write fails. By default the writer terminates the socket, which drops its unread input. */
  readonly onRefused?: () => void;
}

export class SocketWriter {
  /** Total bytes that the socket has accepted. */
  writtenBytes = 0;
  /** If true, each flush pauses reading regardless of the source's `isPaused`. */
  isThrottled = false;
  readonly #source: OutputSource;
  readonly #lingerMs: number | undefined;
  readonly #onFlushed: (() => void) | undefined;
  readonly #onRefused: (() => void) | undefined;
  #socket: WritableSocket | undefined;
  #state: "waiting" | "writable" | "blocked" | "ending" | "closed" = "waiting";
  #isScheduled = false;
  #isPaused = false;
  #lingerTimer: Timer | undefined;

  constructor(source: OutputSource, { lingerMs, onFlushed, onRefused }: SocketWriterOptions = {}) {
    this.#source = source;
    this.#lingerMs = lingerMs;
    this.#onFlushed = onFlushed;
    this.#onRefused = onRefused;
  }

  /** Whether the last write was partial. */
  get isBlocked(): boolean {
    return this.#state === "blocked";
  }

  /** The writer has ended the socket, and waits for the peer to close. */
  get isEnding(): boolean {
    return this.#state === "ending";
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  /** Sets the socket. The first write happens in the next `flush`. */
  open(socket: WritableSocket): void {
    if (this.#state !== "waiting") return;
    this.#socket = socket;
    this.#state = "writable";
  }

  /**
   * Flushes once after `defer`, which is `queueMicrotask` or `setImmediate`, so that several outputs need one write.
   */
  schedule(defer: (flush: () => void) => unknown): void {
    if (this.#isScheduled || this.isClosed) return;
    this.#isScheduled = true;
    defer(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  /** Writes as much as the socket accepts, then ends, pauses or resumes the socket according to the source's state. */
  flush(): void {
    const socket = this.#socket;
    if (socket === undefined) return;
    const source = this.#source;
    while (this.#state === "writable") {
      const { output } = source;
      if (output.length === 0) break;
      const written = this.#write(socket, output);
      // The connection is closed. Bun does not always report that with an event.
      if (written < 0) return this.#onRefused ? this.#onRefused() : socket.terminate();
      source.sent(written);
    }
    if (this.isClosed) return;
    this.#onFlushed?.();
    if (this.#state === "writable" && source.isOver) this.#end(socket);
    else if (this.#state === "writable" || this.#state === "blocked")
      this.#setPaused(socket, this.isThrottled || (source.isPaused ?? false));
  }

  /**
   * Writes bytes that are not in the source, whose output must be empty. Returns how many the socket accepted. The caller
   * adds the rest to the source, so the next flush notices a failure.
   */
  writeDirectly(bytes: Uint8Array): number {
    return this.#state === "writable" ? Math.max(0, this.#write(this.#socket!, bytes)) : 0;
  }

  /** Call from the socket's `drain` callback. */
  drained(): void {
    if (this.#state === "blocked") this.#state = "writable";
    this.flush();
  }

  /** Call from the socket's `close` callback. */
  closed(): void {
    this.#state = "closed";
    this.#socket = undefined;
    clearTimeout(this.#lingerTimer);
  }

  /** Returns the number of bytes that the socket accepted, or a negative number if it is closed. */
  #write(socket: WritableSocket, bytes: Uint8Array): number {
    const written = socket.write(bytes);
    if (written < 0) return written;
    if (written < bytes.length && this.#state === "writable") this.#state = "blocked";
    this.writtenBytes += written;
    return written;
  }

  #setPaused(socket: WritableSocket, isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) socket.pause();
    else socket.resume();
  }

  #end(socket: WritableSocket): void {
    this.#state = "ending";
    if (this.#lingerMs !== undefined) this.#lingerTimer = setTimeout(() => socket.terminate(), this.#lingerMs);
    // With unread input, the kernel would reset the connection before the peer has read all output.
    this.#setPaused(socket, false);
    socket.end();
  }
}
