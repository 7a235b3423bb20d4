/** DNS over UDP. The answers of one turn of the event loop leave in one system call. */
import { closeSync } from "node:fs";
import type { ListenAddress, Logger } from "#lib/base/index.ts";
import { duplicate, sendDatagram } from "#lib/linux/io.ts";
import type { DnsServer } from "./server.ts";

const fieldsPerPacket = 3;
const packetsMax = 128;

export class DnsUdpListener {
  #socket: Bun.udp.Socket<"uint8array"> | undefined;
  /** Answers leave through this copy of the socket after `stopReading`. Bun cannot send on a socket without reading it. */
  #lastFd: number | undefined;
  /** `#outbox` has the data, port and address of each packet in turn, as `sendMany` takes them. */
  #outbox: (Uint8Array | number | string)[] = [];

  /** Rejects when the port is taken. Port 0: the kernel picks one. */
  static async open(options: {
    readonly server: DnsServer;
    readonly log: Logger;
    readonly at: ListenAddress | { readonly fd: number };
  }): Promise<DnsUdpListener> {
    const { server, log, at } = options;
    const listener = new DnsUdpListener();
    listener.#socket = await Bun.udpSocket({
      // The types of Bun lack the option `fd`.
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

  /** Leaves further questions to another process that has the socket. */
  stopReading(): void {
    this.#flush();
    const fd = duplicate((this.#socket as unknown as { readonly fd: number }).fd);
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
    if (this.#lastFd !== undefined) return sendDatagram(this.#lastFd, answer, { address, port });
    if (this.#outbox.length === 0) setImmediate(() => this.#flush());
    // The server reuses the memory of `answer`.
    this.#outbox.push(answer.slice(), port, address);
    if (this.#outbox.length >= packetsMax * fieldsPerPacket) this.#flush();
  }

  #flush(): void {
    if (this.#outbox.length === 0) return;
    const packets = this.#outbox;
    this.#outbox = [];
    this.#socket?.sendMany(packets);
  }
}
