/**
 * Writes the output of a connection to its Bun socket. Output of one turn of the event loop leaves in one write. Bytes
 * that the kernel does not take stay in the connection.
 */
import type { Socket } from "bun";

export interface OutputSource {
  readonly output: Uint8Array;
  /** No further output is expected in this turn, so the output is written at once. */
  readonly isIdle: boolean;
  /** The connection has ended: the rest of the output is written, then the socket is closed. */
  readonly isOver: boolean;
  sent(count: number): void;
}

/** Time for the other side to read the last output and close. */
const lingerMs = 300;

export class SocketWriter<Data> {
  readonly #socket: Socket<Data>;
  readonly #source: OutputSource;
  #isScheduled = false;
  #isBlocked = false;
  #isEnding = false;
  #isClosed = false;

  constructor(socket: Socket<Data>, source: OutputSource) {
    this.#socket = socket;
    this.#source = source;
  }

  /** The kernel has not taken all of the last write. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  schedule(): void {
    if (this.#isClosed) return;
    if (this.#source.isIdle) return this.flush();
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  flush(): void {
    while (!this.#isBlocked && !this.#isClosed) {
      const { output } = this.#source;
      if (output.length === 0) break;
      const written = this.#socket.write(output);
      // The connection is closed, which Bun does not always report by an event.
      if (written < 0) return this.#socket.terminate();
      this.#isBlocked = written < output.length;
      this.#source.sent(written);
    }
    if (this.#source.isOver && !this.#isBlocked && !this.#isClosed) this.#end();
  }

  /** Closes the socket by force if the other side does not close within `lingerMs`. */
  #end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#socket.end();
    setTimeout(() => {
      if (!this.#isClosed) this.#socket.terminate();
    }, lingerMs);
  }

  /** The socket's `drain` callback calls this. */
  drained(): void {
    this.#isBlocked = false;
    this.flush();
  }

  /** The socket's `close` callback calls this. */
  closed(): void {
    this.#isClosed = true;
  }
}

/** The ALPN list as TLS sends it: each name with its length in front. */
export const alpnHttp2: Buffer = Buffer.from("\x02h2", "latin1");
