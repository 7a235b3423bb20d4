/**
 * Topology-aware hints for Services with `service.kubernetes.io/topology-mode: Auto` (KEP-2433). Each zone is assigned
 * endpoints in proportion to its CPU, starting with the endpoints located in that zone. Pure.
 *
 * @see k8s.io/endpointslice/topologycache
 */
import { quantityMilliValue, tryParseQuantity } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { Endpoint } from "#api/types/discovery.v1.ts";
import type { EndpointGroup } from "./slices.ts";

export const zoneLabel = "topology.kubernetes.io/zone";
/** Maximum load on an endpoint, as a multiple of its even share of requests. */
const overloadMax = 1.2;

/** Allocatable millicores by zone. Undefined if any node lacks a zone or allocatable CPU. */
export type ZoneCapacities = ReadonlyMap<string, number> | undefined;

export function wantsTopologyHints({ metadata: { annotations = {} } }: Service): boolean {
  const mode =
    annotations["service.kubernetes.io/topology-aware-hints"] ?? annotations["service.kubernetes.io/topology-mode"];
  return mode === "Auto" || mode === "auto";
}

/**
 * Upstream excludes all control plane nodes from the zone sizes. In kubun, control plane nodes also run workloads, so
 * they are excluded only if they are tainted.
 */
export function zoneCapacitiesOf(nodes: Iterable<Node>): ZoneCapacities {
  const sizes = new Map<string, number>();
  for (const { metadata, spec, status } of nodes) {
    const isReady = status?.conditions?.some((each) => each.type === "Ready" && each.status === "True");
    if (!isReady || spec?.taints?.some(({ key }) => key === "node-role.kubernetes.io/control-plane")) continue;
    const zone = metadata.labels?.[zoneLabel];
    const cpu = tryParseQuantity(status?.allocatable?.["cpu"] ?? "");
    const size = cpu === undefined ? 0 : Number(quantityMilliValue(cpu));
    if (!zone || size === 0) return undefined;
    sizes.set(zone, (sizes.get(zone) ?? 0) + size);
  }
  return sizes;
}

/**
 * Adds hints to the ready endpoints in `groups`. If an address family cannot have hints, returns the reason in
 * upstream's wording.
 */
export function addTopologyHints(groups: Iterable<EndpointGroup>, sizes: ZoneCapacities): string | undefined {
  let problem: string | undefined;
  for (const [addressType, family] of Map.groupBy(groups, (group) => group.addressType)) {
    const ready = family.flatMap(({ endpoints }) =>
      [...endpoints].flatMap(([id, endpoint]) => (endpoint.conditions?.ready ? [{ endpoints, id, endpoint }] : [])),
    );
    const zones = assignZones(
      ready.map(({ endpoint }) => endpoint),
      sizes,
    );
    if (typeof zones === "string") problem ??= `${zones}, addressType: ${addressType}`;
    else {
      for (const [index, { endpoints, id, endpoint }] of ready.entries()) {
        endpoints.set(id, { ...endpoint, hints: { forZones: [{ name: zones[index]! }] } });
      }
    }
  }
  return problem;
}

interface Share {
  readonly zone: string;
  /** `desired` and `min` are endpoint counts. */
  readonly desired: number;
  readonly min: number;
  /** Indexes of the endpoints assigned to this zone. */
  readonly members: number[];
}

/** Returns the zone for each endpoint, or the reason that zones cannot be assigned. */
function assignZones(endpoints: readonly Endpoint[], sizes: ZoneCapacities): readonly string[] | string {
  if (sizes === undefined)
    return "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes";
  if (sizes.size < 2) return "Nodes only ready in one zone";
  const counts = `(${endpoints.length} endpoints, ${sizes.size} zones)`;
  if (endpoints.length < sizes.size) return `Insufficient number of endpoints ${counts}`;
  if (endpoints.some(({ zone }) => !zone)) return "One or more endpoints do not have a zone specified";
  const total = sizes.values().reduce((sum, size) => sum + size);
  const names = new Set([...sizes.keys(), ...endpoints.map(({ zone }) => zone!)].sort());
  const shares = [...names].map((zone): Share => {
    const desired = (endpoints.length * (sizes.get(zone) ?? 0)) / total;
    const members = endpoints.flatMap((each, index) => (each.zone === zone ? [index] : []));
    return { zone, desired, min: Math.ceil(desired / overloadMax), members };
  });
  if (shares.reduce((sum, { min }) => sum + min, 0) > endpoints.length) {
    return `Unable to allocate minimum required endpoints to each zone without exceeding overload threshold ${counts}`;
  }
  balance(shares);
  const zones: string[] = [];
  for (const { zone, members } of shares) for (const index of members) zones[index] = zone;
  return zones;
}

/**
 * Moves endpoints until every zone has its minimum, and no zone is a whole endpoint over its share while another is a
 * whole endpoint under.
 */
function balance(shares: readonly Share[]): void {
  const surplus = ({ members, desired }: Share): number => members.length - desired;
  for (;;) {
    const sorted = shares.toSorted((a, b) => surplus(a) - surplus(b));
    const giver = sorted.findLast(({ members, min }) => members.length > min);
    const needy = sorted.find(({ members, min }) => members.length < min);
    const taker = needy ?? sorted[0]!;
    if (giver === undefined || (needy === undefined && (surplus(giver) < 1 || surplus(taker) > -1))) return;
    taker.members.push(giver.members.pop()!);
  }
}
