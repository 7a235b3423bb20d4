/**
 * A simulated internet (192.168.78.x) with sites. Like home networks, every site uses 192.168.1.x behind its router.
 */
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { impairLink, type Impairment } from "./impaired-link.ts";

export interface Site extends Disposable {
  /** The router's address is the site's public address. Its `setConnected` disconnects the site. */
  readonly router: SegmentMachine;
  readonly machines: readonly SegmentMachine[];
  /** Runs a script on the router, and returns its output. */
  sh(script: string): Promise<string>;
  /** Forwards inbound traffic to a machine: all of it, or what matches, such as `tcp dport 6443`. */
  forward(to: SegmentMachine, match?: string): Promise<void>;
  /** Clears the router's connection table, as a restart would. */
  forgetConnections(): Promise<void>;
}

interface SiteOptions {
  readonly count?: number;
  readonly network?: number;
  /** At most one site can have an impaired link. */
  readonly link?: Impairment;
}

const publicAddressesMax = 6;

/** The router gives each connection a random port, and silently drops packets that belong to no connection. */
const routerRules = `
  table ip router {
    chain forwarded { type nat hook prerouting priority dstnat; }
    chain out { type nat hook postrouting priority srcnat; oifname eth0 masquerade fully-random; }
    chain in { type filter hook input priority filter; iifname eth0 drop; }
    chain through { type filter hook forward priority filter; ct state invalid drop; }
  }`;

export class Internet implements Disposable {
  readonly #stack = new DisposableStack();
  readonly #unused = [
    ...this.#stack.use(new NetworkSegment(publicAddressesMax, { behindRouter: publicAddressesMax })).machines,
  ];

  [Symbol.dispose](): void {
    this.#stack.dispose();
  }

  /** Returns a machine with a public address. The first one is called m1. */
  machine(): SegmentMachine {
    return this.#unused.shift()!;
  }

  /** The machines of the site `home` are called home1, home2 and so on. They have the addresses 192.168.`network`.x. */
  async site(name: string, { count = 1, network = 1, link }: SiteOptions = {}): Promise<Site> {
    const router = link ? this.#unused.pop()! : this.machine();
    if (link) this.#stack.use(await impairLink(router.address, link));
    return this.#stack.use(await siteBehind(router, { name, count, network }));
  }
}

/** Makes a machine the router of a site. */
export async function siteBehind(
  router: SegmentMachine,
  { name, count = 1, network = 1 }: SiteOptions & { readonly name: string },
): Promise<Site> {
  const segment = new NetworkSegment(count, { site: { router, name, network } });
  const sh = (script: string) => mustRun(router.inside(["sh", "-ec", script]));
  await sh(`
      echo '${routerRules}' | nft -f -
      echo 1 > /proc/sys/net/ipv4/ip_forward
      echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose`);
  const forward = async ({ address }: SegmentMachine, match?: string): Promise<void> => {
    await sh(`nft add rule ip router forwarded iifname eth0 '${match ?? ""}' dnat to ${address}`);
    // One-to-one NAT keeps the ports in both directions.
    if (match === undefined)
      await sh(`nft insert rule ip router out oifname eth0 ip saddr ${address} snat to ${router.address}`);
  };
  // The kernel drops the masqueraded connections of a device that goes down.
  const forgetConnections = async (): Promise<void> => {
    await sh("route=$(ip route show default); ip link set eth0 down; ip link set eth0 up; ip route add $route");
  };
  return {
    router,
    machines: segment.machines,
    sh,
    forward,
    forgetConnections,
    [Symbol.dispose]: () => segment[Symbol.dispose](),
  };
}
