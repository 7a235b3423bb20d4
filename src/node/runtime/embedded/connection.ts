/** Either end of a framed connection between the agent and the shim. */
import type { Socket } from "bun";
import { BufferedWriter } from "#lib/socket/io.ts";
import {
  dataBytesMax,
  decodeAck,
  decodeMessage,
  decodeResize,
  encodeAck,
  encodeData,
  encodeFrame,
  encodeMessage,
  encodeResize,
  FrameDecoder,
  frameTypes,
  windowBytes,
} from "./frames.ts";

export interface ShimConnectionHandlers {
  message?: (message: unknown) => void;
  /** The receiver calls `connection.acknowledge` when it is done with the bytes. */
  data?: (stream: number, bytes: Uint8Array) => void;
  end?: (stream: number) => void;
  resize?: (size: { readonly columns: number; readonly rows: number }) => void;
  close?: () => void;
}

interface OutgoingStream {
  sent: number;
  acknowledged: number;
  waiting: { readonly until: number; readonly resolve: () => void; readonly reject: (error: Error) => void }[];
}

export class ShimConnection {
  /** The handlers for the current phase of the protocol. Frames without a handler are queued until one is set. */
  #handlers: ShimConnectionHandlers = {};
  readonly #early: { readonly kind: keyof ShimConnectionHandlers; readonly deliver: () => void }[] = [];
  readonly #decoder = new FrameDecoder();
  readonly #outgoing = new Map<number, OutgoingStream>();
  /** Set by the socket's `open` callback, before any other code sees the connection. */
  #writer: BufferedWriter | undefined;
  #closed = false;

  attach(socket: Socket<ShimConnection>): void {
    this.#writer = new BufferedWriter(socket);
  }

  get closed(): boolean {
    return this.#closed;
  }

  handle(handlers: ShimConnectionHandlers): void {
    this.#handlers = handlers;
    for (const { kind, deliver } of this.#early.splice(0)) this.#dispatch(kind, deliver);
    if (this.#closed) handlers.close?.();
  }

  /** Returns the next message, and queues later frames for the next handlers. Throws if the connection closes first. */
  nextMessage(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.handle({
        message: (message) => {
          this.#handlers = {};
          resolve(message);
        },
        close: () => reject(new Error("the connection was closed")),
      });
    });
  }

  sendMessage(message: unknown): void {
    this.#write(encodeMessage(message));
  }

  /** Sends bytes, and waits until the stream's window has space again. Throws if the connection closes first. */
  send(stream: number, bytes: Uint8Array): Promise<void> {
    const state = this.#stream(stream);
    for (let offset = 0; offset < bytes.byteLength; offset += dataBytesMax) {
      this.#write(encodeData(stream, bytes.subarray(offset, offset + dataBytesMax)));
    }
    state.sent += bytes.byteLength;
    return this.#untilAcknowledged(state, state.sent - windowBytes);
  }

  /** Waits until the peer has acknowledged all of the stream's bytes. Throws if the connection closes first. */
  flush(stream: number): Promise<void> {
    const state = this.#stream(stream);
    return state.acknowledged >= state.sent ? Promise.resolve() : this.#untilAcknowledged(state, state.sent);
  }

  sendEnd(stream: number): void {
    this.#write(encodeFrame(frameTypes.end, Uint8Array.of(stream)));
  }

  sendResize(size: { readonly columns: number; readonly rows: number }): void {
    this.#write(encodeResize(size));
  }

  acknowledge(stream: number, bytes: number): void {
    if (bytes > 0) this.#write(encodeAck(stream, bytes));
  }

  /** Closes the connection after flushing queued writes. */
  end(): void {
    this.#writer?.end();
  }

  // Socket events.

  received(chunk: Uint8Array): void {
    for (const frame of this.#decoder.push(chunk)) this.#deliver(frame.type, frame.payload);
  }

  drained(): void {
    this.#writer?.drained();
  }

  lost(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#writer?.closed();
    for (const state of this.#outgoing.values()) {
      for (const waiter of state.waiting.splice(0)) waiter.reject(new Error("the process is gone"));
    }
    this.#handlers.close?.();
  }

  #deliver(type: number, payload: Uint8Array): void {
    if (type === frameTypes.ack) {
      const { stream, bytes } = decodeAck(payload);
      const state = this.#stream(stream);
      state.acknowledged += bytes;
      const ready = state.waiting.filter((waiter) => waiter.until <= state.acknowledged);
      state.waiting = state.waiting.filter((waiter) => waiter.until > state.acknowledged);
      for (const waiter of ready) waiter.resolve();
    } else if (type === frameTypes.message) {
      const message = decodeMessage(payload);
      this.#dispatch("message", () => this.#handlers.message?.(message));
    } else if (type === frameTypes.data) {
      const [stream = 0] = payload;
      this.#dispatch("data", () => this.#handlers.data?.(stream, payload.subarray(1)));
    } else if (type === frameTypes.end) {
      const [stream = 0] = payload;
      this.#dispatch("end", () => this.#handlers.end?.(stream));
    } else if (type === frameTypes.resize) {
      const size = decodeResize(payload);
      this.#dispatch("resize", () => this.#handlers.resize?.(size));
    }
  }

  #dispatch(kind: keyof ShimConnectionHandlers, deliver: () => void): void {
    if (this.#handlers[kind]) deliver();
    else this.#early.push({ kind, deliver });
  }

  #stream(stream: number): OutgoingStream {
    let state = this.#outgoing.get(stream);
    if (!state) {
      state = { sent: 0, acknowledged: 0, waiting: [] };
      this.#outgoing.set(stream, state);
    }
    return state;
  }

  #untilAcknowledged(state: OutgoingStream, until: number): Promise<void> {
    if (this.#closed) return Promise.reject(new Error("the process is gone"));
    if (state.acknowledged >= until) return Promise.resolve();
    return new Promise((resolve, reject) => state.waiting.push({ until, resolve, reject }));
  }

  #write(frame: Uint8Array): void {
    this.#writer?.write(frame);
  }
}

const socketEvents = {
  data: (socket: Socket<ShimConnection>, chunk: Uint8Array) => {
    try {
      socket.data.received(chunk);
    } catch {
      // The peer does not speak this protocol.
      socket.terminate();
    }
  },
  drain: (socket: Socket<ShimConnection>) => socket.data.drained(),
  close: (socket: Socket<ShimConnection>) => socket.data.lost(),
  error: (socket: Socket<ShimConnection>) => socket.data.lost(),
};

/** Throws if nothing is listening on the socket. */
export async function connectShim(path: string): Promise<ShimConnection> {
  const connection = new ShimConnection();
  await Bun.connect<ShimConnection>({
    unix: path,
    data: connection,
    socket: { ...socketEvents, open: (socket) => connection.attach(socket) },
  });
  return connection;
}

export function listenShim(path: string, accept: (connection: ShimConnection) => void): { stop(): void } {
  const listener = Bun.listen<ShimConnection>({
    unix: path,
    socket: {
      ...socketEvents,
      open: (socket) => {
        socket.data = new ShimConnection();
        socket.data.attach(socket);
        accept(socket.data);
      },
    },
  });
  return { stop: () => listener.stop() };
}
