/**
 * Builds a Service's Endpoints object for clients that do not use EndpointSlices. Covers only the primary IP family.
 * Pure.
 */
import { type Draft, serviceIpFamiliesOf, semanticallyEqual } from "#api/index.ts";
import type { EndpointAddress, EndpointPort, Endpoints, EndpointSubset, Pod, Service } from "#api/types/core.v1.ts";
import { compare, ipFamilyOf } from "#lib/base/index.ts";
import { isPodReady } from "../shared/pods.ts";
import {
  headlessLabel,
  endpointHostnameOf,
  isHeadless,
  shouldPodBeInEndpoints,
  podIpOf,
  endpointPortsOf,
} from "../shared/service-endpoints.ts";
import type { MetricsEndpoint } from "../shared/metrics-endpoints.ts";

const overCapacityAnnotation = "endpoints.kubernetes.io/over-capacity";
export const endpointsManagedByLabel = "endpoints.kubernetes.io/managed-by";

/** Maximum addresses per object. The rest are dropped, and the over-capacity annotation is set. */
export const endpointAddressesMax = 1000;

export interface EndpointsInput {
  readonly service: Service;
  readonly pods: readonly Pod[];
  readonly metrics?: readonly MetricsEndpoint[];
  readonly present: Draft<Endpoints> | undefined;
}

export type EndpointsPlan =
  { readonly type: "none" } | { readonly type: "create" | "update"; readonly endpoints: Draft<Endpoints> };

export function planEndpoints({ service, pods, metrics = [], present }: EndpointsInput): EndpointsPlan {
  const { subsets, truncated } = subsetsOf(service, pods, metrics);
  const { [headlessLabel]: _, ...labels } = service.metadata.labels ?? {};
  const { [overCapacityAnnotation]: __, ...annotations } = present?.metadata.annotations ?? {};
  const wanted = {
    subsets,
    labels: {
      ...labels,
      [endpointsManagedByLabel]: "endpoint-controller",
      ...(isHeadless(service) ? { [headlessLabel]: "" } : {}),
    },
    annotations: { ...annotations, ...(truncated ? { [overCapacityAnnotation]: "truncated" } : {}) },
  };
  const { name, namespace } = service.metadata;
  const metadata = {
    ...(present?.metadata ?? { name, namespace }),
    labels: wanted.labels,
    annotations: wanted.annotations,
  };
  const endpoints: Draft<Endpoints> = { apiVersion: "v1", kind: "Endpoints", metadata, subsets };
  if (!present) return { type: "create", endpoints };
  const isSame =
    semanticallyEqual(present.subsets ?? [], subsets, "subsets") &&
    semanticallyEqual(present.metadata.labels, wanted.labels, "labels") &&
    semanticallyEqual(present.metadata.annotations, wanted.annotations, "annotations");
  return isSame ? { type: "none" } : { type: "update", endpoints };
}

interface Backend {
  readonly address: EndpointAddress;
  readonly ready: boolean;
  readonly ports: readonly EndpointPort[];
}

function subsetsOf(service: Service, pods: readonly Pod[], metrics: readonly MetricsEndpoint[]) {
  const publishNotReady = service.spec?.publishNotReadyAddresses === true;
  const backends: Backend[] = metrics
    .filter(({ ip }) => ipFamilyOf(ip) === serviceIpFamiliesOf(service)[0])
    .map(({ port, ...address }) => ({ address, ready: true, ports: [port] }));
  for (const pod of pods) {
    if (!shouldPodBeInEndpoints(pod, serviceIpFamiliesOf(service)[0]!, { terminating: publishNotReady })) continue;
    const ports = endpointPortsOf(service, pod)?.map(({ name, port, ...rest }) => ({
      ...(name ? { name } : {}),
      ...rest,
      port: port!,
    }));
    if (ports) backends.push({ address: addressOf(service, pod), ready: publishNotReady || isPodReady(pod), ports });
  }
  // Ready addresses come first because only `endpointAddressesMax` fit. Ties are sorted by address so that the result is
  // deterministic.
  backends.sort((a, b) => Number(b.ready) - Number(a.ready) || compare(a.address.ip, b.address.ip));
  const fitting = backends.slice(0, endpointAddressesMax);
  const byPorts = Map.groupBy(fitting, (each) => JSON.stringify(each.ports));
  const subsets = [...byPorts].sort(([a], [b]) => compare(a, b)).map(([, group]) => subsetOf(group));
  return { subsets, truncated: backends.length > fitting.length };
}

function subsetOf(group: readonly Backend[]): EndpointSubset {
  const addresses = group.filter((each) => each.ready).map((each) => each.address);
  const notReadyAddresses = group.filter((each) => !each.ready).map((each) => each.address);
  const ports = group[0]?.ports ?? [];
  return {
    ...(addresses.length > 0 ? { addresses } : {}),
    ...(notReadyAddresses.length > 0 ? { notReadyAddresses } : {}),
    ...(ports.length > 0 ? { ports: [...ports] } : {}),
  };
}

function addressOf(service: Service, pod: Pod): EndpointAddress {
  const { name, namespace, uid } = pod.metadata;
  const nodeName = pod.spec?.nodeName;
  const hostname = endpointHostnameOf(service, pod);
  return {
    ip: podIpOf(pod, serviceIpFamiliesOf(service)[0]!)!,
    ...(hostname ? { hostname } : {}),
    ...(nodeName ? { nodeName } : {}),
    targetRef: { kind: "Pod", namespace, name, uid },
  };
}
