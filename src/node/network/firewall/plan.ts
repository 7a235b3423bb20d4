/** What the pods of a node need of its firewall, and where that belongs among the administrator's rules. Pure. */
import { type Cidr, cidrOf, familyOf, hostCidr } from "#lib/base/index.ts";

export const hooks = ["input", "forward", "output"] as const;
export type Hook = (typeof hooks)[number];

export interface OwnPort {
  readonly protocol: "tcp" | "udp";
  readonly number: number;
}

/** These facts are those of one IP family. */
export interface PodTraffic {
  /** The names of the pods' devices, and of the tunnel to other nodes, begin with `devicePrefix`. */
  readonly devicePrefix: string;
  readonly podCidr: Cidr;
  readonly clusterCidr: Cidr;
  /** Pods may reach these ports of the node, on any of its addresses. */
  readonly ports: readonly OwnPort[];
  /** The pods of all nodes may reach these TCP ports at the address that the node has in `podCidr`. */
  readonly gatewayPorts?: readonly number[];
  /** `peers` has the addresses of the nodes whose packets arrive without a tunnel. */
  readonly peers: readonly string[];
  /** These networks may route to pods. */
  readonly routedNetworks?: readonly Cidr[];
}

/** A packet is accepted if it meets all conditions that are present. */
export interface Admission {
  readonly devicePrefix?: string;
  readonly source?: Cidr;
  readonly destination?: Cidr;
  /** A `translated` connection was made to a Service or to a host port. */
  readonly connection?: "established" | "translated";
  readonly port?: OwnPort;
}

export function admissionsOf(traffic: PodTraffic): Readonly<Record<Hook, readonly Admission[]>> {
  const { devicePrefix, podCidr, clusterCidr, ports, gatewayPorts = [], peers, routedNetworks = [] } = traffic;
  return {
    input: [
      ...ports.map((port) => ({ devicePrefix, port })),
      ...gatewayPorts.map((number): Admission => ({
        source: clusterCidr,
        destination: podCidr,
        port: { protocol: "tcp", number },
      })),
    ],
    forward: [
      { devicePrefix },
      // A relay also passes packets on to the pods of other nodes.
      { source: clusterCidr, destination: clusterCidr },
      { destination: clusterCidr, connection: "established" },
      { source: clusterCidr, connection: "established" },
      { destination: clusterCidr, connection: "translated" },
      // A node that passes an outside client on to a pod of this node puts its own address in place of the client's.
      ...peers
        .filter((address) => familyOf(address) === podCidr.family)
        .map((address) => ({ source: cidrOf(hostCidr(address)), destination: clusterCidr })),
      ...routedNetworks.map((source) => ({ source, destination: clusterCidr })),
    ],
    output: [{ destination: clusterCidr }],
  };
}

export interface FirewallRule {
  readonly comment: string;
  /** `always` says what the rule does with every packet. It is absent if the rule has conditions, or does something else. */
  readonly always?: "refuse" | { readonly jump: string } | undefined;
}

export interface FirewallChain {
  readonly policy: "accept" | "drop";
  readonly rules: readonly FirewallRule[];
}

/** From this chain of ufw on, packets are logged as blocked. */
const ufwEpilogue = /^ufw6?-after-/;
/** This chain ends with a refusal, but packets for the machine leave it before that. */
const ufwForeignDestinations = "ufw-not-local";
/** The kernel allows no deeper jumps. */
const depthMax = 16;

/**
 * Returns the index in `chain.rules` before which pod traffic is admitted, or undefined if the chain lets it pass anyway.
 * The place is the last one before the default refusal, so each rule that an administrator has aimed at pods still holds.
 */
export function admissionIndexOf(chain: FirewallChain, find: (name: string) => FirewallChain): number | undefined {
  const refuses = ({ always }: FirewallRule, depth = 0): boolean =>
    typeof always === "object"
      ? depth < depthMax &&
        always.jump !== ufwForeignDestinations &&
        find(always.jump).rules.some((rule) => refuses(rule, depth + 1))
      : always === "refuse";
  if (chain.policy === "accept" && !chain.rules.some((rule) => refuses(rule))) return undefined;
  const isEpilogue = ({ always }: FirewallRule) => typeof always === "object" && ufwEpilogue.test(always.jump);
  const index = chain.rules.findIndex((rule) => refuses(rule) || isEpilogue(rule));
  return index < 0 ? chain.rules.length : index;
}

export interface ChainRepair {
  /** These are the indexes of kubun's rules that must go. */
  readonly stale: readonly number[];
  /** The jump to kubun's chain is inserted before this index of the rules that stay. */
  readonly insertAt: number | undefined;
}

/** Each rule that kubun puts into the chain of another program has a comment that begins like this. */
export const markOf = (devicePrefix: string): string => `kubun ${devicePrefix}`;

/**
 * Compares a chain with what it should be. `comment` is that of the right jump, or undefined if the chain needs none
 * whatever it does. The jump itself is right only if `isTargetIntact`. Returns undefined if nothing is to be done.
 */
export function planRepair(
  chain: FirewallChain,
  wanted: {
    readonly devicePrefix: string;
    readonly comment: string | undefined;
    readonly isTargetIntact: boolean;
    readonly find: (name: string) => FirewallChain;
  },
): ChainRepair | undefined {
  const isOwn = ({ comment }: FirewallRule) => comment.startsWith(markOf(wanted.devicePrefix));
  const stale = chain.rules.flatMap((rule, index) => (isOwn(rule) ? [index] : []));
  const others = { ...chain, rules: chain.rules.filter((rule) => !isOwn(rule)) };
  const insertAt = wanted.comment === undefined ? undefined : admissionIndexOf(others, wanted.find);
  const isRight =
    insertAt === undefined
      ? stale.length === 0
      : stale.length === 1 && chain.rules[insertAt]?.comment === wanted.comment && wanted.isTargetIntact;
  return isRight ? undefined : { stale, insertAt };
}
