/** Validation of a whole object: the rules for metadata, and those of the kind. */
import type { KubeObject } from "../meta/object.ts";
import { fieldErrorBody } from "../meta/status.ts";
import type { FieldError } from "../meta/status.ts";
import { validateObjectMeta, validateObjectMetaUpdate } from "../meta/validate-meta.ts";
import type { ResourceDefinition } from "./resource-definition.ts";

/** The name must be generated and the namespace set already. */
export function validateForCreate(resource: ResourceDefinition, object: KubeObject): FieldError[] {
  return unique([
    ...validateObjectMeta(object.metadata, resource),
    ...(resource.validate?.(object) ?? []),
    ...(resource.validateCreate?.(object) ?? []),
  ]);
}

export function validateForUpdate(resource: ResourceDefinition, next: KubeObject, old: KubeObject): FieldError[] {
  return unique([
    ...validateObjectMetaUpdate(next.metadata, old.metadata, resource),
    ...(resource.validateUpdate?.(next, old) ?? []),
    ...(resource.validate?.(next) ?? []),
  ]);
}

export function validateForStatusUpdate(resource: ResourceDefinition, next: KubeObject, old: KubeObject): FieldError[] {
  return unique([
    ...validateObjectMetaUpdate(next.metadata, old.metadata, resource),
    ...(resource.validateStatusUpdate?.(next, old) ?? []),
  ]);
}

/** Returns the fields for selectors, in addition to metadata.name and metadata.namespace. */
export function selectableFieldNames(resource: ResourceDefinition): ReadonlySet<string> {
  return new Set(Object.keys(resource.selectableFields?.({ metadata: {} }) ?? {}));
}

/** Some rules print the whole list for each wrong element, so a small object could have gigabytes of errors. */
const errorTextLengthMax = 256 * 1024;

/** Two rules may report the same error. Only the first one is kept. After a very long text, the rest is only counted. */
function unique(errors: readonly FieldError[]): FieldError[] {
  const seen = new Set<string>();
  const kept: FieldError[] = [];
  let length = 0;
  for (const [index, each] of errors.entries()) {
    if (length > errorTextLengthMax) return [...kept, leftOut(each.field, errors.length - index)];
    const key = `${each.field}: ${fieldErrorBody(each)}`;
    length += key.length;
    if (seen.has(key)) continue;
    seen.add(key);
    kept.push(each);
  }
  return kept;
}

const leftOut = (field: string, count: number): FieldError => ({
  type: "FieldValueTooMany",
  field,
  detail: `${count} more errors are not listed`,
});
