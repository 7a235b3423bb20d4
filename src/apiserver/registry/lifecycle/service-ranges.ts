/** The ranges of ClusterIPs: those of the cluster, and those of all ServiceCIDRs that are ready. */
import { isConditionTrue } from "#api/index.ts";
import type { ServiceCIDR } from "#api/types/networking.v1.ts";
import { type Cidr, cidrOf, formatCidr } from "#lib/base/index.ts";
import type { CachedObjects } from "../../cache/cached-objects.ts";

export function serviceRanges(objects: CachedObjects, own: readonly Cidr[]): () => readonly Cidr[] {
  const known = new Set(own.map(formatCidr));
  return objects.derived<ServiceCIDR, readonly Cidr[]>(
    { group: "networking.k8s.io", resource: "servicecidrs" },
    (all) => {
      const usable = all.filter(
        ({ metadata, status }) =>
          metadata.deletionTimestamp === undefined && isConditionTrue(status?.conditions, "Ready"),
      );
      const ranges = usable.flatMap(({ spec }) => spec?.cidrs ?? []).map(cidrOf);
      return [...own, ...ranges.filter((range) => !known.has(formatCidr(range)))];
    },
  );
}
