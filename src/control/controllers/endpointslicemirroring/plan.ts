/** Computes the EndpointSlices that mirror a user-managed Endpoints object. Pure. */
import { canonicalIp, ipFamilyOf } from "#lib/base/index.ts";
import { newControllerRef, serviceNameLabel } from "#api/index.ts";
import type { EndpointAddress, Endpoints, Service } from "#api/types/core.v1.ts";
import type { Endpoint, EndpointSlice } from "#api/types/discovery.v1.ts";
import { endpointsManagedByLabel } from "../endpoints/plan.ts";
import { managedByLabel } from "../endpointslice/plan.ts";
import {
  distributeEndpoints,
  endpointId,
  type EndpointGroup,
  endpointGroupKey,
  type SlicePlan,
} from "../endpointslice/slices.ts";

export const mirroringControllerName = "endpointslicemirroring-controller.k8s.io";
const skipLabel = "endpointslice.kubernetes.io/skip-mirror";
/** Marks an Endpoints object that is used as a legacy leader election lock and must not be mirrored. */
const leaderAnnotation = "control-plane.alpha.kubernetes.io/leader";
const unmirroredAnnotations: ReadonlySet<string> = new Set([
  "endpoints.kubernetes.io/last-change-trigger-time",
  "kubectl.kubernetes.io/last-applied-configuration",
]);
/** Maximum addresses mirrored per subset. The rest are dropped. */
const addressesMax = 1000;

/** Services with a selector are not mirrored, because the EndpointSlice controller manages their slices. */
export function isMirrored(endpoints: Endpoints | undefined, service: Service | undefined): endpoints is Endpoints {
  const { labels = {}, annotations = {}, deletionTimestamp } = endpoints?.metadata ?? {};
  return (
    endpoints !== undefined &&
    service !== undefined &&
    Object.keys(service.spec?.selector ?? {}).length === 0 &&
    deletionTimestamp === undefined &&
    labels[skipLabel] !== "true" &&
    !(leaderAnnotation in annotations)
  );
}

export function planMirroredSlices(endpoints: Endpoints, present: readonly EndpointSlice[]): SlicePlan {
  const { name = "", namespace = "", labels = {}, annotations = {} } = endpoints.metadata;
  return distributeEndpoints(groupsOf(endpoints), present, {
    families: [],
    annotations: Object.fromEntries(Object.entries(annotations).filter(([key]) => !unmirroredAnnotations.has(key))),
    name,
    namespace,
    labels: { ...labels, [serviceNameLabel]: name, [managedByLabel]: mirroringControllerName },
    ownerReferences: [newControllerRef(endpoints, { apiVersion: "v1", kind: "Endpoints" })],
  });
}

function groupsOf({ metadata, subsets = [] }: Endpoints): Map<string, EndpointGroup> {
  // Skip addresses that the Endpoints controller wrote while the Service still had a selector. Nothing updates those
  // addresses anymore, and other pods will reuse them.
  const hadSelector = metadata.labels?.[endpointsManagedByLabel] === "endpoint-controller";
  const isLeftover = ({ targetRef }: EndpointAddress) => hadSelector && targetRef?.kind === "Pod";
  const groups = new Map<string, EndpointGroup>();
  for (const { addresses = [], notReadyAddresses = [], ports = [] } of subsets) {
    const all = [
      ...addresses.map((address) => ({ address, ready: true })),
      ...notReadyAddresses.map((address) => ({ address, ready: false })),
    ];
    for (const { address, ready } of all.slice(0, addressesMax)) {
      if (isLeftover(address)) continue;
      const addressType = ipFamilyOf(address.ip);
      const own = ports.map(({ name = "", protocol = "TCP", port, appProtocol }) => ({
        name,
        protocol,
        port,
        ...(appProtocol ? { appProtocol } : {}),
      }));
      const key = endpointGroupKey(addressType, own);
      const group = groups.get(key) ?? { addressType, ports: own, endpoints: new Map<string, Endpoint>() };
      groups.set(key, group);
      const endpoint = endpointOf(address, ready);
      group.endpoints.set(endpointId(endpoint), endpoint);
    }
  }
  return groups;
}

function endpointOf({ ip, hostname, nodeName, targetRef }: EndpointAddress, ready: boolean): Endpoint {
  return {
    addresses: [canonicalIp(ip) ?? ip],
    conditions: { ready },
    ...(hostname ? { hostname } : {}),
    ...(nodeName ? { nodeName } : {}),
    ...(targetRef ? { targetRef } : {}),
  };
}
