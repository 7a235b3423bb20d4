/**
 * CustomResourceDefinitions. Schema validation needs CEL, so it is in `api/crd`, and the API server adds it to this
 * resource definition.
 */
import type { Draft } from "#api/meta/object.ts";
import { createdAtColumn, nameColumn } from "../../columns.ts";
import { defineResource, keepField, statusSubresource } from "../../resource-definition.ts";
import type { CustomResourceDefinition, CustomResourceDefinitionSpec } from "#api/types/apiextensions.v1.ts";
import { unmarkEditedPlaceholder } from "./placeholder.ts";

export const customResourceDefinitions = defineResource<CustomResourceDefinition>({
  group: "apiextensions.k8s.io",
  version: "v1",
  kind: "CustomResourceDefinition",
  plural: "customresourcedefinitions",
  shortNames: ["crd", "crds"],
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  subresources: [statusSubresource("CustomResourceDefinition")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec?.names?.kind) {
      spec.names.singular ||= spec.names.kind.toLowerCase();
      spec.names.listKind ||= `${spec.names.kind}List`;
    }
    if (spec === undefined) return;
    spec.conversion ??= { strategy: "None" };
    const service = spec.conversion.webhook?.clientConfig?.service;
    if (service) service.port ??= 443;
  },
  prepareForCreate: (definition) => {
    definition.status = {};
    noteStorage(definition);
  },
  prepareForUpdate: (next, old) => {
    keepField(next, old, "status");
    unmarkEditedPlaceholder(next, old);
    noteStorage(next);
  },
  prepareForStatusUpdate: (next, old) => {
    keepField(next, old, "spec");
  },
  columns: [nameColumn, createdAtColumn],
});

/**
 * Adds the storage version to `status.storedVersions`, which lists all versions in which objects may be stored. A
 * client removes a version after it has rewritten the objects.
 */
function noteStorage(definition: Draft<CustomResourceDefinition>): void {
  const { versions = [] }: Partial<CustomResourceDefinitionSpec> = definition.spec ?? {};
  const storage = versions.find((version) => version.storage)?.name;
  const stored = definition.status?.storedVersions ?? [];
  if (storage === undefined || stored.includes(storage)) return;
  definition.status = { ...definition.status, storedVersions: [...stored, storage] };
}
