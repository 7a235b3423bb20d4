/**
 * kubun bundles CRDs for some third-party kinds. Each is a placeholder until a user installs the project's own CRD
 * (docs/internals/api-server.md#placeholder-crds).
 */
import { equalJson, getKey, type JsonObject } from "#lib/base/index.ts";
import type { Draft, KubeObject } from "#api/meta/object.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { ManagedFieldsEntry } from "#api/types/meta.v1.ts";

/** Holds the placeholder's version. kubun replaces a placeholder if it bundles a newer one. */
export const placeholderAnnotation = "kubun.dev/placeholder";

export const placeholderVersion = ({ metadata }: Partial<KubeObject>): string | undefined =>
  metadata?.annotations?.[placeholderAnnotation];

export const isPlaceholderCrd = (definition: Partial<KubeObject>): boolean =>
  placeholderVersion(definition) !== undefined && definition.metadata?.deletionTimestamp === undefined;

/** Turns `next` into an ordinary CRD if a user changed a placeholder's spec. */
export function unmarkEditedPlaceholder(
  next: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition>,
): void {
  if (!isPlaceholderCrd(old)) return;
  const isNewPlaceholder = isPlaceholderCrd(next) && placeholderVersion(next) !== placeholderVersion(old);
  if (isNewPlaceholder || equalJson(next.spec, old.spec)) return;
  const { metadata, spec, status } = next;
  delete metadata.annotations?.[placeholderAnnotation];
  // Drop kubun's field ownership, so that a later server-side apply does not conflict with it.
  if (metadata.managedFields) metadata.managedFields = metadata.managedFields.filter((each) => !ownsAnnotation(each));
  // An older release of the CRD may lack the stored version. Without a conversion webhook, objects of any version
  // remain readable.
  if (spec?.conversion?.strategy !== "None") return;
  const storedVersions = status?.storedVersions?.filter((stored) => spec.versions?.some(({ name }) => name === stored));
  next.status = { ...status, storedVersions: storedVersions ?? [] };
}

function ownsAnnotation({ fieldsV1 }: ManagedFieldsEntry): boolean {
  const path = ["f:metadata", "f:annotations", `f:${placeholderAnnotation}`];
  return path.reduce((fields, step) => getKey(fields, step) as JsonObject | undefined, fieldsV1) !== undefined;
}

/** Warns if the new CRD does not serve the placeholder's storage version, which kubun's controllers read. */
export function placeholderWarnings(
  next: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition>,
): string[] {
  if (!isPlaceholderCrd(old)) return [];
  const used = old.spec.versions.find(({ storage }) => storage)?.name;
  if (next.spec.versions.some(({ name, served }) => name === used && served)) return [];
  return [`kubun ignores each ${old.spec.names.kind} until a definition that serves the version ${used} is installed`];
}
