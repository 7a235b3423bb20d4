/** DNS over UDP. All answers from one event loop iteration are sent in a single system call. */
import { closeSync } from "node:fs";
import { isIp, type Logger } from "#lib/base/index.ts";
import type { ListenAddress } from "#lib/base/io.ts";
import { duplicateFd, sendDatagram } from "#lib/linux/io.ts";
import type { DnsServer } from "./server.ts";

const fieldsPerPacket = 3;
const packetsMax = 128;

export class DnsUdpListener {
  #socket: Bun.udp.Socket<"uint8array"> | undefined;
  /**
   * Duplicate of the socket, used to send answers after `stopReading`. Bun cannot send on a socket without also reading
   * from it.
   */
  #lastFd: number | undefined;
  /** Flat list of (data, port, address) triples, in the format of `sendMany`. */
  #outbox: (Uint8Array | number | string)[] = [];

  /** Rejects if the port is in use. With port 0, the kernel picks one. */
  static async open(options: {
    readonly server: DnsServer;
    readonly log: Logger;
    readonly at: ListenAddress | { readonly fd: number };
  }): Promise<DnsUdpListener> {
    const { server, log, at } = options;
    const listener = new DnsUdpListener();
    listener.#socket = await Bun.udpSocket({
      // Bun's type declarations lack the `fd` option.
      ...(at as ListenAddress),
      binaryType: "uint8array",
      socket: {
        data: (_socket, message, clientPort, source) =>
          server.handle(message, source, "udp", (answer) => listener.#send(answer, clientPort, source)),
        error: (_socket, error) => log.debug("UDP error", { error }),
      },
    });
    return listener;
  }

  get port(): number {
    return this.#socket?.port ?? 0;
  }

  /** Leaves further queries to another process that shares the socket. */
  stopReading(): void {
    this.#flush();
    const fd = duplicateFd(fdOf(this.#socket!));
    this.close();
    this.#lastFd = fd;
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    if (this.#lastFd !== undefined) closeSync(this.#lastFd);
    this.#lastFd = undefined;
  }

  #send(answer: Uint8Array, port: number, address: string): void {
    if (this.#lastFd !== undefined) return trySend(this.#lastFd, answer, { address, port });
    if (this.#outbox.length === 0) setImmediate(() => this.#flush());
    // The server reuses the memory of `answer`.
    this.#outbox.push(answer.slice(), port, address);
    if (this.#outbox.length >= packetsMax * fieldsPerPacket) this.#flush();
  }

  #flush(): void {
    if (this.#outbox.length === 0) return;
    const packets = this.#outbox;
    this.#outbox = [];
    try {
      this.#socket?.sendMany(packets);
    } catch {
      // One forged source, such as port 0, fails the whole batch. Clients ignore an answer that arrives twice.
      for (let at = 0; at < packets.length; at += fieldsPerPacket) {
        const [answer, port, address] = packets.slice(at, at + fieldsPerPacket) as [Uint8Array, number, string];
        trySend(fdOf(this.#socket!), answer, { address, port });
      }
    }
  }
}

const fdOf = (socket: Bun.udp.Socket<"uint8array">): number => (socket as unknown as { readonly fd: number }).fd;

/** Drops an answer that cannot be sent. A link-local address has a zone, which `sendDatagram` rejects. */
function trySend(fd: number, answer: Uint8Array, to: { readonly address: string; readonly port: number }): void {
  if (isIp(to.address)) sendDatagram(fd, answer, to);
}
