/** Compiles a NetworkPolicy into the connections that it allows, expressed as sets that equal rules can share. */
import { formatSelector, type Selector, selectorFromLabelSelector } from "#api/index.ts";
import type { IPBlock, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort } from "#api/types/networking.v1.ts";
import { type IpFamily, parseCidr } from "#lib/base/index.ts";
import type { Protocol } from "./protocol.ts";
import { cidrToRange, portRange, type Ranges, mergeRanges, subtractRanges } from "./ranges.ts";

export type Direction = "ingress" | "egress";
export const directions: readonly Direction[] = ["ingress", "egress"];

/** Equal definitions have equal keys. */
export type SetDefinition = PodAddresses | NamedPorts | StaticRanges<"blocks"> | StaticRanges<"ports">;

/** The addresses of the pods that a peer selects. */
export interface PodAddresses {
  readonly type: "pods";
  readonly key: string;
  /** If undefined, `namespaceSelector` applies. */
  readonly namespace: string | undefined;
  readonly namespaceSelector: Selector;
  readonly podSelector: Selector;
}

/** The pods that have a port with this name, each with its port number. */
export interface NamedPorts {
  readonly type: "namedPorts";
  readonly key: string;
  readonly name: string;
  readonly protocol: Protocol;
  /** True if only this node's pods are needed. */
  readonly isLocal: boolean;
}

export interface StaticRanges<Type extends string> {
  readonly type: Type;
  readonly key: string;
  readonly ranges: Ranges;
}

/** The connections that a rule allows. An absent part matches everything. */
export interface AllowRule {
  /** The other end of the connection. */
  readonly peers?: PodAddresses | StaticRanges<"blocks">;
  /** Ports at the end that accepts the connection. */
  readonly ports?: NamedPorts | StaticRanges<"ports">;
}

export interface CompiledPolicy {
  readonly podSelector: Selector;
  /** A direction is absent if the policy does not restrict it. */
  readonly allows: Readonly<Partial<Record<Direction, readonly AllowRule[]>>>;
}

/** Compiles a policy for one IP family. Assumes that the API server has applied the defaults. */
export function compilePolicy({ metadata, spec }: NetworkPolicy, family: IpFamily): CompiledPolicy {
  const { podSelector = {}, policyTypes = [], ingress = [], egress = [] } = spec ?? {};
  const namespace = metadata.namespace ?? "";
  const allowances = (direction: Direction, rules: readonly Rule[]) =>
    rules.flatMap((rule) => allowancesOf(rule, { namespace, direction, family }));
  return {
    podSelector: selectorFromLabelSelector(podSelector),
    allows: {
      ...(policyTypes.includes("Ingress")
        ? {
            ingress: allowances(
              "ingress",
              ingress.map(({ ports, from }) => ({ ports, peers: from })),
            ),
          }
        : {}),
      ...(policyTypes.includes("Egress")
        ? {
            egress: allowances(
              "egress",
              egress.map(({ ports, to }) => ({ ports, peers: to })),
            ),
          }
        : {}),
    },
  };
}

interface Rule {
  readonly ports: readonly NetworkPolicyPort[] | undefined;
  readonly peers: readonly NetworkPolicyPeer[] | undefined;
}

interface RuleContext {
  readonly namespace: string;
  readonly direction: Direction;
  readonly family: IpFamily;
}

/** An empty list matches everything, like an absent one. */
function allowancesOf({ ports, peers }: Rule, context: RuleContext): readonly AllowRule[] {
  const peerParts: readonly AllowRule[] = peers?.length ? peersOf(peers, context) : [{}];
  const portParts: readonly AllowRule[] = ports?.length ? portsOf(ports, context.direction) : [{}];
  return peerParts.flatMap((peer) => portParts.map((port) => ({ ...peer, ...port })));
}

function peersOf(peers: readonly NetworkPolicyPeer[], { namespace, family }: RuleContext): readonly AllowRule[] {
  const blocks = peers.flatMap(({ ipBlock }) => (ipBlock ? rangesOf(ipBlock, family) : []));
  const pods = peers.filter(({ ipBlock }) => !ipBlock).map((peer) => ({ peers: podsOf(peer, namespace) }));
  return blocks.length > 0 ? [...pods, { peers: fixedRanges("blocks", blocks) }] : pods;
}

/**
 * Without a namespace selector, a peer is in the policy's namespace. Without a pod selector, a peer matches every pod
 * in the selected namespaces.
 */
function podsOf({ podSelector, namespaceSelector }: NetworkPolicyPeer, namespace: string): PodAddresses {
  const selection = {
    namespace: namespaceSelector ? undefined : namespace,
    namespaceSelector: selectorFromLabelSelector(namespaceSelector ?? {}),
    podSelector: selectorFromLabelSelector(podSelector ?? {}),
  };
  const key = JSON.stringify([
    selection.namespace ?? null,
    formatSelector(selection.namespaceSelector),
    formatSelector(selection.podSelector),
  ]);
  return { type: "pods", key: `pods ${key}`, ...selection };
}

function rangesOf({ cidr, except = [] }: IPBlock, family: IpFamily): Ranges {
  const [block, ...holes] = [cidr, ...except].map((text) => parseCidr(text));
  return block?.family === family
    ? subtractRanges(
        cidrToRange(block),
        holes.flatMap((hole) => (hole ? cidrToRange(hole) : [])),
      )
    : [];
}

function portsOf(ports: readonly NetworkPolicyPort[], direction: Direction): readonly AllowRule[] {
  const numbers = ports.flatMap(({ protocol, port, endPort }) => {
    if (typeof port === "string") return [];
    return portRange((protocol ?? "TCP") as Protocol, port ?? 0, port === undefined ? portMax : (endPort ?? port));
  });
  const named = ports.flatMap(({ protocol, port }): AllowRule[] =>
    typeof port === "string" ? [{ ports: namedPorts(port, (protocol ?? "TCP") as Protocol, direction) }] : [],
  );
  return numbers.length > 0 ? [...named, { ports: fixedRanges("ports", numbers) }] : named;
}

const portMax = 65_535;

function namedPorts(name: string, protocol: Protocol, direction: Direction): NamedPorts {
  const isLocal = direction === "ingress";
  return { type: "namedPorts", key: `named ${protocol} ${name} ${isLocal}`, name, protocol, isLocal };
}

function fixedRanges<Type extends string>(type: Type, given: Ranges): StaticRanges<Type> {
  const ranges = mergeRanges(given);
  return { type, key: `${type} ${ranges.map(({ first, last }) => `${first}-${last}`).join()}`, ranges };
}
