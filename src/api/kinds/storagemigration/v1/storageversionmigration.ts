/** A request to rewrite all objects of a resource in its current storage version (KEP-4192). */
import { toInvalidFieldErrors, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { isConditionTrue } from "#api/meta/conditions.ts";
import { checkDns1035Label } from "#api/meta/names.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, invalidValue, required } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type { StorageVersionMigration } from "#api/types/storagemigration.v1.ts";
import { nameColumn, textColumn } from "../../columns.ts";
import { defineResource, statusOnlyStrategy, statusSubresource } from "../../resource-definition.ts";

type Migration = Draft<StorageVersionMigration>;

export const storageVersionMigrations = defineResource<StorageVersionMigration>({
  group: "storagemigration.k8s.io",
  version: "v1",
  kind: "StorageVersionMigration",
  plural: "storageversionmigrations",
  namespaced: false,
  subresources: [statusSubresource("StorageVersionMigration")],
  allowsUnconditionalUpdate: false,
  ...statusOnlyStrategy,
  validate,
  validateUpdate: (next, old) => validateImmutable(next.spec, old.spec, "spec"),
  validateStatusUpdate,
  columns: [
    nameColumn,
    textColumn("Resource", "Resource to migrate", ({ spec }) =>
      [spec?.resource?.resource, spec?.resource?.group].filter(Boolean).join("."),
    ),
    textColumn(
      "Status",
      "State of the migration",
      (migration) => ["Failed", "Succeeded", "Running"].find((type) => is(migration, type)) ?? "Unknown",
    ),
  ],
});

const is = ({ status }: Migration, type: string): boolean => isConditionTrue(status?.conditions, type);

function validate({ spec }: Migration): FieldError[] {
  const { group, resource } = spec?.resource ?? {};
  const path = "spec.resource.resource";
  return [
    ...(resource
      ? toInvalidFieldErrors(path, resource, checkDns1035Label(resource))
      : [required(path, "resource is required to be set")]),
    ...(group ? validateDns1123Subdomain(group, "spec.resource.group") : []),
  ];
}

function validateStatusUpdate(next: Migration, old: Migration): FieldError[] {
  const { conditions, resourceVersion = "" } = next.status ?? {};
  const errors = validateConditions(conditions, "status.conditions");
  const versionPath = "status.resourceVersion";
  if (!/^([1-9]\d*)?$/.test(resourceVersion))
    errors.push(invalidValue(versionPath, resourceVersion, "must be a resource version"));
  if (old.status?.resourceVersion)
    errors.push(...validateImmutable(resourceVersion, old.status.resourceVersion, versionPath));
  const refuse = (detail: string) => errors.push(invalidValue("status.conditions", conditions ?? [], detail));
  if (is(next, "Succeeded") && is(next, "Failed"))
    refuse("Both success and failed conditions cannot be true at the same time");
  if (is(old, "Succeeded") && !is(next, "Succeeded"))
    refuse("Success condition cannot be set to false once it is true");
  if (is(old, "Failed") && !is(next, "Failed")) refuse("Failed condition cannot be set to false once it is true");
  return errors;
}
