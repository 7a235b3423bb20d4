/**
 * DNS over TCP, with length-prefixed messages (RFC 7766). Clients use it for large answers, so connections are few and
 * short.
 */
import type { Socket, TCPSocketListener } from "bun";
import type { Logger } from "#lib/base/index.ts";
import type { ListenAddress } from "#lib/base/io.ts";
import { BufferedWriter } from "#lib/socket/io.ts";
import { type ClientLimitOptions, ClientLimits } from "./client-limits.ts";
import type { DnsServer } from "./server.ts";
import { messageBytesMax, u16 } from "./wire.ts";

/** Connections beyond these limits are closed immediately. */
const connectionLimits = { total: 512, perClient: 32 };
const idleSeconds = 10;
/** A client that does not read its answers is disconnected once this many bytes are queued. */
const unsentBytesMax = 256 << 10;

interface Connection {
  readonly source: string;
  readonly isAdmitted: boolean;
  received: Uint8Array;
  readonly writer: BufferedWriter;
}

export class DnsTcpListener {
  readonly #server: DnsServer;
  readonly #listener: TCPSocketListener<Connection>;
  readonly #limits: ClientLimits;

  /** Throws if the port is in use. */
  constructor(options: {
    readonly server: DnsServer;
    readonly log: Logger;
    readonly ownerOf?: ClientLimitOptions["ownerOf"];
    readonly at: ListenAddress | { readonly fd: number };
  }) {
    this.#server = options.server;
    this.#limits = new ClientLimits({ ...connectionLimits, ownerOf: options.ownerOf });
    this.#listener = Bun.listen<Connection>({
      // Bun's type declarations lack the `fd` option.
      ...(options.at as ListenAddress),
      socket: {
        open: (socket) => this.#open(socket),
        data: (socket, bytes) => this.#receive(socket, bytes),
        drain: ({ data }) => data.writer.drained(),
        timeout: (socket) => void socket.end(),
        end: (socket) => void socket.end(),
        close: ({ data }) => {
          data.writer.closed();
          if (data.isAdmitted) this.#limits.giveBack(data.source);
        },
        error: (_socket, error) => options.log.debug("TCP error", { error }),
      },
    });
  }

  get connections(): number {
    return this.#limits.count;
  }

  stopAccepting(): void {
    this.#listener.stop();
  }

  close(): void {
    this.#listener.stop(true);
  }

  #open(socket: Socket<Connection>): void {
    const source = socket.remoteAddress;
    const isAdmitted = this.#limits.take(source);
    socket.data = { source, isAdmitted, received: new Uint8Array(0), writer: new BufferedWriter(socket) };
    if (isAdmitted) socket.timeout(idleSeconds);
    else socket.terminate();
  }

  #receive(socket: Socket<Connection>, bytes: Uint8Array): void {
    const connection = socket.data;
    const all = connection.received.length === 0 ? bytes : Buffer.concat([connection.received, bytes]);
    let at = 0;
    while (all.length - at >= 2 && all.length - at >= 2 + u16(all, at)) {
      const end = at + 2 + u16(all, at);
      // Copy, because a view would pin the whole read buffer while the query is forwarded.
      const message = new Uint8Array(all.subarray(at + 2, end));
      this.#server.handle(message, connection.source, "tcp", (answer) => send(socket, answer));
      if (socket.readyState <= 0) return;
      at = end;
    }
    connection.received = Uint8Array.from(all.subarray(at));
    if (connection.received.length > messageBytesMax + 2) socket.terminate();
    else socket.timeout(idleSeconds);
  }
}

function send(socket: Socket<Connection>, answer: Uint8Array): void {
  // The client may have closed the connection before its answer was ready.
  if (socket.readyState <= 0) return;
  const framed = new Uint8Array(answer.length + 2);
  framed.set([answer.length >> 8, answer.length & 255]);
  framed.set(answer, 2);
  const { writer } = socket.data;
  if (writer.queuedBytes + framed.length > unsentBytesMax) socket.terminate();
  else writer.write(framed);
}
