import { ageColumn, nameColumn } from "../../columns.ts";
import { validateImmutable, validateTemplateMeta } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ResourceClaimTemplate } from "#api/types/resource.v1.ts";
import { setResourceClaimSpecDefaults, validateResourceClaimSpec } from "./requests.ts";

export const resourceClaimTemplates = defineResource<ResourceClaimTemplate>({
  group: "resource.k8s.io",
  version: "v1",
  kind: "ResourceClaimTemplate",
  plural: "resourceclaimtemplates",
  namespaced: true,
  returnsDeleted: true,
  roles: { read: "view", write: "edit" },
  defaults: ({ spec }) => setResourceClaimSpecDefaults(spec?.spec),
  validateCreate: ({ spec }) => [
    ...validateTemplateMeta(spec?.metadata, "spec.metadata"),
    ...validateResourceClaimSpec(spec?.spec ?? {}, "spec.spec"),
  ],
  validateUpdate: (next, old) => validateImmutable(next.spec, old.spec, "spec"),
  columns: [nameColumn, ageColumn],
});
