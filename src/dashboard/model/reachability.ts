/** Computes which pods may connect to which, from the NetworkPolicies on both ends. */
import { type Labels, selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import type { NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort } from "#api/types/networking.v1.ts";
import { cidrContainsIpString, cidrOf } from "#lib/base/index.ts";

export interface PolicyContext {
  readonly policies: readonly NetworkPolicy[];
  readonly labelsOfNamespace: (name: string) => Labels;
}

export interface PodReachability {
  /** `all`, or the open ports, such as `5432` and `53/UDP`. An empty list means that no connection is allowed. */
  readonly ports: "all" | readonly string[];
  /** The policies that select the source for egress or the target for ingress. */
  readonly policies: readonly NetworkPolicy[];
}

interface PortRange {
  readonly protocol: string;
  readonly first: number;
  readonly last: number;
}

const lastPort = 65_535;
const everything: readonly PortRange[] = ["TCP", "UDP", "SCTP"].map((protocol) => ({
  protocol,
  first: 1,
  last: lastPort,
}));

export function podReachabilityOf(
  { from, to }: { readonly from: Pod; readonly to: Pod },
  context: PolicyContext,
): PodReachability {
  const egress = allowed("Egress", { own: from, peer: to, target: to }, context);
  const ingress = allowed("Ingress", { own: to, peer: from, target: to }, context);
  const both = merged(egress.ranges.flatMap((a) => ingress.ranges.flatMap((b) => overlap(a, b))));
  const isAll = both.filter(isWhole).length === everything.length;
  return {
    ports: isAll ? "all" : both.map(formatRange),
    policies: [...new Set([...egress.policies, ...ingress.policies])],
  };
}

interface Ends {
  /** The pod that the policies select. */
  readonly own: Pod;
  readonly peer: Pod;
  /** The pod that named ports are resolved against. */
  readonly target: Pod;
}

function allowed(direction: "Ingress" | "Egress", { own, peer, target }: Ends, context: PolicyContext) {
  const policies = context.policies.filter(
    ({ metadata, spec }) =>
      metadata.namespace === own.metadata.namespace &&
      spec?.policyTypes?.includes(direction) &&
      selects(spec.podSelector ?? {}, own.metadata.labels),
  );
  if (policies.length === 0) return { policies, ranges: everything };
  const ranges = policies
    .flatMap(({ spec }) =>
      direction === "Ingress"
        ? (spec?.ingress ?? []).map(({ from, ports }) => ({ peers: from, ports }))
        : (spec?.egress ?? []).map(({ to, ports }) => ({ peers: to, ports })),
    )
    .filter(({ peers }) => !peers?.length || peers.some((each) => isPeer(each, { own, peer, target }, context)))
    .flatMap(({ ports }) => (ports?.length ? ports.flatMap((port) => rangesOf(port, target)) : everything));
  return { policies, ranges };
}

const selects = (selector: LabelSelector, labels: Labels) =>
  selectorMatches(selectorFromLabelSelector(selector), labels);

function isPeer(
  { ipBlock, namespaceSelector, podSelector }: NetworkPolicyPeer,
  { own, peer }: Ends,
  context: PolicyContext,
) {
  if (ipBlock) {
    return (peer.status?.podIPs ?? []).some(
      ({ ip }) =>
        cidrContainsIpString(cidrOf(ipBlock.cidr), ip) &&
        !ipBlock.except?.some((cidr) => cidrContainsIpString(cidrOf(cidr), ip)),
    );
  }
  const namespace = peer.metadata.namespace ?? "";
  const isInNamespace = namespaceSelector
    ? selects(namespaceSelector, context.labelsOfNamespace(namespace))
    : namespace === own.metadata.namespace;
  return isInNamespace && selects(podSelector ?? {}, peer.metadata.labels);
}

function rangesOf({ protocol = "TCP", port, endPort }: NetworkPolicyPort, target: Pod): readonly PortRange[] {
  if (port === undefined) return [{ protocol, first: 1, last: lastPort }];
  if (typeof port === "number") return [{ protocol, first: port, last: endPort ?? port }];
  return (target.spec?.containers ?? [])
    .flatMap(({ ports = [] }) => ports)
    .filter((each) => each.name === port && (each.protocol ?? "TCP") === protocol)
    .map(({ containerPort }) => ({ protocol, first: containerPort, last: containerPort }));
}

function overlap(a: PortRange, b: PortRange): readonly PortRange[] {
  const first = Math.max(a.first, b.first);
  const last = Math.min(a.last, b.last);
  return a.protocol === b.protocol && first <= last ? [{ protocol: a.protocol, first, last }] : [];
}

function merged(ranges: readonly PortRange[]): readonly PortRange[] {
  const result: PortRange[] = [];
  for (const range of ranges.toSorted((a, b) => a.protocol.localeCompare(b.protocol) || a.first - b.first)) {
    const before = result.at(-1);
    if (before?.protocol !== range.protocol || range.first > before.last + 1) result.push(range);
    else result[result.length - 1] = { ...before, last: Math.max(before.last, range.last) };
  }
  return result;
}

const isWhole = ({ first, last }: PortRange) => first === 1 && last === lastPort;

function formatRange(range: PortRange): string {
  const { protocol, first, last } = range;
  if (isWhole(range)) return protocol;
  return `${first === last ? first : `${first}–${last}`}${protocol === "TCP" ? "" : `/${protocol}`}`;
}
