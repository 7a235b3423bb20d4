/**
 * Defaulting and validation for PersistentVolumeClaim specs, which also occur in StatefulSets and ephemeral volumes.
 */
import {
  toInvalidFieldErrors,
  validateDns1123Label,
  validateDns1123Subdomain,
  validateRequired,
} from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { checkDns1123Subdomain } from "#api/meta/names.ts";
import { tryParseQuantity } from "#api/meta/quantity.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { PersistentVolumeClaimSpec, TypedObjectReference } from "#api/types/core.v1.ts";
import { normalizeResourceList, validateResourceQuantity } from "./pod/resources.ts";

const accessModes = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
const volumeModes = ["Block", "Filesystem"];

export function setPvcSpecDefaults(spec: PersistentVolumeClaimSpec): void {
  spec.volumeMode ??= "Filesystem";
  normalizeResourceList(spec.resources?.requests);
  normalizeResourceList(spec.resources?.limits);
}

export function validatePvcSpec(spec: PersistentVolumeClaimSpec, path: string): FieldError[] {
  return [
    ...validateAccessModes(spec.accessModes, `${path}.accessModes`, "at least 1 access mode is required"),
    ...validateLabelSelector(spec.selector, `${path}.selector`, { checkValues: true }),
    ...validateStorage(spec.resources?.requests?.["storage"], `${path}.resources[storage]`),
    ...validateClassName(spec.storageClassName, `${path}.storageClassName`),
    ...validateVolumeMode(spec.volumeMode, `${path}.volumeMode`),
    ...validateDataSource(spec.dataSource, `${path}.dataSource`),
    ...validateDataSource(spec.dataSourceRef, `${path}.dataSourceRef`),
    ...validateSourcesAgree(spec, path),
    ...validateClassName(spec.volumeAttributesClassName, `${path}.volumeAttributesClassName`),
  ];
}

/** Shared by PersistentVolumeClaims and PersistentVolumes. */
export function validateAccessModes(modes: readonly string[] | undefined, path: string, missing = ""): FieldError[] {
  if (!modes?.length) return [required(path, missing)];
  const errors = modes
    .filter((mode) => !accessModes.includes(mode))
    .map((mode) => notSupported(path, mode, accessModes));
  if (modes.includes("ReadWriteOncePod") && modes.some((mode) => mode !== "ReadWriteOncePod")) {
    errors.push(forbiddenField(path, "may not use ReadWriteOncePod with other access modes"));
  }
  return errors;
}

export function validateVolumeMode(mode: string | undefined, path: string): FieldError[] {
  return mode === undefined || volumeModes.includes(mode) ? [] : [notSupported(path, mode, volumeModes)];
}

/** An empty name is valid. It means no class. */
export function validateClassName(name: string | undefined, path: string): FieldError[] {
  return name ? toInvalidFieldErrors(path, name, checkDns1123Subdomain(name)) : [];
}

export function validatePositiveQuantity(text: string, path: string): FieldError[] {
  const quantity = tryParseQuantity(text);
  return quantity && quantity.nanos <= 0n ? [invalidValue(path, text, "must be greater than zero")] : [];
}

function validateStorage(storage: string | undefined, path: string): FieldError[] {
  if (storage === undefined) return [required(path)];
  const errors = validateResourceQuantity("storage", storage, path);
  return errors.length > 0 ? errors : validatePositiveQuantity(storage, path);
}

function validateDataSource(source: Partial<TypedObjectReference> | undefined, path: string): FieldError[] {
  if (!source) return [];
  const { apiGroup = "", kind = "", name, namespace } = source;
  const errors = [...validateRequired(name, `${path}.name`), ...validateRequired(kind, `${path}.kind`)];
  if (apiGroup !== "") errors.push(...validateDns1123Subdomain(apiGroup, `${path}.apiGroup`));
  else if (kind !== "PersistentVolumeClaim") {
    errors.push(invalidValue(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"));
  }
  if (namespace) errors.push(...validateDns1123Label(namespace, `${path}.namespace`));
  return errors;
}

/** `dataSourceRef` replaces `dataSource`. If both are set, they must be equal. */
function validateSourcesAgree({ dataSource, dataSourceRef }: PersistentVolumeClaimSpec, path: string): FieldError[] {
  if (!dataSource || !dataSourceRef) return [];
  if (dataSourceRef.namespace) {
    const detail = "may not be specified when dataSourceRef.namespace is specified";
    return [invalidValue(path, `${path}.dataSource`, detail)];
  }
  return semanticallyEqual(dataSource, dataSourceRef)
    ? []
    : [invalidValue(path, `${path}.dataSource`, "must match dataSourceRef")];
}

const shortModes = { ReadWriteOnce: "RWO", ReadOnlyMany: "ROX", ReadWriteMany: "RWX", ReadWriteOncePod: "RWOP" };

/** Returns the short names for tables, in a fixed order: `RWO,ROX`. */
export function formatAccessModes(modes: readonly string[] | undefined): string {
  return Object.entries(shortModes)
    .filter(([mode]) => modes?.includes(mode))
    .map(([, short]) => short)
    .join(",");
}

const classAnnotation = "volume.beta.kubernetes.io/storage-class";

/** Returns the StorageClass name. Very old objects store it in an annotation. */
export function storageClassNameOf(object: {
  readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
  readonly spec?: { readonly storageClassName?: string };
}): string {
  return object.metadata.annotations?.[classAnnotation] ?? object.spec?.storageClassName ?? "";
}
