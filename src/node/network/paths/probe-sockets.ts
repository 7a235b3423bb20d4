/** The prober's sockets: one for tunnels, and one per IP family for plain routes. */
import { anyAddress, cidrOf, ipFamilyOf, formatIp, isIp, unmapIpv4 } from "#lib/base/index.ts";
import { configureProbeSocket, sendDatagram } from "#lib/linux/io.ts";
import { kernelSupportsFamily } from "#lib/netlink/index.ts";
import { localPorts, routeProbePort } from "../overlay-port.ts";
import type { Endpoint } from "./member.ts";
import type { ProbeTransport } from "./targets.ts";

type Receive = (carrier: ProbeTransport, bytes: Buffer, from: Endpoint) => void;
/** Bun's type declarations lack `fd`. */
type Socket = Bun.udp.Socket<"buffer"> & { readonly fd: number };

export class ProbeSockets {
  readonly #podCidrs: readonly string[];
  readonly #receive: Receive;
  readonly #sockets = new Map<ProbeTransport, Socket>();

  constructor(podCidrs: readonly string[], receive: Receive) {
    this.#podCidrs = podCidrs;
    this.#receive = receive;
  }

  /** Opens the sockets of these carriers, and closes all others. */
  async retain(carriers: ReadonlySet<ProbeTransport>): Promise<void> {
    for (const [carrier, socket] of this.#sockets) {
      if (carriers.has(carrier)) continue;
      socket.close();
      this.#sockets.delete(carrier);
    }
    for (const carrier of carriers.difference(this.#sockets)) this.#sockets.set(carrier, await this.#open(carrier));
  }

  send(carrier: ProbeTransport, bytes: Uint8Array, to: Endpoint): void {
    const socket = this.#sockets.get(carrier);
    if (socket !== undefined) sendDatagram(socket.fd, bytes, to);
  }

  async #open(carrier: ProbeTransport): Promise<Socket> {
    const podCidr = this.#podCidrs.find((each) => ipFamilyOf(each) === carrier);
    const socket = (await Bun.udpSocket({
      hostname: podCidr ? formatIp(cidrOf(podCidr)) : anyAddress[kernelSupportsFamily("IPv6") ? "IPv6" : "IPv4"],
      port: podCidr ? routeProbePort : localPorts.probe,
      socket: {
        data: (_, bytes, port, address) => {
          // A link-local source has a zone, as in `fe80::1%eth0`, which no route or tunnel can use as an endpoint.
          if (isIp(address)) this.#receive(carrier, bytes, { address: unmapIpv4(address), port });
        },
        error() {}, // A failed probe counts as a lost packet.
      },
    })) as Socket;
    // Limit route probes to one hop, so that a third machine with the peer's address cannot forward them.
    configureProbeSocket(socket.fd, { hopsMax: podCidr ? 1 : 64 });
    return socket;
  }
}
