/**
 * An exchange is a request with its response, in any version of HTTP. Connections work without I/O: bytes of a socket
 * go in, events and bytes for the socket come out.
 */
export type { Header } from "./http2/hpack.ts";
import type { ByteStream } from "#lib/base/index.ts";
import type { Header } from "./http2/hpack.ts";

export interface RequestHead {
  readonly method: string;
  /** The authority is the host and port as the client has written them, in lower case. */
  readonly authority: string;
  /** The target is the path with the query, or `*`. */
  readonly target: string;
  /** Names are in lower case. The list has neither `host` nor hop-by-hop headers. */
  readonly headers: readonly Header[];
  /** Without a body, the request ends with its head. */
  readonly hasBody: boolean;
  /** A client with HTTP/1.1 wants to change to this protocol, for example `websocket`. */
  readonly upgrade?: string | undefined;
  /** The client waits for `100 Continue` before it sends the body. */
  readonly expectsContinue?: boolean | undefined;
}

export interface ResponseHead {
  /** 101 ends HTTP on this connection: from there on, both directions carry bytes of the other protocol. */
  readonly status: number;
  readonly headers: readonly Header[];
  readonly hasBody: boolean;
  /** With status 101, `upgrade` names the other protocol. */
  readonly upgrade?: string | undefined;
}

/** These events carry what the peer sends after the head. */
export interface BodyEvents {
  /** `bytes` is valid during the call only. It counts as unread until `consume`. */
  onData(bytes: Uint8Array): void;
  /** This event does not occur if the head says that there is no body. */
  onEnd(trailers: readonly Header[]): void;
  /** `isFull` was true and is false now. */
  onDrained(): void;
  /** The peer has gone or has cancelled the exchange. No event follows. */
  onAborted(reason: Error): void;
}

/** A writer sends a body to the peer. After `end` and `abort`, writing does nothing. */
export interface BodyWriter {
  /** Copies what it keeps. */
  write(bytes: Uint8Array): void;
  end(trailers?: readonly Header[]): void;
  /** Gives up both directions. No event follows. */
  abort(): void;
  /** Marks `count` received bytes as processed. The peer has to wait while too many are not. */
  consume(count: number): void;
  /** The other end does not read as fast as this one writes. Writing should wait for `onDrained`. */
  readonly isFull: boolean;
}

/** `ServerStream` is the server's end of an exchange. */
export interface ServerStream extends BodyWriter {
  /** Sends the head. If the response has no body, this also ends it. */
  respond(head: ResponseHead): void;
  /** Sends an interim response, such as `100 Continue`. It does nothing after `respond`, or while `isFull` is true. */
  inform(head: InterimHead): void;
}

/** An interim response has a status from 100 to 199, other than 101 (RFC 9110 §15.2). */
export type InterimHead = Pick<ResponseHead, "status" | "headers">;

export type OnRequest = (head: RequestHead, stream: ServerStream) => BodyEvents;

/** `ResponseEvents` is the client's end of an exchange. */
export interface ResponseEvents extends BodyEvents {
  onResponse(head: ResponseHead): void;
  onInterim?(head: InterimHead): void;
}

/** `Connection` is one end of a connection, without its socket. */
export interface Connection {
  /** These bytes wait for the socket. */
  readonly output: Uint8Array;
  /** The owner of the socket has written `count` bytes of `output`. */
  sent(count: number): void;
  receive(bytes: Uint8Array): void;
  /** The socket should be read no further for now. */
  readonly isPaused: boolean;
  /** The rest of `output` is to be written; then the socket is closed. */
  readonly isOver: boolean;
  /** No exchange is running. */
  readonly isIdle: boolean;
  /** The other end has closed its direction. */
  ended(): void;
  /** The socket is gone. */
  closed(reason: Error): void;
}

export interface ServerConnection extends Connection {
  /** The client has begun a request and has not finished its head. */
  readonly hasPartialHead: boolean;
  /** These bytes wait for the client: `output`, and what flow control holds back. */
  readonly unsentBytes: number;
  /** `heldBytes` estimates the memory of the connection: buffers in both directions, and the state of its exchanges. */
  readonly heldBytes: number;
  /** Asks the client to send further requests elsewhere. Those that are on their way are still served. */
  drain(): void;
  /** Running exchanges go on; then the connection is over. */
  shutDown(): void;
}

/** A Tunnel is the far end of an upgraded connection. `headers` belong to its 101 response. */
export interface Tunnel {
  readonly headers: Headers;
  readonly stream: ByteStream;
}

/** An exchange needs about this much memory in a proxy, with its connection to the server. */
export const exchangeBytes = 6 * 1024;

export interface ClientConnection extends Connection {
  /** `request` may be called only while this is true. */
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

/** A server is the destination of a request. */
export interface Server {
  readonly address: string;
  readonly port: number;
  /** The default is `http/1.1`. With `tcp`, the bytes of the body are all that is sent and received. */
  readonly protocol?: "http/1.1" | "h2" | "tcp" | undefined;
  readonly tls?: ServerTls | undefined;
  readonly connectTimeoutMs?: number | undefined;
}

/** A context holds keys, certificates and authorities, ready for handshakes. */
export type TlsContext = object;

/** All values are PEM. */
export interface TlsMaterial {
  readonly key?: string | undefined;
  readonly cert?: string | undefined;
  /** These authorities replace the public ones. */
  readonly ca?: string | undefined;
  /** The authorities have revoked the certificates in this list. */
  readonly crl?: string | undefined;
}

export interface ServerTls {
  /** The context has the authorities, and perhaps a client certificate. By default it has the public authorities. */
  readonly context?: TlsContext | undefined;
  readonly serverName?: string | undefined;
  /** The certificate of the server must be valid, and have one of these host names or URIs. By default, any one is accepted. */
  readonly names?: readonly string[] | undefined;
}

/**
 * The way in which an exchange has failed decides whether it may be retried.
 *
 * - `connectFailure`: there was no connection, so the server has not seen the request.
 * - `handshakeFailure`: TLS has failed, or the certificate of the server was refused. The server has not seen the request.
 * - `refusedStream`: the server has said that it has not looked at the request (RFC 9113 §8.7).
 * - `staleConnection`: the server has closed a reused connection, probably before it has seen the request.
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
