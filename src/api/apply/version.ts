/** The API versions in which managers own fields, and the fields that no manager can own. */
import { groupVersion } from "../meta/object.ts";
import type { ResourceDefinition } from "../kinds/resource-definition.ts";
import { type StructType, resolveStructType } from "../schema/index.ts";
import { fieldElement } from "./path-element.ts";
import { type FieldSet, fieldSetFromPaths } from "./field-set.ts";

/** One API version of a kind, for one subresource. */
export interface ApplyVersion {
  readonly apiVersion: string;
  readonly type: StructType;
  /** Fields that the request cannot change and therefore cannot own: either the status or everything else. */
  readonly reset: FieldSet;
}

export interface ApplyVersions {
  readonly requested: ApplyVersion;
  /** Returns undefined for a version that is no longer served. Its field sets are dropped. */
  find(apiVersion: string): ApplyVersion | undefined;
}

const known = new WeakMap<ResourceDefinition, Map<string, ApplyVersion>>();

/** `subresource` is "" for the object itself. */
export function applyVersionOf(definition: ResourceDefinition, subresource: string): ApplyVersion {
  let bySubresource = known.get(definition);
  if (bySubresource === undefined) known.set(definition, (bySubresource = new Map()));
  let version = bySubresource.get(subresource);
  if (version === undefined) {
    const reset = fieldSetFromPaths(
      ...pathsOf(definition, subresource).map((path) => path.split(".").map(fieldElement)),
    );
    version = { apiVersion: groupVersion(definition), type: resolveStructType(definition.type), reset };
    bySubresource.set(subresource, version);
  }
  return version;
}

/** Returns the fields that the server resets after a write. */
function pathsOf(definition: ResourceDefinition, subresource: string): readonly string[] {
  const { subresources, resetFields, prepareForStatusUpdate, type } = definition;
  if (subresource === "status") {
    // Unless the kind defines `prepareForStatusUpdate`, a status write can change only the status.
    const others = [...resolveStructType(type).fields.keys()].filter((name) => name !== "status");
    return [...(prepareForStatusUpdate ? ["spec"] : others), ...(resetFields?.status ?? [])];
  }
  const own = subresources.find(({ name }) => name === subresource)?.resetFields;
  if (own) return own;
  const hasStatus = subresources.some(({ name }) => name === "status");
  return [...(hasStatus ? ["status"] : []), ...(resetFields?.main ?? [])];
}

/** Identity fields and server-set fields, which no manager owns. */
export const unmanagedFields = fieldSetFromPaths(
  ...["apiVersion", "kind", "metadata"].map((name) => [fieldElement(name)]),
  ...[
    "name",
    "namespace",
    "creationTimestamp",
    "selfLink",
    "uid",
    "clusterName",
    "generation",
    "managedFields",
    "resourceVersion",
  ].map((name) => ["metadata", name].map(fieldElement)),
);
