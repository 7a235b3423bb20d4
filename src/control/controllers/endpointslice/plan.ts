/** Computes a Service's EndpointSlices from its pods. Pure. */
import { serviceIpFamiliesOf, isControlledBy, newControllerRef, serviceNameLabel } from "#api/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { Endpoint, EndpointSlice } from "#api/types/discovery.v1.ts";
import { ipFamilyOf } from "#lib/base/index.ts";
import { isPodReady } from "../shared/pods.ts";
import {
  headlessLabel,
  endpointHostnameOf,
  isHeadless,
  shouldPodBeInEndpoints,
  podIpOf,
  endpointPortsOf,
} from "../shared/service-endpoints.ts";
import { distributeEndpoints, endpointId, type EndpointGroup, endpointGroupKey, type SlicePlan } from "./slices.ts";
import { addTopologyHints, wantsTopologyHints, zoneLabel, type ZoneCapacities } from "./topology-hints.ts";
import type { MetricsEndpoint } from "../shared/metrics-endpoints.ts";

export type { SlicePlan } from "./slices.ts";
export const managedByLabel = "endpointslice.kubernetes.io/managed-by";
export const sliceControllerName = "endpointslice-controller.k8s.io";

export interface EndpointSliceInput {
  readonly service: Service;
  /** All pods that match the selector. */
  readonly pods: readonly Pod[];
  readonly metrics?: readonly MetricsEndpoint[];
  /** The Service's slices that this controller manages. */
  readonly slices: readonly EndpointSlice[];
  /** Returns undefined if the node does not exist. */
  readonly nodeLabels: (nodeName: string) => Readonly<Record<string, string>> | undefined;
  /** Required for Services that request topology hints. */
  readonly zoneSizes?: ZoneCapacities;
}

/** `hintsProblem` explains why requested topology hints could not be assigned. */
export function planSlices(input: EndpointSliceInput): SlicePlan & { readonly hintsProblem: string | undefined } {
  const { service, slices, zoneSizes } = input;
  const groups = groupsOf(input);
  const hintsProblem = wantsTopologyHints(service) ? addTopologyHints(groups.values(), zoneSizes) : undefined;
  // The slices of an earlier Service with this name are about to be garbage collected.
  const isOwn = (slice: EndpointSlice) =>
    service.metadata.deletionTimestamp || slice.metadata.deletionTimestamp || isControlledBy(slice, service);
  const plan = distributeEndpoints(groups, slices.filter(isOwn), {
    name: service.metadata.name,
    namespace: service.metadata.namespace,
    labels: labelsFor(service),
    families: serviceIpFamiliesOf(service),
    ownerReferences: [newControllerRef(service, { apiVersion: "v1", kind: "Service" })],
  });
  return { ...plan, remove: [...plan.remove, ...slices.filter((slice) => !isOwn(slice))], hintsProblem };
}

function groupsOf({ service, pods, metrics = [], nodeLabels }: EndpointSliceInput): Map<string, EndpointGroup> {
  const groups = new Map<string, EndpointGroup>();
  const groupFor = (addressType: EndpointGroup["addressType"], ports: EndpointGroup["ports"]): EndpointGroup =>
    groups.getOrInsertComputed(endpointGroupKey(addressType, ports), () => ({
      addressType,
      ports,
      endpoints: new Map(),
    }));
  for (const { ip, port, nodeName, targetRef } of metrics) {
    if (!serviceIpFamiliesOf(service).includes(ipFamilyOf(ip))) continue;
    const conditions = { ready: true, serving: true, terminating: false };
    const endpoint = { addresses: [ip], conditions, nodeName, targetRef };
    groupFor(ipFamilyOf(ip), [port]).endpoints.set(endpointId(endpoint), endpoint);
  }
  for (const pod of [...pods].sort(byName)) {
    // A deleted node's addresses may already belong to another node.
    const isOrphaned = pod.spec?.nodeName && nodeLabels(pod.spec.nodeName) === undefined;
    if (isOrphaned && !service.spec?.publishNotReadyAddresses) continue;
    // A pod without the Service's named ports gets no traffic, but still has a DNS record.
    const ports = endpointPortsOf(service, pod) ?? [];
    for (const addressType of serviceIpFamiliesOf(service)) {
      if (!shouldPodBeInEndpoints(pod, addressType, { terminating: true })) continue;
      const endpoint = { addresses: [podIpOf(pod, addressType)!], ...endpointOf(service, pod, nodeLabels) };
      groupFor(addressType, ports).endpoints.set(endpointId(endpoint), endpoint);
    }
  }
  return groups;
}

function endpointOf(
  service: Service,
  pod: Pod,
  nodeLabels: EndpointSliceInput["nodeLabels"],
): Omit<Endpoint, "addresses"> {
  const { name, namespace, uid, deletionTimestamp } = pod.metadata;
  const nodeName = pod.spec?.nodeName;
  const zone = nodeName ? nodeLabels(nodeName)?.[zoneLabel] : undefined;
  const hostname = endpointHostnameOf(service, pod);
  const serving = isPodReady(pod);
  const terminating = deletionTimestamp !== undefined;
  const ready = service.spec?.publishNotReadyAddresses === true || (serving && !terminating);
  return {
    conditions: { ready, serving, terminating },
    ...(hostname ? { hostname } : {}),
    targetRef: { kind: "Pod", namespace, name, uid },
    ...(nodeName ? { nodeName } : {}),
    ...(zone ? { zone } : {}),
    ...(ready ? hintsFor(service, { nodeName, zone }) : {}),
  };
}

function labelsFor(service: Service): Record<string, string> {
  const { [headlessLabel]: _, ...labels } = service.metadata.labels ?? {};
  return {
    ...labels,
    [serviceNameLabel]: service.metadata.name,
    [managedByLabel]: sliceControllerName,
    ...(isHeadless(service) ? { [headlessLabel]: "" } : {}),
  };
}

function byName(a: Pod, b: Pod): number {
  return a.metadata.name < b.metadata.name ? -1 : 1;
}

/**
 * Computes an endpoint's routing hints from the Service's `spec.trafficDistribution`. Service proxies honor them. Pure.
 */
function hintsFor(
  service: Service,
  { nodeName, zone }: { readonly nodeName: string | undefined; readonly zone: string | undefined },
): Pick<Endpoint, "hints"> {
  // The annotation takes precedence over the field.
  if (wantsTopologyHints(service)) return {};
  const forZones = zone ? { forZones: [{ name: zone }] } : {};
  switch (service.spec?.trafficDistribution) {
    case "PreferClose":
    case "PreferSameZone":
      return zone ? { hints: forZones } : {};
    case "PreferSameNode":
      return nodeName ? { hints: { ...forZones, forNodes: [{ name: nodeName }] } } : {};
    default:
      return {};
  }
}
