/** Chooses a Service's IP families from its spec and the cluster's families (KEP-563). Pure. */
import { ipFamilyOf, ipFamilies, type IpFamily } from "#lib/base/index.ts";
import { type FieldError, invalidValue } from "#api/index.ts";
import type { ServiceSpec } from "#api/types/core.v1.ts";

export type IpFamilyChoice =
  { readonly ipFamilies: IpFamily[]; readonly ipFamilyPolicy: string } | { readonly errors: readonly FieldError[] };

const policyPath = "spec.ipFamilyPolicy";

/** `spec` must be valid and of a type with cluster IPs. `configured` holds the cluster's families, primary first. */
export function chooseIpFamilies(spec: ServiceSpec, configured: readonly IpFamily[]): IpFamilyChoice {
  // A headless Service without a selector has manually managed endpoints, which may be of any family.
  const isUnbound = spec.clusterIP === "None" && Object.keys(spec.selector ?? {}).length === 0;
  const policy = spec.ipFamilyPolicy ?? (isUnbound ? "RequireDualStack" : "SingleStack");
  const available = isUnbound
    ? [...configured, ...ipFamilies.filter((family) => !configured.includes(family))]
    : configured;
  const named = (spec.ipFamilies ?? []) as IpFamily[];
  const addresses = (spec.clusterIPs ?? []).filter((address) => address !== "None");
  const errors: FieldError[] = [];
  const needsTwo = (what: string) =>
    invalidValue(
      policyPath,
      policy,
      `must be 'RequireDualStack' or 'PreferDualStack' when multiple ${what} are specified`,
    );
  if (policy === "SingleStack" && addresses.length === 2) errors.push(needsTwo("cluster IPs"));
  if (policy === "SingleStack" && named.length === 2) errors.push(needsTwo("IP families"));
  if (policy === "RequireDualStack" && available.length < 2) {
    errors.push(invalidValue(policyPath, policy, "this cluster is not configured for dual-stack services"));
  }
  const asked = [...named, ...addresses.slice(named.length).map(ipFamilyOf)];
  for (const [index, family] of asked.entries()) {
    if (available.includes(family)) continue;
    errors.push(
      index < named.length
        ? invalidValue(`spec.ipFamilies[${index}]`, family, "not configured on this cluster")
        : invalidValue(`spec.clusterIPs[${index}]`, addresses, `${family} is not configured on this cluster`),
    );
  }
  if (errors.length > 0) return { errors };
  const ordered = [...new Set([...asked, ...available])];
  return { ipFamilies: policy === "SingleStack" ? ordered.slice(0, 1) : ordered, ipFamilyPolicy: policy };
}
