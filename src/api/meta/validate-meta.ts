/** Validation of ObjectMeta, which is the same for all kinds. */
import type { Int64 } from "#lib/base/index.ts";
import type { ManagedFieldsEntry, ObjectMeta, OwnerReference } from "../types/meta.v1.ts";
import { semanticallyEqual } from "./equality.ts";
import { validateLabels } from "./labels.ts";
import { byteLength, checkDns1123Label, checkDns1123Subdomain, checkQualifiedName, maskTrailingDash } from "./names.ts";
import { forbiddenField, invalidValue, required, tooLong } from "./status.ts";
import type { FieldError } from "./status.ts";

const annotationsSizeMax = 256 * 1024;
const immutableMessage = "field is immutable";

/** Finalizers that need no domain prefix. */
const standardFinalizers = ["kubernetes", "orphan", "foregroundDeletion"];
/** In these groups, no finalizer needs a prefix. The cleanup finalizer of CRDs has none. */
const groupsWithPlainFinalizers = ["admissionregistration.k8s.io", "apiextensions.k8s.io", "coordination.k8s.io"];
const finalizerOrphan = "orphan";
const finalizerForeground = "foregroundDeletion";

export interface ObjectMetaRules {
  readonly namespaced: boolean;
  /** See ResourceDefinition.validateName. */
  readonly validateName?: (name: string) => string[];
  readonly group?: string;
  /** Set for custom resources, whose finalizers need no domain prefix. */
  readonly custom?: object;
}

/** Validates the metadata of a new object. The name and namespace must already be set. */
export function validateObjectMeta(meta: ObjectMeta, rules: ObjectMetaRules, path = "metadata"): FieldError[] {
  const checkName = rules.validateName ?? checkDns1123Subdomain;
  const errors: FieldError[] = [];
  if (meta.generateName) {
    for (const message of checkName(maskTrailingDash(meta.generateName))) {
      errors.push(invalidValue(`${path}.generateName`, meta.generateName, message));
    }
  }
  if (!meta.name) {
    errors.push(required(`${path}.name`, "name or generateName is required"));
  } else {
    for (const message of checkName(meta.name)) errors.push(invalidValue(`${path}.name`, meta.name, message));
  }
  errors.push(...validateNamespace(meta, rules, path));
  errors.push(...validateNonnegative(meta.generation ?? 0, `${path}.generation`));
  errors.push(...validateMutableMeta(meta, rules, path));
  errors.push(...validateFinalizers(meta.finalizers, `${path}.finalizers`));
  return errors;
}

/** Validates the metadata changes in an update. `next` must have a resourceVersion. */
export function validateObjectMetaUpdate(
  next: ObjectMeta,
  old: ObjectMeta,
  rules: Pick<ObjectMetaRules, "custom" | "group"> = {},
): FieldError[] {
  const path = "metadata";
  const errors: FieldError[] = [];
  if (old.deletionTimestamp) errors.push(...validateNoNewFinalizers(next, old, path));
  if (!next.resourceVersion) {
    errors.push(invalidValue(`${path}.resourceVersion`, "", "must be specified for an update"));
  }
  if ((next.generation ?? 0) < (old.generation ?? 0)) {
    errors.push(invalidValue(`${path}.generation`, next.generation ?? 0, "must not be decremented"));
  }
  for (const field of immutableFields) {
    if (next[field] !== old[field]) errors.push(...validateImmutable(next[field], old[field], `${path}.${field}`));
  }
  errors.push(...validateMutableMeta(next, rules, path, old));
  return errors;
}

const immutableFields = [
  "name",
  "namespace",
  "uid",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
] as const;

function validateNamespace(meta: ObjectMeta, rules: ObjectMetaRules, path: string): FieldError[] {
  const field = `${path}.namespace`;
  if (!rules.namespaced) return meta.namespace ? [forbiddenField(field, "not allowed on this type")] : [];
  if (!meta.namespace) return [required(field)];
  return checkDns1123Label(meta.namespace).map((message) => invalidValue(field, meta.namespace, message));
}

/** Skips values that are identical to those in `old`, which were validated before. */
function validateMutableMeta(
  meta: ObjectMeta,
  rules: Pick<ObjectMetaRules, "custom" | "group">,
  path: string,
  old: Partial<ObjectMeta> = {},
): FieldError[] {
  const { labels, annotations, ownerReferences, finalizers, managedFields } = meta;
  const errors: FieldError[] = [];
  if (labels !== old.labels) errors.push(...validateLabels(labels, `${path}.labels`));
  if (annotations !== old.annotations) errors.push(...validateAnnotations(annotations, `${path}.annotations`));
  if (ownerReferences !== old.ownerReferences) {
    errors.push(...validateOwnerReferences(ownerReferences, `${path}.ownerReferences`));
  }
  const needsNoPrefix = rules.custom || groupsWithPlainFinalizers.includes(rules.group ?? "");
  const validateFinalizer = needsNoPrefix ? validateQualifiedFinalizer : validateFinalizerName;
  for (const [index, each] of (finalizers !== old.finalizers ? (finalizers ?? []) : []).entries()) {
    errors.push(...validateFinalizer(each, `${path}.finalizers[${index}]`));
  }
  if (managedFields !== old.managedFields)
    errors.push(...validateManagedFields(managedFields, `${path}.managedFields`));
  return errors;
}

