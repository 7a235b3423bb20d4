/**
 * Distributes endpoints across EndpointSlices. Existing slices keep their valid endpoints, so changing one endpoint
 * rewrites only one slice. Pure.
 */
import type { IpFamily } from "#lib/base/index.ts";
import { type Draft, type KubeObject, semanticallyEqual } from "#api/index.ts";
import type { Endpoint, EndpointPort, EndpointSlice } from "#api/types/discovery.v1.ts";

/** Maximum endpoints per slice. */
export const endpointsPerSliceMax = 100;

export interface SlicePlan {
  readonly create: readonly Draft<EndpointSlice>[];
  readonly update: readonly EndpointSlice[];
  readonly remove: readonly EndpointSlice[];
}

/** Endpoints that can share a slice. */
export interface EndpointGroup {
  readonly addressType: EndpointSlice["addressType"];
  readonly ports: readonly EndpointPort[];
  /** Keyed by `endpointId`. */
  readonly endpoints: Map<string, Endpoint>;
}

export interface SliceTemplate {
  /** Name prefix for new slices. */
  readonly name: string;
  readonly namespace: string;
  /** Each family gets at least one slice, even if it has no endpoints. */
  readonly families: readonly IpFamily[];
  readonly labels: Readonly<Record<string, string>>;
  /** If unset, slices keep their annotations. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly ownerReferences: NonNullable<KubeObject["metadata"]["ownerReferences"]>;
}

export const endpointId = ({ targetRef, addresses, hostname }: Endpoint): string =>
  `${addresses[0]} ${hostname} ${targetRef?.uid}`;

export function endpointGroupKey(addressType: string, ports: readonly EndpointPort[]): string {
  return `${addressType} ${portsKey(ports)}`;
}

/** `groups` is keyed by `endpointGroupKey`. Mutates the groups by removing endpoints that already have a slice. */
export function distributeEndpoints(
  groups: ReadonlyMap<string, EndpointGroup>,
  present: readonly EndpointSlice[],
  template: SliceTemplate,
): SlicePlan {
  const usable = present.filter(({ metadata }) => !metadata.deletionTimestamp);
  const slicesOf = Map.groupBy(usable, ({ addressType, ports = [] }) => endpointGroupKey(addressType, ports));

  const filled: {
    readonly slice: EndpointSlice;
    readonly endpoints: Endpoint[];
    readonly ports: readonly EndpointPort[];
  }[] = [];
  const fresh: Content[] = [];
  for (const [key, { addressType, ports, endpoints }] of groups) {
    const kept = (slicesOf.get(key) ?? []).map((slice) => ({ slice, ports, endpoints: takeKnown(slice, endpoints) }));
    filled.push(...kept);
    const rest = fillSpareCapacity(kept, [...endpoints.values()]);
    for (let at = 0; at < rest.length; at += endpointsPerSliceMax) {
      fresh.push({ addressType, ports, endpoints: rest.slice(at, at + endpointsPerSliceMax) });
    }
  }
  for (const [key, slices] of slicesOf) {
    if (!groups.has(key)) filled.push(...slices.map((slice) => ({ slice, ports: slice.ports ?? [], endpoints: [] })));
  }

  const occupied = filled.filter((each) => each.endpoints.length > 0);
  const empty = filled.filter((each) => each.endpoints.length === 0);
  // A Service always has a slice, possibly empty, so that clients can distinguish "no endpoints" from "not known yet".
  const served = new Set([...occupied.map(({ slice }) => slice), ...fresh].map(({ addressType }) => addressType));
  for (const addressType of template.families) {
    if (!served.has(addressType)) fresh.push({ addressType, ports: [], endpoints: [] });
  }

  // If the plan would both delete a slice and create another, update the existing slice instead. That takes a single
  // write, and no reader sees the old and the new slice at the same time.
  const create: Draft<EndpointSlice>[] = [];
  for (const content of fresh) {
    const index = empty.findIndex(({ slice }) => slice.addressType === content.addressType);
    if (index < 0) create.push(newSlice(template, content));
    else occupied.push({ ...empty.splice(index, 1)[0]!, ports: content.ports, endpoints: [...content.endpoints] });
  }

  const update = occupied
    .map(({ slice, ports, endpoints }) => ({ slice, next: withContent(template, slice, ports, endpoints) }))
    .filter(({ slice, next }) => !isSameSlice(slice, next))
    .map(({ next }) => next);
  return { create, update: [...update, ...emptyTerminating(present)], remove: empty.map((each) => each.slice) };
}

/** Plans the removal of slices that will no longer be updated, because other pods will reuse their addresses. */
export function planSliceRemoval(slices: readonly EndpointSlice[]): SlicePlan {
  const remove = slices.filter(({ metadata }) => !metadata.deletionTimestamp);
  return { create: [], update: emptyTerminating(slices), remove };
}

/**
 * Removes all endpoints from terminating slices. A tenant can block a slice's deletion indefinitely with a dependent
 * object, and the slice would keep routing to stale addresses.
 */
function emptyTerminating(slices: readonly EndpointSlice[]): EndpointSlice[] {
  return slices
    .filter(({ metadata, endpoints }) => metadata.deletionTimestamp && endpoints?.length)
    .map((slice) => ({ ...slice, endpoints: [] }));
}

interface Content extends Omit<EndpointGroup, "endpoints"> {
  readonly endpoints: readonly Endpoint[];
}

/** Removes the slice's existing endpoints from `wanted` and returns them in slice order. */
function takeKnown(slice: EndpointSlice, wanted: Map<string, Endpoint>): Endpoint[] {
  const known: Endpoint[] = [];
  for (const endpoint of slice.endpoints ?? []) {
    const id = endpointId(endpoint);
    const next = wanted.get(id);
    if (!next || known.length >= endpointsPerSliceMax) continue;
    known.push(next);
    wanted.delete(id);
  }
  return known;
}

/**
 * Adds new endpoints to slices with spare capacity and returns those that did not fit. Prefers slices that are being
 * written anyway, then the fullest, to minimize both writes and slices.
 */
function fillSpareCapacity(
  slices: readonly { readonly slice: EndpointSlice; readonly endpoints: Endpoint[] }[],
  endpoints: Endpoint[],
): Endpoint[] {
  const isWritten = ({ slice, endpoints: next }: (typeof slices)[number]) =>
    !semanticallyEqual(slice.endpoints ?? [], next, "endpoints");
  const order = slices
    .map((each) => ({ ...each, written: isWritten(each) }))
    .sort((a, b) => Number(b.written) - Number(a.written) || b.endpoints.length - a.endpoints.length);
  let rest = endpoints;
  for (const { endpoints: held } of order) {
    const spare = endpointsPerSliceMax - held.length;
    held.push(...rest.slice(0, spare));
    rest = rest.slice(spare);
  }
  return rest;
}

function newSlice(
  { name, namespace, labels, annotations, ownerReferences }: SliceTemplate,
  { addressType, ports, endpoints }: Content,
): Draft<EndpointSlice> {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { generateName: `${name}-`, namespace, labels: { ...labels }, annotations, ownerReferences },
    addressType,
    endpoints: [...endpoints],
    ports: [...ports],
  };
}

function withContent(
  { labels, annotations }: SliceTemplate,
  slice: EndpointSlice,
  ports: readonly EndpointPort[],
  endpoints: readonly Endpoint[],
): EndpointSlice {
  const metadata = { ...slice.metadata, labels: { ...labels }, ...(annotations && { annotations }) };
  return { ...slice, metadata, endpoints: [...endpoints], ports: [...ports] };
}

function isSameSlice(a: EndpointSlice, b: EndpointSlice): boolean {
  return (
    semanticallyEqual(a.endpoints ?? [], b.endpoints ?? [], "endpoints") &&
    portsKey(a.ports ?? []) === portsKey(b.ports ?? []) &&
    semanticallyEqual(a.metadata.labels, b.metadata.labels, "labels") &&
    semanticallyEqual(a.metadata.annotations ?? {}, b.metadata.annotations ?? {}, "annotations")
  );
}

function portsKey(ports: readonly EndpointPort[]): string {
  return ports
    .map(({ name = "", protocol = "TCP", port, appProtocol = "" }) =>
      JSON.stringify([name, protocol, port, appProtocol]),
    )
    .sort()
    .join();
}
