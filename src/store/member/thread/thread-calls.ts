/** Calls and streams between two threads. Both ends use this class. */
import { deserializeThreadError, serializeThreadError } from "./thread-messages.ts";
import type { ThreadPort, StreamMessage, ThreadCall, ThreadMessage } from "./thread-messages.ts";

interface Waiting {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

export class ThreadCalls {
  readonly #port: ThreadPort;
  readonly #answer: (call: ThreadCall) => Promise<unknown>;
  readonly #waiting = new Map<number, Waiting>();
  /** Streams that the other thread pulls from this one. */
  readonly #sources = new Map<number, AsyncIterator<Uint8Array>>();
  /** Streams that this thread pulls. */
  readonly #pulls = new Map<number, Waiting>();
  #next = 1;
  #closed: Error | undefined;

  constructor(port: ThreadPort, answer: (call: ThreadCall) => Promise<unknown>) {
    this.#port = port;
    this.#answer = answer;
  }

  call(call: ThreadCall): Promise<unknown> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const id = this.#next++;
    const answer = new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
    this.#port.post({ type: "call", id, call });
    return answer;
  }

  /** Returns false when the message is neither a call nor part of a stream. */
  take(message: ThreadMessage): boolean {
    switch (message.type) {
      case "call":
        this.#answer(message.call).then(
          (value) => this.#port.post({ type: "answer", id: message.id, value }),
          (error: unknown) => this.#port.post({ type: "answer", id: message.id, error: serializeThreadError(error) }),
        );
        return true;
      case "answer": {
        const waiting = this.#waiting.get(message.id);
        this.#waiting.delete(message.id);
        if (message.error === undefined) waiting?.resolve(message.value);
        else waiting?.reject(deserializeThreadError(message.error));
        return true;
      }
      case "pull":
      case "stop":
      case "piece":
        this.#takeStream(message);
        return true;
      default:
        return false;
    }
  }

  /** Returns a stream ID with which the other thread can pull the chunks. */
  offer(chunks: AsyncIterable<Uint8Array>): number {
    const stream = this.#next++;
    this.#sources.set(stream, chunks[Symbol.asyncIterator]());
    return stream;
  }

  /** Pulls the chunks that the other thread offered. */
  async *pull(stream: number): AsyncGenerator<Uint8Array> {
    let isOver = false;
    try {
      for (;;) {
        if (this.#closed !== undefined) throw this.#closed;
        const piece = new Promise((resolve, reject) => this.#pulls.set(stream, { resolve, reject }));
        this.#port.post({ type: "pull", stream });
        const bytes = await piece.catch((error: unknown) => {
          isOver = true;
          throw error;
        });
        isOver = bytes === undefined;
        if (isOver) return;
        yield bytes as Uint8Array;
      }
    } finally {
      if (!isOver) this.#port.post({ type: "stop", stream });
    }
  }

  /** Rejects all pending calls and pulls. */
  close(reason: Error): void {
    this.#closed = reason;
    for (const { reject } of [...this.#waiting.values(), ...this.#pulls.values()]) reject(reason);
    this.#waiting.clear();
    this.#pulls.clear();
  }

  #takeStream(message: StreamMessage): void {
    const { stream } = message;
    if (message.type === "piece") {
      const waiting = this.#pulls.get(stream);
      this.#pulls.delete(stream);
      if (message.error === undefined) waiting?.resolve(message.bytes);
      else waiting?.reject(deserializeThreadError(message.error));
      return;
    }
    const source = this.#sources.get(stream);
    if (source === undefined) return;
    if (message.type === "pull") void this.#feed(stream, source);
    else this.#end(stream, source);
  }

  async #feed(stream: number, source: AsyncIterator<Uint8Array>): Promise<void> {
    try {
      const { done, value } = await source.next();
      if (done === true) {
        this.#sources.delete(stream);
        this.#port.post({ type: "piece", stream });
      } else {
        this.#port.post({ type: "piece", stream, bytes: value });
      }
    } catch (error) {
      this.#sources.delete(stream);
      this.#port.post({ type: "piece", stream, error: serializeThreadError(error) });
    }
  }

  #end(stream: number, source: AsyncIterator<Uint8Array>): void {
    this.#sources.delete(stream);
    // The reader is already gone, so there is nobody to report an error to.
    source.return?.().catch(() => {});
  }
}
