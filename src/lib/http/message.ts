/**
 * A request and its response, whatever version of HTTP carries them. Connections work without I/O: bytes of a socket go
 * in, events and bytes for the socket come out.
 */
export type { Header } from "./http2/hpack.ts";
import type { Header } from "./http2/hpack.ts";

export interface RequestHead {
  readonly method: string;
  /** Host and port as the client has written them, in lower case. */
  readonly authority: string;
  /** Path and query, or `*`. */
  readonly target: string;
  /** Names are in lower case. Without `host`, and without headers that concern a single connection. */
  readonly headers: readonly Header[];
  /** False: the request ends with its head. */
  readonly hasBody: boolean;
  /** The protocol that the client wants to change to, e.g. `websocket`. HTTP/1.1 only. */
  readonly upgrade?: string | undefined;
}

export interface ResponseHead {
  /** 101 ends HTTP on this connection: from there on, both directions carry bytes of the other protocol. */
  readonly status: number;
  readonly headers: readonly Header[];
  readonly hasBody: boolean;
  /** With status 101: the other protocol. */
  readonly upgrade?: string | undefined;
}

/** What comes from the other end after the head. */
export interface BodyEvents {
  /** `bytes` is valid during the call only. It counts as unread until `consume`. */
  onData(bytes: Uint8Array): void;
  /** Not called if the head says that there is no body. */
  onEnd(trailers: readonly Header[]): void;
  /** `isFull` was true and is false now. */
  onDrained(): void;
  /** The last event: the other end has gone, or has cancelled the exchange. */
  onAborted(reason: Error): void;
}

/** The way to the other end. After `end` and `abort`, writing does nothing. */
export interface BodyWriter {
  /** Copies what it keeps. */
  write(bytes: Uint8Array): void;
  end(trailers?: readonly Header[]): void;
  /** Gives up both directions. No event follows. */
  abort(): void;
  /** So many received bytes are processed. The other end stops when too many are not. */
  consume(count: number): void;
  /** The other end does not read as fast as this one writes. Writing should wait for `onDrained`. */
  readonly isFull: boolean;
}

/** The server's end of an exchange. */
export interface ServerStream extends BodyWriter {
  /** Without a body, this also ends the response. */
  respond(head: ResponseHead): void;
}

export type OnRequest = (head: RequestHead, stream: ServerStream) => BodyEvents;

/** The client's end of an exchange. */
export interface ResponseEvents extends BodyEvents {
  onResponse(head: ResponseHead): void;
}

/** One end of a connection, without its socket. */
export interface Connection {
  /** Bytes for the socket. */
  readonly output: Uint8Array;
  /** The owner of the socket has written so many bytes of `output`. */
  sent(count: number): void;
  receive(bytes: Uint8Array): void;
  /** The socket should be read no further for now. */
  readonly isPaused: boolean;
  /** The rest of `output` is to be written; then the socket is closed. */
  readonly isOver: boolean;
  /** Without a running exchange. */
  readonly isIdle: boolean;
  /** The other end has closed its direction. */
  ended(): void;
  /** The socket is gone. */
  closed(reason: Error): void;
}

export interface ServerConnection extends Connection {
  /** The client has begun a request and has not finished its head. */
  readonly hasPartialHead: boolean;
  /** Bytes that wait for the client: `output`, and what flow control holds back. */
  readonly unsentBytes: number;
  /** Running exchanges go on; then the connection is over. */
  shutDown(): void;
}

export interface ClientConnection extends Connection {
  /** Whether `request` may be called now. */
  readonly canRequest: boolean;
  request(head: RequestHead, events: ResponseEvents): BodyWriter;
}

/** The other end violates the protocol. `status` is what a server answers. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}
