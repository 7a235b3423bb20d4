/** Decides which firewall rules a node's pods need, and where they go among the administrator's rules. Pure. */
import { type Cidr, cidrOf, ipFamilyOf, hostCidr } from "#lib/base/index.ts";

export const firewallHooks = ["input", "forward", "output"] as const;
export type FirewallHook = (typeof firewallHooks)[number];

export interface FirewallPort {
  readonly protocol: "tcp" | "udp";
  readonly number: number;
}

/** Describes the pod traffic of one IP family. */
export interface PodTraffic {
  /** Name prefix of the pod and tunnel interfaces. */
  readonly devicePrefix: string;
  readonly podCidr: Cidr;
  readonly clusterCidr: Cidr;
  /** Node ports that pods may reach, on any of the node's addresses. */
  readonly ports: readonly FirewallPort[];
  /** TCP ports that the pods of all nodes may reach on this node's address in `podCidr`. */
  readonly gatewayPorts?: readonly number[];
  /** Addresses of the nodes whose packets arrive without a tunnel. */
  readonly peers: readonly string[];
  /** Networks that may route to pods. */
  readonly routedNetworks?: readonly Cidr[];
}

/** An accept rule. A packet must match all conditions that are present. */
export interface AcceptRule {
  readonly devicePrefix?: string;
  readonly source?: Cidr;
  readonly destination?: Cidr;
  /** `translated` matches DNAT connections, that is, those to a Service or host port. */
  readonly connection?: "established" | "translated";
  readonly port?: FirewallPort;
}

export function acceptRulesOf(traffic: PodTraffic): Readonly<Record<FirewallHook, readonly AcceptRule[]>> {
  const { devicePrefix, podCidr, clusterCidr, ports, gatewayPorts = [], peers, routedNetworks = [] } = traffic;
  return {
    input: [
      ...ports.map((port) => ({ devicePrefix, port })),
      ...gatewayPorts.map((number): AcceptRule => ({
        source: clusterCidr,
        destination: podCidr,
        port: { protocol: "tcp", number },
      })),
    ],
    forward: [
      { devicePrefix },
      // A relay also forwards packets to the pods of other nodes.
      { source: clusterCidr, destination: clusterCidr },
      { destination: clusterCidr, connection: "established" },
      { source: clusterCidr, connection: "established" },
      { destination: clusterCidr, connection: "translated" },
      // When a peer forwards an external client's traffic to a pod on this node, the peer masquerades that traffic with
      // its own address.
      ...peers
        .filter((address) => ipFamilyOf(address) === podCidr.family)
        .map((address) => ({ source: cidrOf(hostCidr(address)), destination: clusterCidr })),
      ...routedNetworks.map((source) => ({ source, destination: clusterCidr })),
    ],
    output: [{ destination: clusterCidr }],
  };
}

export interface FirewallRule {
  readonly comment: string;
  /** What the rule does unconditionally. Absent if the rule has conditions, or does something else. */
  readonly always?: "refuse" | { readonly jump: string } | undefined;
}

export interface FirewallChain {
  readonly policy: "accept" | "drop";
  readonly rules: readonly FirewallRule[];
}

/** ufw logs packets as blocked from this chain onward. */
const ufwEpilogue = /^ufw6?-after-/;
/** This chain ends with a reject, but packets addressed to the host return before they reach the reject. */
export const ufwForeignDestinations = "ufw-not-local";
/** The kernel's maximum jump depth. */
const depthMax = 16;

/**
 * Returns the index in `chain.rules` at which to accept pod traffic, or undefined if the chain already lets pod traffic
 * pass. The index is right before the default reject, so that all of the administrator's rules for pods still apply.
 */
export function acceptRuleIndexOf(chain: FirewallChain, find: (name: string) => FirewallChain): number | undefined {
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
  /** Indexes of kubun's rules that must be deleted. */
  readonly stale: readonly number[];
  /** Where to insert the jump to kubun's chain, as an index into the remaining rules. */
  readonly insertAt: number | undefined;
}

/** Prefix of the comment on every rule that kubun adds to another tool's chain. */
export const ruleCommentPrefix = (devicePrefix: string): string => `kubun ${devicePrefix}`;

/**
 * Compares a chain with its desired state, and returns undefined if they match. `comment` identifies the desired jump,
 * or is undefined if no jump is wanted. An existing jump counts as correct only if `isTargetIntact` is set.
 */
export function planChainRepair(
  chain: FirewallChain,
  wanted: {
    readonly devicePrefix: string;
    readonly comment: string | undefined;
    readonly isTargetIntact: boolean;
    readonly find: (name: string) => FirewallChain;
  },
): ChainRepair | undefined {
  const isOwn = ({ comment }: FirewallRule) => comment.startsWith(ruleCommentPrefix(wanted.devicePrefix));
  const stale = chain.rules.flatMap((rule, index) => (isOwn(rule) ? [index] : []));
  const others = { ...chain, rules: chain.rules.filter((rule) => !isOwn(rule)) };
  const insertAt = wanted.comment === undefined ? undefined : acceptRuleIndexOf(others, wanted.find);
  const isRight =
    insertAt === undefined
      ? stale.length === 0
      : stale.length === 1 && chain.rules[insertAt]?.comment === wanted.comment && wanted.isTargetIntact;
  return isRight ? undefined : { stale, insertAt };
}
