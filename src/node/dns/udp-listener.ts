/** DNS over UDP. The answers of one turn of the event loop leave in one system call. */
import type { Logger } from "#lib/base/index.ts";
import type { DnsServer } from "./server.ts";

const fieldsPerPacket = 3;
const packetsMax = 128;

export class DnsUdpListener {
  #socket: Bun.udp.Socket<"uint8array"> | undefined;
  /** `#outbox` has the data, port and address of each packet in turn, as `sendMany` takes them. */
  #outbox: (Uint8Array | number | string)[] = [];

  /** Rejects when the port is taken. Port 0: the kernel picks one. */
  static async open(options: {
    readonly server: DnsServer;
    readonly log: Logger;
    readonly hostname: string;
    readonly port: number;
  }): Promise<DnsUdpListener> {
    const { server, log, hostname, port } = options;
    const listener = new DnsUdpListener();
    listener.#socket = await Bun.udpSocket({
      hostname,
      port,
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

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #send(answer: Uint8Array, port: number, address: string): void {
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