export function validateAnnotations(annotations: Record<string, string> | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let size = 0;
  for (const [key, value] of Object.entries(annotations ?? {})) {
    // Upper case is allowed: `Example.com/Key`.
    for (const message of checkQualifiedName(key.toLowerCase())) errors.push(invalidValue(path, key, message));
    size += byteLength(key) + byteLength(value);
  }
  if (size > annotationsSizeMax) errors.push(tooLong(path, annotationsSizeMax));
  return errors;
}

function validateOwnerReferences(references: readonly OwnerReference[] | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let controller = "";
  for (const reference of references ?? []) {
    errors.push(...validateOwnerReference(reference, path));
    if (reference.controller !== true) continue;
    const name = `${reference.kind}/${reference.name}`;
    if (controller !== "") {
      const detail = `Only one reference can have Controller set to true. Found "true" in references for ${controller} and ${name}`;
      errors.push(invalidValue(path, references, detail));
    } else {
      controller = name;
    }
  }
  return errors;
}

function validateOwnerReference(reference: OwnerReference, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (!reference.apiVersion || reference.apiVersion.endsWith("/")) {
    errors.push(invalidValue(`${path}.apiVersion`, reference.apiVersion ?? "", "version must not be empty"));
  }
  for (const field of ["kind", "name", "uid"] as const) {
    if (!reference[field]) errors.push(invalidValue(`${path}.${field}`, reference[field] ?? "", "must not be empty"));
  }
  if (reference.apiVersion === "v1" && reference.kind === "Event") {
    errors.push(invalidValue(path, reference, "/v1, Kind=Event is disallowed from being an owner"));
  }
  return errors;
}

function validateFinalizers(finalizers: readonly string[] | undefined, path: string): FieldError[] {
  const list = finalizers ?? [];
  const errors = list.flatMap((each) => validateQualifiedFinalizer(each, path));
  if (list.includes(finalizerOrphan) && list.includes(finalizerForeground)) {
    const detail = `finalizer ${finalizerOrphan} and ${finalizerForeground} cannot be both set`;
    errors.push(invalidValue(path, list, detail));
  }
  return errors;
}

const validateQualifiedFinalizer = (name: string, path: string): FieldError[] =>
  checkQualifiedName(name).map((message) => invalidValue(path, name, message));

/**
 * Finalizers other than the standard ones need a domain prefix. This also applies to a Namespace's `spec.finalizers`.
 */
export function validateFinalizerName(name: string, path: string): FieldError[] {
  const errors = validateQualifiedFinalizer(name, path);
  if (!name.includes("/") && !standardFinalizers.includes(name)) {
    const detail = "name is neither a standard finalizer name nor is it fully qualified";
    errors.push(invalidValue(path, name, detail));
  }
  return errors;
}

function validateNoNewFinalizers(next: ObjectMeta, old: ObjectMeta, path: string): FieldError[] {
  const present = new Set(old.finalizers);
  const extra = (next.finalizers ?? []).filter((each) => !present.has(each)).sort();
  if (extra.length === 0) return [];
  const shown = `[]string{${extra.map((each) => JSON.stringify(each)).join(", ")}}`;
  const detail = `no new finalizers can be added if the object is being deleted, found new finalizers ${shown}`;
  return [forbiddenField(`${path}.finalizers`, detail)];
}

function validateManagedFields(entries: readonly ManagedFieldsEntry[] | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [index, entry] of (entries ?? []).entries()) {
    const field = `${path}[${index}]`;
    if (entry.operation !== "Apply" && entry.operation !== "Update") {
      errors.push(invalidValue(`${field}.operation`, entry.operation ?? "", "must be `Apply` or `Update`"));
    }
    if (entry.fieldsType && entry.fieldsType !== "FieldsV1") {
      errors.push(invalidValue(`${field}.fieldsType`, entry.fieldsType, "must be `FieldsV1`"));
    }
    errors.push(...validateFieldManager(entry.manager ?? "", `${field}.manager`));
    if (byteLength(entry.subresource ?? "") > 256) errors.push(tooLong(`${field}.subresource`, 256));
  }
  return errors;
}

/** Also validates the `fieldManager` query parameter. */
export function validateFieldManager(manager: string, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (byteLength(manager) > 128) errors.push(tooLong(path, 128));
  for (const match of manager.matchAll(/[\p{C}\p{Zl}\p{Zp}]|(?! )\p{Zs}/gu)) {
    const code = (match[0].codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
    const detail = `invalid character U+${code} (at position ${byteLength(manager.slice(0, match.index))})`;
    errors.push(invalidValue(path, manager, detail));
  }
  return errors;
}

/** Validates the metadata of a claim template. The controller that creates the claim sets all other fields. */
export function validateTemplateMeta(meta: ObjectMeta | undefined, path: string): FieldError[] {
  const { labels, annotations, ...others } = meta ?? {};
  return [
    ...validateLabels(labels, `${path}.labels`),
    ...validateAnnotations(annotations, `${path}.annotations`),
    ...Object.keys(others).map((field) => forbiddenField(`${path}.${field}`, "cannot be set")),
  ];
}

export function validateNonnegative(value: Int64, path: string): FieldError[] {
  return value < 0 ? [invalidValue(path, value, "must be greater than or equal to 0")] : [];
}

export function validateImmutable(next: unknown, old: unknown, path: string): FieldError[] {
  const field = path.slice(path.lastIndexOf(".") + 1);
  return semanticallyEqual(next, old, field) ? [] : [invalidValue(path, next ?? null, immutableMessage)];
}
