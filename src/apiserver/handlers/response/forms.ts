/** Response documents for objects and lists: the objects themselves, a table, or metadata only. */
import { groupVersion, type KubeObject, listKindOf, type ResourceDefinition } from "#api/index.ts";
import type { ListMeta } from "#api/types/meta.v1.ts";
import type { ObjectForm } from "./negotiate.ts";
import { type IncludeObject, partialMetadata, tableOf } from "./table.ts";

export interface DocumentForm {
  readonly definition: ResourceDefinition;
  readonly form: ObjectForm;
  readonly isList: boolean;
  readonly includeObject: IncludeObject;
  /** Ages in tables are relative to this time. */
  readonly nowMs: number;
}

export function toResponseForm(objects: readonly KubeObject[], metadata: ListMeta, options: DocumentForm): object {
  const { definition, form, isList } = options;
  switch (form) {
    case "table":
      return tableOf(objects, metadata, { ...options, columns: true });
    case "metadata":
      if (!isList) return partialMetadata(objects[0]!);
      return {
        kind: "PartialObjectMetadataList",
        apiVersion: "meta.k8s.io/v1",
        metadata,
        items: objects.map(partialMetadata),
      };
    case "object":
      if (!isList) return objects[0]!;
      return { kind: listKindOf(definition), apiVersion: groupVersion(definition), metadata, items: objects };
  }
}
