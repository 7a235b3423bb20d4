/**
 * Tries the ways that pods take, from two network namespaces that are wired exactly like pods. They have no process: this
 * one opens their sockets. The `prober` asks, and the `echo` answers it and the probers of other nodes (decision 0102).
 */
import { closeSync, openSync } from "node:fs";
import { type Clock, familyOf, within } from "#lib/base/index.ts";
import { inNetworkNamespace, unshareNetworkNamespace } from "#lib/linux/io.ts";

/** This is the port of the Echo Protocol (RFC 862). */
const echoPort = 7;
const answerMsMax = 2_000;
/** An IP header and that of UDP take this much of a packet. */
const headerBytes = { IPv4: 28, IPv6: 48 } as const;
/** An answer is this short, so a forged question cannot turn the echo against another machine. */
const receipt = Uint8Array.of(0);

export interface ProbeOptions {
  readonly clock: Clock;
  /** Connects a namespace, and returns the MTU of its device. Returns undefined if its address is taken. */
  readonly wire: (role: "prober" | "echo", netnsPath: string) => number | undefined;
  /** `echoAddress` is the address that `wire` gives to the echo. */
  readonly echoAddress: string;
}

export class PodProbe implements Disposable {
  readonly #options: ProbeOptions;
  readonly #namespaces = { prober: newNamespace(), echo: newNamespace() };
  #echo: Bun.udp.Socket<"buffer"> | undefined;
  #mtu = 0;
  #isDisposed = false;

  constructor(options: ProbeOptions) {
    this.#options = options;
  }

  /** Wires the probe, or repairs its wiring. Resolves with false if the prober cannot ask. */
  async prepare(): Promise<boolean> {
    const { wire, echoAddress } = this.#options;
    const [mtu] = (["prober", "echo"] as const).map((role) => wire(role, `/proc/self/fd/${this.#namespaces[role]}`));
    this.#mtu = mtu ?? 0;
    this.#echo ??= await inNetworkNamespace(this.#namespaces.echo, () =>
      Bun.udpSocket({
        hostname: echoAddress,
        port: echoPort,
        socket: {
          data: (socket, question, port, address) =>
            void (question.length > 1 && trySend(socket, receipt, { address, port })),
          error() {},
        },
      }),
    );
    return mtu !== undefined;
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#echo?.close();
    for (const fd of Object.values(this.#namespaces)) closeSync(fd);
  }

  /** Resolves with true if the echo at `address` has got a packet. A `full` one is as large as pods can send it. */
  async reachesEcho(address: string, size: "small" | "full"): Promise<boolean> {
    const bytes = size === "small" ? 2 : this.#mtu - headerBytes[familyOf(address)];
    return (await this.ask(address, echoPort, new Uint8Array(bytes))) !== undefined;
  }

  /** Sends one datagram. Resolves with the answer, or with undefined if none comes in time. */
  async ask(hostname: string, port: number, question: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#isDisposed) return undefined;
    const { promise: result, resolve } = Promise.withResolvers<Uint8Array | undefined>();
    const handlers = { data: (_: unknown, answer: Buffer) => resolve(Uint8Array.from(answer)), error() {} };
    const options = { hostname: familyOf(hostname) === "IPv4" ? "0.0.0.0" : "::", socket: handlers };
    const socket = await inNetworkNamespace(this.#namespaces.prober, () => Bun.udpSocket(options));
    try {
      trySend(socket, question, { address: hostname, port });
      return await within(this.#options.clock, answerMsMax, { result, late: undefined });
    } finally {
      socket.close();
    }
  }

  /** Resolves with true if a TCP connection opens in time. */
  async connects(hostname: string, port: number): Promise<boolean> {
    if (this.#isDisposed) return false;
    const opening = inNetworkNamespace(this.#namespaces.prober, () =>
      Bun.connect({ hostname, port, socket: { data() {} } }),
    );
    const result = opening.then(
      (socket) => (socket.terminate(), true),
      () => false,
    );
    return within(this.#options.clock, answerMsMax, { result, late: false });
  }
}

/** A send fails with the error that an earlier packet has met. The packet then counts as lost. */
function trySend(
  socket: Bun.udp.Socket<"buffer">,
  bytes: Uint8Array,
  to: { readonly address: string; readonly port: number },
): void {
  try {
    socket.send(bytes, to.port, to.address);
  } catch {
    // The prober tries again in its next round.
  }
}

/** The namespace lasts as long as its descriptor is open. */
const newNamespace = (): number =>
  inNetworkNamespace("/proc/thread-self/ns/net", () => {
    unshareNetworkNamespace();
    return openSync("/proc/thread-self/ns/net", "r");
  });
