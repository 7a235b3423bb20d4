/**
 * Version-independent HTTP interfaces. An exchange is one request and its response. Connections do no I/O: socket bytes
 * go in, and events and output bytes come out.
 */
export type { Header } from "./http2/hpack.ts";
import type { ByteStream } from "#lib/base/index.ts";
import type { Header } from "./http2/hpack.ts";

export interface RequestHead {
  readonly method: string;
  /** Host and port as sent by the client, in lowercase. */
  readonly authority: string;
  /** Path and query, or `*`. */
  readonly target: string;
  /** Names are lowercase. Excludes `host` and hop-by-hop headers. */
  readonly headers: readonly Header[];
  /** Without a body, the request ends with its head. */
  readonly hasBody: boolean;
  /** The protocol that an HTTP/1.1 client wants to upgrade to, such as `websocket`. */
  readonly upgrade?: string | undefined;
  /** The client waits for `100 Continue` before it sends the body. */
  readonly expectsContinue?: boolean | undefined;
}

export interface ResponseHead {
  /** Status 101 ends HTTP on this connection: both directions then carry the new protocol. */
  readonly status: number;
  readonly headers: readonly Header[];
  readonly hasBody: boolean;
  /** For status 101, the new protocol. */
  readonly upgrade?: string | undefined;
}

/** Events for everything that the peer sends after the head. */
export interface BodyEvents {
  /** `bytes` is valid during the call only. It counts as unread until `consume`. */
  onData(bytes: Uint8Array): void;
  /** Not called if the head indicates that there is no body. */
  onEnd(trailers: readonly Header[]): void;
  /** Called when `isFull` changes from true to false. */
  onDrained(): void;
  /** Called when the peer disconnects or cancels the exchange. No further events follow. */
  onAborted(reason: Error): void;
}

/** Sends a body to the peer. Writes after `end` or `abort` are ignored. */
export interface BodyWriter {
  /** Copies any bytes that it buffers. */
  write(bytes: Uint8Array): void;
  end(trailers?: readonly Header[]): void;
  /** Aborts both directions. No further events follow. */
  abort(): void;
  /** Marks `count` received bytes as processed. Too many unprocessed bytes apply backpressure to the peer. */
  consume(count: number): void;
  /** Whether the peer is reading too slowly. Wait for `onDrained` before writing more. */
  readonly isFull: boolean;
}

/** The server's side of an exchange. */
export interface ServerStream extends BodyWriter {
  /** Sends the head. If the response has no body, this also ends it. */
  respond(head: ResponseHead): void;
  /** Sends an interim response, such as `100 Continue`. It does nothing after `respond`, or while `isFull` is true. */
  inform(head: InterimResponseHead): void;
}

/** An interim response has a status from 100 to 199, other than 101 (RFC 9110 §15.2). */
export type InterimResponseHead = Pick<ResponseHead, "status" | "headers">;

export type OnRequest = (head: RequestHead, stream: ServerStream) => BodyEvents;

/** The client's side of an exchange. */
export interface ResponseEvents extends BodyEvents {
  onResponse(head: ResponseHead): void;
  onInterim?(head: InterimResponseHead): void;
}

/** One side of a connection, without its socket. */
export interface HttpConnection {
  /** Bytes waiting to be written to the socket. */
  readonly output: Uint8Array;
  /** Reports that `count` bytes of `output` were written. */
  sent(count: number): void;
  receive(bytes: Uint8Array): void;
  /** Whether the owner should stop reading from the socket for now. */
  readonly isPaused: boolean;
  /** Whether the owner should write the remaining `output` and close the socket. */
  readonly isOver: boolean;
  /** No exchange is running. */
  readonly isIdle: boolean;
  /** Reports that the peer has half-closed the connection. */
  ended(): void;
  /** Reports that the socket has closed. */
  closed(reason: Error): void;
}

export interface ServerConnection extends HttpConnection {
  /** Whether part of a request head has arrived. */
  readonly hasPartialHead: boolean;
  /** Bytes queued for the client: `output` plus data held back by flow control. */
  readonly unsentBytes: number;
  /** Estimated memory use: buffers in both directions, plus exchange state. */
  readonly heldBytes: number;
  /** Asks the client to send further requests on another connection. In-flight requests are still served. */
  drain(): void;
  /** Lets running exchanges finish, then ends the connection. */
  shutDown(): void;
}

/** The far end of an upgraded connection. `headers` are the headers of its 101 response. */
export interface Tunnel {
  readonly headers: Headers;
  readonly stream: ByteStream;
}

/** Estimated memory per proxied exchange, including its upstream connection. */
export const exchangeOverheadBytes = 6 * 1024;

export interface ClientConnection extends HttpConnection {
  /** `request` may be called only while this is true. */
  readonly canRequest: boolean;
  request(head: RequestHead, events: ResponseEvents): BodyWriter;
}

/** A protocol violation by the peer. `status` is the status that a server responds with. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** An upstream server. */
export interface UpstreamServer {
  readonly address: string;
  readonly port: number;
  /** Defaults to `http/1.1`. With `tcp`, only the raw body bytes are sent and received. */
  readonly protocol?: "http/1.1" | "h2" | "tcp" | undefined;
  readonly tls?: UpstreamTlsOptions | undefined;
  readonly connectTimeoutMs?: number | undefined;
}

/** A native TLS context with keys, certificates and CAs, ready for handshakes. */
export type TlsContext = object;

/** All values are PEM. */
export interface TlsMaterial {
  readonly key?: string | undefined;
  readonly cert?: string | undefined;
  /** CA certificates that replace the public roots. */
  readonly ca?: string | undefined;
  /** Certificate revocation list. */
  readonly crl?: string | undefined;
}

export interface UpstreamTlsOptions {
  /** Trusted CAs and an optional client certificate. Defaults to the public roots. */
  readonly context?: TlsContext | undefined;
  readonly serverName?: string | undefined;
  /**
   * If set, the server's certificate must be trusted and match one of these host names or URIs. Otherwise any
   * certificate is accepted.
   */
  readonly names?: readonly string[] | undefined;
}

/**
 * How an exchange failed, which determines whether it may be retried.
 *
 * - `connectFailure`: no connection was made, so the server has not seen the request.
 * - `handshakeFailure`: TLS failed or the certificate was rejected. The server has not seen the request.
 * - `refusedStream`: the server reported that it did not process the request (RFC 9113 §8.7).
 * - `staleConnection`: the server closed a reused connection, probably before it saw the request.
 * - `reset`: the server may have acted on the request.
 */
export type ConnectionFailure = "connectFailure" | "handshakeFailure" | "refusedStream" | "staleConnection" | "reset";

/** The connection pool passes this error to `onAborted`. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly failure: ConnectionFailure;

  constructor(cause: Error, failure: ConnectionFailure) {
    super(cause.message, { cause });
    this.failure = failure;
  }
}

/** Lets a server end a request from outside its handler. */
export interface OpenExchange {
  /** Whether the request body is still arriving. */
  readonly isReceiving: boolean;
  /** Ends a streamed response as if it were complete. Does nothing before the response has begun. */
  end(): void;
  /** Replaces what `end` does, for a handler that knows where its response can end. */
  endWith(end: () => void): void;
  /** Resets the HTTP/2 stream or closes the HTTP/1.1 connection, even if the client does not read. */
  abort(): void;
  /** Sets the callback for the end of the exchange, and calls it now if the exchange is over. */
  whenClosed(onClosed: () => void): void;
}
