/**
 * Moves bytes between a Bun socket and its connection. What one event of the loop writes leaves in one write. Bytes that
 * the kernel does not take stay in the connection, which tells its writers to wait.
 */
import type { Socket } from "bun";
import type { Connection } from "../message.ts";

/** Time for the other side to read what the kernel still has, and to close. Less would cut the response to a slow client. */
const lingerMs = 30_000;

export class SocketPump<Data> {
  readonly connection: Connection;
  /** Bytes that the socket has taken. */
  writtenBytes = 0;
  readonly #onFlushed: (() => void) | undefined;
  #socket: Socket<Data> | undefined;
  #isScheduled = false;
  #isBlocked = false;
  #isPaused = false;
  #isEnding = false;
  #isClosed = false;

  /** `onFlushed`: the socket has got all that it takes for now. */
  constructor(connection: Connection, onFlushed?: () => void) {
    this.connection = connection;
    this.#onFlushed = onFlushed;
  }

  /** Until then, output waits in the connection. */
  open(socket: Socket<Data>): void {
    this.#socket = socket;
    this.flush();
  }

  /** The connection calls this when it has changed by itself. */
  changed(): void {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  received(bytes: Uint8Array): void {
    if (this.#isEnding) return;
    this.connection.receive(bytes);
    this.flush();
  }

  flush(): void {
    const socket = this.#socket;
    if (socket === undefined || this.#isClosed) return;
    while (!this.#isBlocked) {
      const { output } = this.connection;
      if (output.length === 0) break;
      const written = socket.write(output);
      // The connection is closed, which Bun does not always report by an event.
      if (written < 0) return void socket.terminate();
      this.#isBlocked = written < output.length;
      this.writtenBytes += written;
      this.connection.sent(written);
    }
    this.#onFlushed?.();
    if (this.#isClosed) return;
    if (this.connection.isOver && !this.#isBlocked) return this.#end(socket);
    const { isPaused } = this.connection;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) socket.pause();
    else socket.resume();
  }

  #end(socket: Socket<Data>): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    // What still arrives is read and dropped. Otherwise the kernel would reset the connection before the client has read all.
    if (this.#isPaused) socket.resume();
    socket.end();
    setTimeout(() => {
      if (!this.#isClosed) socket.terminate();
    }, lingerMs);
  }

  /** For the `drain` callback of the socket, and so on. */
  drained(): void {
    this.#isBlocked = false;
    this.flush();
  }

  ended(): void {
    this.connection.ended();
    this.flush();
  }

  closed(reason: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.connection.closed(reason);
  }
}
