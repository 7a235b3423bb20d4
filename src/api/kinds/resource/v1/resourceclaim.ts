import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, statusOnlyStrategy, statusSubresource } from "../../resource-definition.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { dropDeallocatedDeviceStatus, validateClaimStatus } from "./claim-status.ts";
import { setResourceClaimSpecDefaults, validateResourceClaimSpec } from "./requests.ts";

export const resourceClaims = defineResource<ResourceClaim>({
  group: "resource.k8s.io",
  version: "v1",
  kind: "ResourceClaim",
  plural: "resourceclaims",
  namespaced: true,
  returnsDeleted: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("ResourceClaim")],
  ...statusOnlyStrategy,
  defaults: ({ spec }) => setResourceClaimSpecDefaults(spec),
  validateCreate: ({ spec }) => validateResourceClaimSpec(spec ?? {}, "spec"),
  validateUpdate: (next, old) => validateImmutable(next.spec, old.spec, "spec"),
  prepareForStatusUpdate: (next, old) => {
    next.spec = old.spec;
    dropDeallocatedDeviceStatus(next, old);
  },
  validateStatusUpdate: validateClaimStatus,
  columns: [
    nameColumn,
    textColumn("State", "A summary of the current state (allocated, pending, reserved, etc.).", stateOf),
    ageColumn,
  ],
});

function stateOf({ metadata, status = {} }: Draft<ResourceClaim>): string {
  const isDeleted = metadata.deletionTimestamp !== undefined;
  const states = isDeleted ? ["deleted"] : [];
  if (status.allocation === undefined) return [...states, ...(isDeleted ? [] : ["pending"])].join(",");
  return [...states, "allocated", ...((status.reservedFor ?? []).length > 0 ? ["reserved"] : [])].join(",");
}
