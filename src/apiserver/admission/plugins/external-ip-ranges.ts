/**
 * ServiceExternalIPRanges: restricts Service `externalIPs` to the ranges that an administrator allows. Other addresses
 * could intercept traffic meant for nodes or external hosts (CVE-2020-8554). Existing addresses are still allowed.
 */
import { type Draft, forbidden } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { canonicalIp, type Cidr, cidrContains, parseIp } from "#lib/base/index.ts";
import { resourceName } from "../../registry/keys.ts";
import { type AdmissionPlugin, forResource } from "../plugin.ts";

/** Without `ranges`, all addresses are allowed, as upstream. */
export function externalIpRanges(
  ranges: readonly Cidr[] | undefined,
  apiAddress?: () => string | undefined,
): AdmissionPlugin {
  const isAllowed = (text: string): boolean => {
    const ip = parseIp(text);
    // Service validation rejects malformed addresses.
    return ranges === undefined || ip === undefined || ranges.some((range) => cidrContains(range, ip));
  };
  return {
    name: "ServiceExternalIPRanges",
    operations: ["CREATE", "UPDATE"],
    matches: forResource({ group: "", resource: "services" }),
    validate({ definition, name, object, old }) {
      const known = new Set((old as Draft<Service> | undefined)?.spec?.externalIPs ?? []);
      const added = ((object as Draft<Service>).spec?.externalIPs ?? []).filter((ip) => !known.has(ip));
      const reserved = added.find((ip) => (canonicalIp(ip) ?? ip) === apiAddress?.());
      if (reserved) throw forbidden(resourceName(definition), name, `external IP ${reserved} is the API's address`);
      const refused = added.find((ip) => !isAllowed(ip));
      if (refused === undefined) return;
      const advice = "an administrator can allow ranges with the flag --external-ips of all servers";
      throw forbidden(resourceName(definition), name, `external IP ${refused} is not allowed; ${advice}`);
    },
  };
}
