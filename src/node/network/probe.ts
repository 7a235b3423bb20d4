/**
 * Tests pod connectivity from two network namespaces that are wired exactly like pods
 * (docs/internals/networking.md#the-network-probe). No process runs in the namespaces; this process opens their
 * sockets. The `prober` namespace sends requests. The `echo` namespace replies to the local prober and to the probers
 * of other nodes.
 */
import { closeSync, openSync } from "node:fs";
import { anyAddress, type Clock, ipFamilyOf, repeat, raceTimeout } from "#lib/base/index.ts";
import { inNetworkNamespace, unshareNetworkNamespace } from "#lib/linux/io.ts";
import { udpHeaderBytes } from "./paths/forwarding.ts";
import { mtuRange } from "./paths/member.ts";

/** The Echo Protocol's port (RFC 862). */
const echoPort = 7;
const answerMsMax = 2_000;
const resendMs = 700;
/** Replies are one byte, so that forged requests cannot use the echo for amplification attacks. */
const receipt = Uint8Array.of(0);

export type ProbeRole = "prober" | "echo";

export interface ProbeOptions {
  readonly clock: Clock;
  /** Attaches a namespace to the pod network, or repairs its attachment. Throws on failure. */
  readonly wire: (role: ProbeRole, netnsPath: string) => void;
  /** Returns the current pod MTU. */
  readonly mtu: () => number;
  /** The echo's addresses, one per IP family. */
  readonly echoAddresses: readonly string[];
}

export interface ProbeAddress {
  readonly address: string;
  readonly port: number;
}

export class PodProbe implements Disposable {
  readonly #options: ProbeOptions;
  readonly #namespaces = { prober: newNamespace(), echo: newNamespace() };
  readonly #echoes = new Map<string, Promise<Bun.udp.Socket<"buffer">>>();
  #mtu = 0;
  #isDisposed = false;

  constructor(options: ProbeOptions) {
    this.#options = options;
  }

  /** Size of a full-size packet. */
  get packetBytes(): number {
    return Math.min(this.#mtu, mtuRange.max);
  }

  /**
   * Attaches the probe's namespaces, or rejects. Existing wiring is rechecked only if `isSuspect` is set, because the
   * cost of that check grows with the number of routes.
   */
  async prepare({ isSuspect }: { readonly isSuspect: boolean }): Promise<void> {
    const { wire, mtu, echoAddresses } = this.#options;
    if (this.#isDisposed) return;
    if (isSuspect || this.#mtu !== mtu()) {
      for (const role of ["prober", "echo"] as const) wire(role, `/proc/self/fd/${this.#namespaces[role]}`);
      this.#mtu = mtu();
    }
    for (const address of echoAddresses.filter((each) => !this.#echoes.has(each))) {
      const opening = inNetworkNamespace(this.#namespaces.echo, () => openEcho(address));
      this.#echoes.set(address, opening);
      await opening.catch((error: unknown) => {
        this.#echoes.delete(address);
        throw error;
      });
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    for (const opening of this.#echoes.values()) {
      opening.then(
        (echo) => echo.close(),
        () => undefined, // `prepare` has rejected with this error
      );
    }
    for (const fd of Object.values(this.#namespaces)) closeSync(fd);
  }

  /**
   * Returns whether the echo at `address` received a packet. A `full` packet is as large as pods can send, up to
   * `pathMtu`.
   */
  async reachesEcho(address: string, size: "small" | "full", pathMtu = Infinity): Promise<boolean> {
    const bytes = size === "small" ? 2 : Math.min(this.packetBytes, pathMtu) - udpHeaderBytes[ipFamilyOf(address)];
    return (await this.ask({ address, port: echoPort }, new Uint8Array(bytes))) !== undefined;
  }

  /** Like `reachesEcho`, but sends from a host address, as NodePort traffic does. */
  async reachesEchoFrom(source: string, address: string): Promise<boolean> {
    const open = (socket: DatagramHandlers) => Bun.udpSocket({ hostname: source, socket });
    return (await this.#exchange(open, { address, port: echoPort }, new Uint8Array(2))) !== undefined;
  }

  /** Sends a datagram. Returns the reply, or undefined on timeout. */
  ask(target: ProbeAddress, request: Uint8Array): Promise<Uint8Array | undefined> {
    const hostname = anyAddress[ipFamilyOf(target.address)];
    const open = (socket: DatagramHandlers) =>
      inNetworkNamespace(this.#namespaces.prober, () => Bun.udpSocket({ hostname, socket }));
    return this.#exchange(open, target, request);
  }

  async #exchange(
    open: (handlers: DatagramHandlers) => Promise<Bun.udp.Socket<"buffer">>,
    target: ProbeAddress,
    request: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    if (this.#isDisposed) return undefined;
    const { promise: result, resolve } = Promise.withResolvers<Uint8Array | undefined>();
    // The host may have lost the address to which the socket binds.
    const socket = await open({ data: (_, answer) => resolve(Uint8Array.from(answer)), error() {} }).catch(
      () => undefined,
    );
    if (socket === undefined) return undefined;
    // Resend, because one lost packet is not a failure.
    const cancel = repeat(this.#options.clock, resendMs, () => trySend(socket, request, target));
    try {
      trySend(socket, request, target);
      return await raceTimeout(this.#options.clock, answerMsMax, { result, late: undefined });
    } finally {
      cancel();
      socket.close();
    }
  }

  /**
   * Opens a TCP connection and sends `request`, if given. With `isSecure`, uses TLS without verifying the certificate.
   * Returns the first chunk of the response, "" if there is no request, or undefined on timeout.
   */
  async call(
    { address: hostname, port, isSecure = false }: ProbeAddress & { readonly isSecure?: boolean },
    request?: string,
    timeoutMs = answerMsMax,
  ): Promise<string | undefined> {
    if (this.#isDisposed) return undefined;
    const { promise: result, resolve } = Promise.withResolvers<string | undefined>();
    const handlers: Bun.SocketHandler = {
      [isSecure ? "handshake" : "open"]: (socket: Bun.Socket) => {
        if (request === undefined) resolve("");
        else socket.write(request);
      },
      error: () => resolve(undefined),
      data: (_, answer) => resolve(answer.toString("latin1")),
      close: () => resolve(undefined),
    };
    const opening = inNetworkNamespace(this.#namespaces.prober, () =>
      Bun.connect({ hostname, port, socket: handlers, ...(isSecure && { tls: { rejectUnauthorized: false } }) }),
    ).catch(() => resolve(undefined));
    const answer = await raceTimeout(this.#options.clock, timeoutMs, { result, late: undefined });
    void opening.then((socket) => socket?.terminate());
    return answer;
  }
}

type DatagramHandlers = Bun.udp.SocketHandler<"buffer">;

const openEcho = (hostname: string) =>
  Bun.udpSocket({
    hostname,
    port: echoPort,
    socket: {
      data: (socket, request, port, address) => {
        if (request.length > 1) trySend(socket, receipt, { address, port });
      },
      error() {},
    },
  });

/** Ignores errors, because a send can fail with an earlier packet's error. The packet then counts as lost. */
function trySend(socket: Bun.udp.Socket<"buffer">, bytes: Uint8Array, to: ProbeAddress): void {
  try {
    socket.send(bytes, to.port, to.address);
  } catch {
    // The prober tries again in its next round.
  }
}

/** Creates a network namespace, which lives as long as the returned descriptor is open. */
const newNamespace = (): number =>
  inNetworkNamespace("/proc/thread-self/ns/net", () => {
    unshareNetworkNamespace();
    return openSync("/proc/thread-self/ns/net", "r");
  });
