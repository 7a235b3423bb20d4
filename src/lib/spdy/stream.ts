/** One stream of a SPDY connection. Each side ends its own direction. */
import type { SendableFrame, SpdyHeaders } from "./frames.ts";
import { ReceiveQueue } from "./receive-queue.ts";
import type { SendWindows } from "./send-windows.ts";

export interface StreamConnection {
  readonly isClosed: boolean;
  readonly windows: SendWindows;
  send(frame: SendableFrame): Promise<void>;
  /** Called when the stream's reader has consumed `bytes` bytes. */
  onRead(streamId: number, bytes: number): void;
  /** Both sides have ended, or one has reset the stream. */
  onDone(streamId: number): void;
}

const dataBytesMax = 256 * 1024;
const cancelStatus = 5;

export class SpdyStream {
  readonly id: number;
  readonly headers: SpdyHeaders;
  readonly #connection: StreamConnection;
  readonly #received: ReceiveQueue;
  #isEnded = false;
  #isPeerEnded = false;

  constructor(connection: StreamConnection, id: number, headers: SpdyHeaders) {
    this.#connection = connection;
    this.id = id;
    this.headers = headers;
    this.#received = new ReceiveQueue((bytes) => connection.onRead(id, bytes));
  }

  /**
   * The bytes from the peer. Reading fails if the stream is reset, or if the connection closes before the peer ends it.
   */
  get readable(): ReadableStream<Uint8Array> {
    return this.#received.readable;
  }

  /** Accepts a stream that the peer has opened. */
  reply(): Promise<void> {
    return this.#connection.send({ type: "synReply", streamId: this.id, headers: {}, fin: false });
  }

  async write(bytes: Uint8Array): Promise<void> {
    const { windows } = this.#connection;
    for (let offset = 0; offset < bytes.length;) {
      if (this.#isEnded || this.#connection.isClosed) throw new Error("the stream is closed");
      const available = windows.available(this.id);
      if (available <= 0) {
        await windows.changed();
        continue;
      }
      const payload = bytes.subarray(offset, offset + Math.min(dataBytesMax, available));
      offset += payload.length;
      windows.take(this.id, payload.length);
      await this.#connection.send({ type: "data", streamId: this.id, payload, fin: false });
    }
  }

  /** Half-closes the stream. Idempotent. */
  async end(): Promise<void> {
    if (this.#isEnded) return;
    this.#isEnded = true;
    await this.#connection.send({ type: "data", streamId: this.id, payload: new Uint8Array(), fin: true });
    if (this.#isPeerEnded) this.#connection.onDone(this.id);
  }

  async reset(): Promise<void> {
    this.fail(new Error("stream reset"));
    if (!this.#connection.isClosed) {
      await this.#connection.send({ type: "reset", streamId: this.id, status: cancelStatus });
    }
  }

  /** Called by the connection with bytes from the peer. Waits while the reader is too far behind. */
  receive(bytes: Uint8Array): Promise<void> {
    return this.#received.push(bytes);
  }

  /** Called by the connection when the peer half-closes the stream. */
  receiveEnd(): void {
    this.#isPeerEnded = true;
    this.#received.end();
    if (this.#isEnded) this.#connection.onDone(this.id);
  }

  /** Aborts both directions. Called when the stream is reset or the connection closes. */
  fail(error: Error): void {
    this.#isEnded = true;
    this.#received.fail(error);
    this.#connection.onDone(this.id);
  }
}
