/**
 * The cluster brings the definitions of some kinds of other projects along. Each is a placeholder until a user installs
 * the project's own definition (decision 0118).
 */
import { equalJson, getKey, type JsonObject } from "#lib/base/index.ts";
import type { KubeObject } from "#api/meta/object.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { ManagedFieldsEntry } from "#api/types/meta.v1.ts";

/** The value is the version of the placeholder. The cluster replaces a placeholder when it has a higher version. */
export const placeholderAnnotation = "kubun.dev/placeholder";

export const placeholderVersion = ({ metadata }: Partial<KubeObject>): string | undefined =>
  metadata?.annotations?.[placeholderAnnotation];

export const isPlaceholder = (definition: Partial<KubeObject>): boolean =>
  placeholderVersion(definition) !== undefined && definition.metadata?.deletionTimestamp === undefined;

/** Makes `next` an ordinary definition if a user has changed the spec of a placeholder. */
export function endPlaceholder(next: CustomResourceDefinition, old: CustomResourceDefinition): void {
  if (!isPlaceholder(old)) return;
  const isNewPlaceholder = isPlaceholder(next) && placeholderVersion(next) !== placeholderVersion(old);
  if (isNewPlaceholder || equalJson(next.spec, old.spec)) return;
  const { metadata, spec, status } = next;
  delete metadata.annotations?.[placeholderAnnotation];
  // A later server-side apply must not conflict with the cluster.
  if (metadata.managedFields) metadata.managedFields = metadata.managedFields.filter((each) => !ownsAnnotation(each));
  // An older release may lack the stored version. Without a webhook, objects of any version stay readable.
  if (spec?.conversion?.strategy !== "None") return;
  const storedVersions = status?.storedVersions?.filter((stored) => spec.versions?.some(({ name }) => name === stored));
  next.status = { ...status, storedVersions: storedVersions ?? [] };
}

function ownsAnnotation({ fieldsV1 }: ManagedFieldsEntry): boolean {
  const path = ["f:metadata", "f:annotations", `f:${placeholderAnnotation}`];
  return path.reduce((fields, step) => getKey(fields, step) as JsonObject | undefined, fieldsV1) !== undefined;
}

/** The controllers of the cluster read the storage version of a placeholder. */
export function placeholderWarnings(next: CustomResourceDefinition, old: CustomResourceDefinition): string[] {
  if (!isPlaceholder(old)) return [];
  const used = old.spec.versions.find(({ storage }) => storage)?.name;
  if (next.spec.versions.some(({ name, served }) => name === used && served)) return [];
  return [`kubun ignores each ${old.spec.names.kind} until a definition that serves the version ${used} is installed`];
}
