/** The connection of one client to an HTTP listener, with its timeouts. */
import type { Socket } from "bun";
import { clientAddressOf } from "#lib/base/index.ts";
import type { ClientLimits, LimitedConnection } from "../client-limits.ts";
import type { ServerConnection } from "../message.ts";
import { HttpSocket } from "./http-socket.ts";

export interface DownstreamTimeouts {
  /** A client has this long for its TLS handshake, and for the head of each request. */
  readonly requestHeadMs: number;
  /** A connection may stay this long without a request. */
  readonly idleMs: number;
  /** A client may go this long without reading any byte of a response that waits. */
  readonly sendMs: number;
}

export class DownstreamConnection implements LimitedConnection {
  readonly address: string;
  /** `http` is undefined until the version of HTTP is known. */
  http: HttpSocket | undefined;
  /** These bytes arrived before the version of HTTP was known. */
  early: Uint8Array | undefined;
  /** If the client is an ACME server, this is the TLS context that answers its challenge. */
  challenge: object | undefined;
  readonly #socket: Socket<DownstreamConnection>;
  #codec: ServerConnection | undefined;
  /** The phase says what the client has to do next. Each phase but `busy` has the timeout of its name. */
  #phase: "requestHead" | "idle" | "send" | "busy" = "requestHead";
  #phaseSinceMs = performance.now();
  #writtenBytesAtCheck = 0;
  #unsentBytes = 0;

  constructor(socket: Socket<DownstreamConnection>) {
    this.#socket = socket;
    this.address = clientAddressOf(socket);
  }

  /** Starts to speak the version of HTTP that `codec` implements. */
  begin(codec: ServerConnection, limits: ClientLimits): void {
    this.#codec = codec;
    this.http = new HttpSocket(codec, () => {
      const { unsentBytes } = codec;
      if (unsentBytes === this.#unsentBytes) return;
      this.#unsentBytes = unsentBytes;
      limits.setUnsent(this, unsentBytes);
    });
    this.http.open(this.#socket);
    this.http.flush();
    if (this.early !== undefined) this.http.received(this.early);
    this.early = undefined;
  }

  /** Ends the connection if the client takes too long. */
  checkTimeouts(nowMs: number, timeouts: DownstreamTimeouts): void {
    const codec = this.#codec;
    const writtenBytes = this.http?.writtenBytes ?? 0;
    const hasWritten = writtenBytes !== this.#writtenBytesAtCheck;
    this.#writtenBytesAtCheck = writtenBytes;
    const isStalled = this.#unsentBytes > 0 && !hasWritten;
    const awaitsHead = codec === undefined || codec.hasPartialHead;
    const phase = isStalled ? "send" : awaitsHead ? "requestHead" : codec.isIdle ? "idle" : "busy";
    // A connection with short requests is idle at each check.
    if (phase !== this.#phase || (phase === "idle" && hasWritten)) {
      this.#phase = phase;
      this.#phaseSinceMs = nowMs;
    }
    if (phase === "busy" || nowMs - this.#phaseSinceMs < timeouts[`${phase}Ms`]) return;
    if (phase === "idle") this.shutDown();
    else this.terminate();
  }

  /** Lets the running exchanges finish, and closes the connection then. */
  shutDown(): void {
    this.#codec?.shutDown();
    this.http?.flush();
  }

  terminate(): void {
    this.#socket.terminate();
  }
}
