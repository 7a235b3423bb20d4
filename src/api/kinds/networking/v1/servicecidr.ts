import type { Draft } from "#api/meta/object.ts";
import { parseCidr } from "#lib/base/index.ts";
import { validateCidr } from "#api/meta/checks.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, statusOnlyStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { ServiceCIDR } from "#api/types/networking.v1.ts";

const path = "spec.cidrs";

export const serviceCidrs = defineResource<ServiceCIDR>({
  group: "networking.k8s.io",
  version: "v1",
  kind: "ServiceCIDR",
  plural: "servicecidrs",
  namespaced: false,
  subresources: [statusSubresource("ServiceCIDR")],
  ...statusOnlyStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ spec }) => validateCidrs(spec?.cidrs ?? []),
  validateUpdate,
  validateStatusUpdate: ({ status }) => validateConditions(status?.conditions, "status.conditions"),
  columns: [
    nameColumn,
    textColumn("CIDRs", "Ranges of cluster IPs", ({ spec }) => (spec?.cidrs ?? []).join(",")),
    ageColumn,
  ],
});

function validateCidrs(cidrs: readonly string[]): FieldError[] {
  if (cidrs.length === 0) return [required(path, "at least one CIDR required")];
  if (cidrs.length > 2) return [invalidValue(path, cidrs, "may only hold up to 2 values")];
  const errors: FieldError[] = [];
  const [first, second] = cidrs.map(parseCidr);
  if (first && second && first.family === second.family) {
    const detail = "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/96";
    errors.push(invalidValue(path, cidrs, detail));
  }
  return [...errors, ...cidrs.flatMap((cidr, index) => validateCidr(cidr, `${path}[${index}]`))];
}

/**
 * A range of the other IP family may be added. Existing ranges are immutable, because addresses are allocated from
 * them.
 */
function validateUpdate(next: Draft<ServiceCIDR>, old: Draft<ServiceCIDR>): FieldError[] {
  const after = next.spec?.cidrs ?? [];
  const before = old.spec?.cidrs ?? [];
  const isExtended = before.length === 1 && after.length === 2;
  if (after.length !== before.length && !isExtended) return [invalidValue(path, after, "field is immutable")];
  return before.flatMap((cidr, index) => validateImmutable(after[index], cidr, `${path}[${index}]`));
}
