/** The kinds whose objects are saved, in a backup or before their namespace is deleted. */
import type { DiscoveredResource } from "./discovery.ts";

/** Resources that the cluster recreates, or that are transient. */
const leftOut: ReadonlySet<string> = new Set([
  "certificatesigningrequests.certificates.k8s.io",
  "controllerrevisions.apps",
  "csinodes.storage.k8s.io",
  "csistoragecapacities.storage.k8s.io",
  "deletedclaims.kubun.dev",
  "deletednamespaces.kubun.dev",
  "events.",
  "events.events.k8s.io",
  "ipaddresses.networking.k8s.io",
  "leases.coordination.k8s.io",
  "localvolumeinventories.kubun.dev",
  "volumereplications.kubun.dev",
  "podcertificaterequests.certificates.k8s.io",
  "releaserequests.kubun.dev",
  "resourceslices.resource.k8s.io",
  "restores.kubun.dev",
  "servicetraffic.kubun.dev",
  "storageversionmigrations.storagemigration.k8s.io",
  "volumeattachments.storage.k8s.io",
  "volumemoves.kubun.dev",
  "volumesnapshotcontents.snapshot.storage.k8s.io",
  "volumesnapshots.snapshot.storage.k8s.io",
]);

/** Returns the preferred version of each kind that can be listed and created. */
export const restorableResourcesOf = (resources: readonly DiscoveredResource[]): readonly DiscoveredResource[] =>
  Array.from(Map.groupBy(resources, ({ plural, group }) => `${plural}.${group}`))
    .flatMap(([name, [preferred]]) => (leftOut.has(name) ? [] : [preferred]))
    .filter(({ verbs }) => verbs.includes("list") && verbs.includes("create"));
