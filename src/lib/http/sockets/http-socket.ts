/** Connects an I/O-free HTTP connection to its socket. The socket's callbacks call the methods of this class. */
import { SocketWriter } from "#lib/socket/io.ts";
import type { HttpConnection } from "../message.ts";

/** Time for the peer to read what the kernel still buffers. A shorter time would truncate responses to slow clients. */
const lingerMs = 30_000;

/** After a larger read, sockets are flushed at once, so that a transfer neither pauses nor piles up in memory. */
const smallReadBytes = 4 * 1024;

/**
 * Sockets that need a flush. Output that small reads cause is written after all reads of the event loop turn. HTTP/2
 * responses then share a write, and the CPU's caches do not alternate between this code and the kernel's. Other output
 * is written in a microtask.
 */
const due: HttpSocket[] = [];
let isReceiving = false;
let isFlushDueInMicrotask = false;
let isFlushDueAfterReads = false;

export class HttpSocket extends SocketWriter {
  readonly #connection: HttpConnection;
  #isDue = false;

  constructor(connection: HttpConnection, onFlushed?: () => void) {
    super(connection, { lingerMs, onFlushed });
    this.#connection = connection;
  }

  /** Schedules a flush. Call it when the connection changes outside this socket's callbacks. */
  changed(): void {
    if (!this.#isDue) due.push(this);
    this.#isDue = true;
    if (isReceiving || isFlushDueInMicrotask) return;
    isFlushDueInMicrotask = true;
    queueMicrotask(HttpSocket.#flushInMicrotask);
  }

  received(bytes: Uint8Array): void {
    if (this.isEnding) return;
    isReceiving = true;
    try {
      this.#connection.receive(bytes);
      // In a proxy, flush the other side first. If its socket accepts all bytes, this socket need not pause.
      this.changed();
    } finally {
      isReceiving = false;
      if (bytes.length > smallReadBytes) HttpSocket.#flushAll();
      else if (!isFlushDueAfterReads) {
        isFlushDueAfterReads = true;
        setImmediate(HttpSocket.#flushAfterReads);
      }
    }
  }

  static #flushInMicrotask(): void {
    isFlushDueInMicrotask = false;
    HttpSocket.#flushAll();
  }

  static #flushAfterReads(): void {
    isFlushDueAfterReads = false;
    HttpSocket.#flushAll();
  }

  static #flushAll(): void {
    for (let socket = due.shift(); socket !== undefined; socket = due.shift()) {
      socket.#isDue = false;
      socket.flush();
    }
  }

  /** Reports that the peer has half-closed the connection. */
  ended(): void {
    this.#connection.ended();
    this.flush();
  }

  /** Reports that the socket has closed or failed. Idempotent. */
  lost(reason: Error): void {
    if (this.isClosed) return;
    this.closed();
    this.#connection.closed(reason);
  }
}
