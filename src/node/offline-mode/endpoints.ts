/** Corrects endpoints for the node's own use in offline mode, when no controller tracks the pods. Pure. */
import { keyOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Endpoint, EndpointSlice } from "#api/types/discovery.v1.ts";
import { equalJson, ipFamilyOf } from "#lib/base/index.ts";
import type { LocalPod, LocalNodeView } from "./types.ts";

export interface OfflineEndpointsInput {
  /** Undefined until the kubelet has reported. */
  readonly local: LocalNodeView | undefined;
  readonly nodeName: string;
  readonly services: readonly Service[];
}

/**
 * Updates the readiness and address of this node's endpoints. Drops endpoints that the node cannot confirm, unless
 * their Service has no other endpoints. A slice that needs no correction is returned unchanged.
 */
export function adjustOfflineEndpoints(
  slices: readonly EndpointSlice[],
  input: OfflineEndpointsInput,
): readonly EndpointSlice[] {
  const pods = new Map(input.local?.pods.map((pod) => [pod.name, pod]));
  const services = new Map(input.services.map((service) => [keyOf(service), service]));
  const reachable = new Set(input.local?.reachable ?? [input.nodeName]);
  const podOf = ({ nodeName, targetRef }: Endpoint) =>
    nodeName === input.nodeName ? pods.get(`${targetRef?.namespace}/${targetRef?.name}`) : undefined;
  const isConfirmed = (endpoint: Endpoint) =>
    endpoint.targetRef?.kind !== "Pod" || reachable.has(endpoint.nodeName ?? "") || podOf(endpoint) !== undefined;
  // While a local pod starts, a request that fails immediately is better than one that hangs.
  const isUsable = (endpoint: Endpoint) =>
    isConfirmed(endpoint) && (podOf(endpoint) !== undefined || endpoint.conditions?.ready !== false);

  const groups = Map.groupBy(slices, (slice) => `${serviceKeyOf(slice)} ${slice.addressType}`);
  return [...groups.values()].flatMap((group) => {
    const spec = services.get(serviceKeyOf(group[0]))?.spec;
    const lists = group.map(({ endpoints, addressType }) =>
      (endpoints ?? []).flatMap((endpoint) => {
        const pod = podOf(endpoint);
        return pod ? followPod(endpoint, pod, { addressType, spec }) : [endpoint];
      }),
    );
    const isServed = group.some(({ endpoints }) => endpoints?.some(isUsable));
    // StatefulSet members look each other up by name, and detect unreachable peers themselves.
    const stays = (each: Endpoint) => !isServed || isConfirmed(each) || (spec?.clusterIP === "None" && !!each.hostname);
    return group.map((slice, index) => withEndpoints(slice, lists[index]!.filter(stays)));
  });
}

const serviceKeyOf = ({ metadata }: EndpointSlice): string =>
  `${metadata.namespace}/${metadata.labels?.["kubernetes.io/service-name"]}`;

function followPod(
  endpoint: Endpoint,
  { addresses, isReady }: LocalPod,
  { addressType, spec }: { readonly addressType: string; readonly spec: Service["spec"] | undefined },
): readonly Endpoint[] {
  const address = addresses.find((each) => ipFamilyOf(each) === addressType);
  if (address === undefined) return [];
  const ready = spec?.publishNotReadyAddresses === true || (isReady && endpoint.conditions?.terminating !== true);
  return [{ ...endpoint, addresses: [address], conditions: { ...endpoint.conditions, ready, serving: isReady } }];
}

/**
 * Drops the resourceVersion of a corrected slice, so that an informer treats both the corrected slice and the next real
 * version as changes.
 */
function withEndpoints(slice: EndpointSlice, endpoints: Endpoint[]): EndpointSlice {
  if (equalJson(endpoints, slice.endpoints ?? [])) return slice;
  const { resourceVersion: _, ...metadata } = slice.metadata;
  return { ...slice, metadata, endpoints };
}
