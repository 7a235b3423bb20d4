/** Validation of custom resources with the schema of their version. */
import {
  checkQualifiedName,
  type FieldError,
  type FieldErrorType,
  invalidValue,
  type KubeObject,
  parseJsonPath,
  type ScalePaths,
} from "#api/index.ts";
import { isNumeric } from "#lib/base/index.ts";
import type { Schema } from "../schema.ts";
import { validateEmbeddedResources } from "./validate-embedded.ts";
import { validateLists } from "./validate-lists.ts";
import { validateCelRules } from "./validate-rules.ts";
import { validateValue } from "./validate-values.ts";

export interface CustomResourceRules {
  readonly schema: Schema;
  readonly scale: ScalePaths | undefined;
}

interface WithStatus extends KubeObject {
  status?: unknown;
}

export function validateCustomResource({ schema, scale }: CustomResourceRules, object: KubeObject): FieldError[] {
  const errors = [
    ...validateValue(schema, object),
    ...validateScale(scale, object),
    ...validateEmbeddedResources(schema, object),
    ...validateLists(schema, object),
  ];
  return withRules(schema, errors, object, undefined);
}

export function validateCustomResourceUpdate(
  { schema, scale }: CustomResourceRules,
  next: KubeObject,
  old: KubeObject,
): FieldError[] {
  const errors = [
    ...validateValue(schema, next, old),
    ...validateScale(scale, next),
    ...validateEmbeddedResources(schema, next),
    ...validateNewRepeats(schema, next, old),
  ];
  return withRules(schema, errors, next, old);
}

export function validateCustomResourceStatus(
  { schema, scale }: CustomResourceRules,
  next: WithStatus,
  old: WithStatus,
): FieldError[] {
  const own = schema.properties?.["status"];
  const wrong = own && next.status !== undefined ? validateValue(own, next.status, old.status) : [];
  const errors = [
    ...wrong.map((error) => ({ ...error, field: error.field === "<nil>" ? "status" : `status.${error.field}` })),
    ...validateScale(scale, next),
    ...validateNewRepeats(schema, next, old),
  ];
  return withRules(schema, errors, next, old);
}

/** Ignores repeated elements if the old object also had some. */
function validateNewRepeats(schema: Schema, next: KubeObject, old: KubeObject): FieldError[] {
  const errors = validateLists(schema, next);
  return errors.length > 0 && validateLists(schema, old).length > 0 ? [] : errors;
}

/** Rules are skipped after these errors, because they would fail for the same reason or take too long. */
const blocking: ReadonlySet<FieldErrorType> = new Set([
  "FieldValueNotSupported",
  "FieldValueRequired",
  "FieldValueTooLong",
  "FieldValueTooMany",
  "FieldValueTypeInvalid",
] as const);

function withRules(schema: Schema, errors: FieldError[], next: KubeObject, old: KubeObject | undefined): FieldError[] {
  const found = errors.some((error) => blocking.has(error.type));
  if (!found) return [...errors, ...validateCelRules(schema, next, old)];
  const why =
    "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation";
  return [...errors, invalidValue("<nil>", "null", why)];
}

const int32Max = 2 ** 31 - 1;

function validateScale(scale: ScalePaths | undefined, object: KubeObject): FieldError[] {
  if (scale === undefined) return [];
  return [scale.specReplicasPath, scale.statusReplicasPath].flatMap((path) => {
    const [replicas] = parseJsonPath(path)?.(object) ?? [];
    if (!isNumeric(replicas)) return [];
    if (replicas < 0) return [invalidValue(path, replicas, "should be a non-negative integer")];
    return replicas > int32Max ? [invalidValue(path, replicas, `should be less than or equal to ${int32Max}`)] : [];
  });
}

const standardFinalizers = ["kubernetes", "orphan", "foregroundDeletion"];

/** Warnings about new finalizers. */
export function finalizerWarningsOf(next: KubeObject, old: KubeObject | undefined): string[] {
  const before = new Set(old?.metadata.finalizers);
  const added = (next.metadata.finalizers ?? []).filter((name) => !before.has(name)).sort();
  return added.flatMap((name) => {
    const messages = checkQualifiedName(name);
    if (!name.includes("/") && !standardFinalizers.includes(name)) {
      messages.push(
        "prefer a domain-qualified finalizer name including a path (/) to avoid accidental conflicts with other finalizer writers",
      );
    }
    return messages.map((message) => `metadata.finalizers: ${JSON.stringify(name)}: ${message}`);
  });
}
