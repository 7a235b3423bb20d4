import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { checkQualifiedName } from "#api/meta/names.ts";
import { forbiddenField, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { Lease } from "#api/types/coordination.v1.ts";

export const leases = defineResource<Lease>({
  group: "coordination.k8s.io",
  version: "v1",
  kind: "Lease",
  plural: "leases",
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "edit", write: "edit" },
  allowsUnconditionalUpdate: false,
  validate,
  columns: [
    nameColumn,
    textColumn("Holder", "Identity of the holder", (lease) => lease.spec?.holderIdentity ?? ""),
    ageColumn,
  ],
});

function validate({ spec }: Draft<Lease>): FieldError[] {
  if (!spec) return [];
  const errors: FieldError[] = [];
  if (spec.leaseDurationSeconds !== undefined && spec.leaseDurationSeconds <= 0) {
    errors.push(invalidValue("spec.leaseDurationSeconds", spec.leaseDurationSeconds, "must be greater than 0"));
  }
  if (spec.leaseTransitions !== undefined && spec.leaseTransitions < 0) {
    const detail = "must be greater than or equal to 0";
    errors.push(invalidValue("spec.leaseTransitions", spec.leaseTransitions, detail));
  }
  if (spec.strategy !== undefined) {
    for (const message of checkStrategy(spec.strategy)) {
      errors.push(invalidValue("spec.strategy", spec.strategy, message));
    }
  } else if (spec.preferredHolder) {
    const detail = "may only be specified when `strategy` is defined";
    errors.push(forbiddenField("spec.preferredHolder", detail));
  }
  return errors;
}

/** Accepts `OldestEmulationVersion`, or a custom name with a domain. */
function checkStrategy(strategy: string): string[] {
  if (strategy === "OldestEmulationVersion") return [];
  return strategy.includes("/")
    ? checkQualifiedName(strategy)
    : ['should be qualified name with domain or "OldestEmulationVersion"'];
}
