/** Validation of the keywords and rules of a schema. Field paths and messages are the same as upstream's. */
import { getKey, duplicateChecker } from "#lib/base/index.ts";
import { type FieldError, forbiddenField, invalidValue, notSupported, required } from "#api/index.ts";
import type { ValidationRule } from "#api/types/apiextensions.v1.ts";
import { celTypeOf } from "../cel-type.ts";
import { findField } from "../field-path.ts";
import { compileRules } from "../object/validate-rules.ts";
import { isEmbeddedResource, itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";

interface Context {
  readonly isRoot: boolean;
  /** Whether the schema is inside an object's kind, apiVersion or metadata. */
  readonly isInMeta: boolean;
  /** Why defaults are forbidden here, if they are. */
  readonly noDefaults: string | undefined;
  /** Path of the outermost enclosing list whose elements cannot be correlated across an update. */
  readonly uncorrelated: string | undefined;
  /** The CEL type name. Undefined inside allOf, anyOf, oneOf and not, where rules are not compiled. */
  readonly name: string | undefined;
}

export function validateSchemaRules(schema: Schema, path: string): FieldError[] {
  const root = { isRoot: true, isInMeta: false, noDefaults: undefined, uncorrelated: undefined, name: "self" };
  return validate(schema, path, root);
}

const metaFields: ReadonlySet<string> = new Set(["metadata", "kind", "apiVersion"]);

function validate(schema: Schema, path: string, at: Context): FieldError[] {
  const below = { ...at, isRoot: false };
  const aside = { ...below, name: undefined };
  const step = (part: string): string | undefined => (at.name === undefined ? undefined : `${at.name}.${part}`);
  const errors = [...validateKeywords(schema, path, at), ...validateLists(schema, path)];
  const values = mapValueSchemaOf(schema);
  if (values) {
    const noDefaults = at.isInMeta ? "inside additionalProperties applying to object metadata" : at.noDefaults;
    errors.push(...validate(values, `${path}.additionalProperties`, { ...below, noDefaults, name: step("@values") }));
  }
  for (const [name, each] of Object.entries(schema.properties ?? {})) {
    const isMeta = (at.isRoot || isEmbeddedResource(schema)) && metaFields.has(name);
    const noDefaults = isMeta && at.isRoot ? `in top-level ${name}` : at.noDefaults;
    const inside = { ...below, isInMeta: at.isInMeta || isMeta, noDefaults, name: step(name) };
    errors.push(...validate(each, `${path}.properties[${name}]`, inside));
  }
  if (schema.not) errors.push(...validate(schema.not, `${path}.not`, aside));
  for (const junctor of ["allOf", "anyOf", "oneOf"] as const) {
    for (const [index, each] of (schema[junctor] ?? []).entries()) {
      errors.push(...validate(each, `${path}.${junctor}[${index}]`, aside));
    }
  }
  const items = itemSchemaOf(schema);
  if (items) {
    const isMap = schema["x-kubernetes-list-type"] === "map";
    const uncorrelated = at.uncorrelated ?? (isMap ? undefined : path);
    errors.push(...validate(items, `${path}.items`, { ...below, uncorrelated, name: step("@items") }));
  }
  const rules = schema["x-kubernetes-validations"] ?? [];
  for (const [index, rule] of rules.entries()) {
    errors.push(...validateRule(rule, schema, `${path}.x-kubernetes-validations[${index}]`));
  }
  // Rules need the schema's types, so they can be compiled only if the schema is valid.
  return errors.length === 0 && rules.length > 0 ? compileErrors(schema, path, at) : errors;
}

const types = ["array", "boolean", "integer", "number", "object", "string"];

function validateKeywords(schema: Schema, path: string, at: Context): FieldError[] {
  const errors: FieldError[] = [];
  const forbid = (keyword: string, detail: string) => errors.push(forbiddenField(`${path}.${keyword}`, detail));
  if (schema.type === "null") forbid("type", "type cannot be set to null, use nullable as an alternative");
  if (schema.type && !types.includes(schema.type)) errors.push(notSupported(`${path}.type`, schema.type, types));
  if (schema.default !== undefined && at.noDefaults !== undefined)
    forbid("default", `must not be set ${at.noDefaults}`);
  for (const keyword of [
    "id",
    "additionalItems",
    "patternProperties",
    "definitions",
    "dependencies",
    "$ref",
  ] as const) {
    if (schema[keyword] !== undefined) forbid(keyword, `${keyword} is not supported`);
  }
  if (Array.isArray(schema.items)) forbid("items", "items must be a schema object and not an array");
  if (at.isInMeta && isEmbeddedResource(schema)) {
    forbid("x-kubernetes-embedded-resource", "must not be used inside of resource meta");
  }
  if (schema.uniqueItems) {
    forbid("uniqueItems", "uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
  }
  const { additionalProperties, properties = {} } = schema;
  if (additionalProperties !== undefined && additionalProperties !== true && Object.keys(properties).length > 0) {
    forbid("additionalProperties", "additionalProperties and properties are mutual exclusive");
  }
  if (schema["x-kubernetes-preserve-unknown-fields"] === false) {
    errors.push(invalidValue(`${path}.x-kubernetes-preserve-unknown-fields`, false, "must be true or undefined"));
  }
  errors.push(
    ...validateContainer(schema, path, { keyword: "x-kubernetes-map-type", type: "object", values: mapTypes }),
  );
  errors.push(
    ...validateContainer(schema, path, { keyword: "x-kubernetes-list-type", type: "array", values: listTypes }),
  );
  return errors;
}

const mapTypes = ["atomic", "granular"];
const listTypes = ["atomic", "set", "map"];

function validateContainer(
  schema: Schema,
  path: string,
  of: {
    readonly keyword: "x-kubernetes-map-type" | "x-kubernetes-list-type";
    readonly type: string;
    readonly values: readonly string[];
  },
): FieldError[] {
  const value = schema[of.keyword];
  if (value === undefined) return [];
  const errors: FieldError[] = [];
  const detail = `must be ${of.type} if ${of.keyword} is specified`;
  if (!schema.type) errors.push(required(`${path}.type`, detail));
  else if (schema.type !== of.type) errors.push(invalidValue(`${path}.type`, schema.type, detail));
  if (!of.values.includes(value)) errors.push(notSupported(`${path}.${of.keyword}`, value, of.values));
  return errors;
}

function validateLists(schema: Schema, path: string): FieldError[] {
  const listType = schema["x-kubernetes-list-type"];
  const keys = schema["x-kubernetes-list-map-keys"] ?? [];
  const items = itemSchemaOf(schema);
  const errors: FieldError[] = [];
  if (keys.length > 0 && listType !== "map") {
    const detail = "must be map if x-kubernetes-list-map-keys is non-empty";
    const field = `${path}.x-kubernetes-list-type`;
    errors.push(listType === undefined ? required(field, detail) : invalidValue(field, listType, detail));
  }
  if (listType !== "map" && listType !== "set") return errors;
  if (items?.nullable) {
    const detail = `cannot be nullable when x-kubernetes-list-type is ${listType}`;
    errors.push(forbiddenField(`${path}.items.nullable`, detail));
  }
  return [...errors, ...(listType === "map" ? validateMapKeys(items, keys, path) : validateSetItems(items, path))];
}

function validateSetItems(items: Schema | undefined, path: string): FieldError[] {
  const detail = "must be atomic as item of a list with x-kubernetes-list-type=set";
  const [keyword, isAtomicByDefault] =
    items?.type === "array" ? (["x-kubernetes-list-type", true] as const) : (["x-kubernetes-map-type", false] as const);
  if (items?.type !== "array" && items?.type !== "object") return [];
  const value = items[keyword];
  if (value === "atomic" || (value === undefined && isAtomicByDefault)) return [];
  return [invalidValue(`${path}.items.${keyword}`, value ?? null, detail)];
}

function validateMapKeys(items: Schema | undefined, keys: readonly string[], path: string): FieldError[] {
  const errors: FieldError[] = [];
  const keysPath = `${path}.x-kubernetes-list-map-keys`;
  if (keys.length === 0) errors.push(required(keysPath, "must not be empty if x-kubernetes-list-type is map"));
  if (items === undefined) {
    return [...errors, required(`${path}.items`, "must have a schema if x-kubernetes-list-type is map")];
  }
  if (items.type !== "object") {
    const detail = "must be object if parent array's x-kubernetes-list-type is map";
    return [...errors, invalidValue(`${path}.items.type`, items.type ?? "", detail)];
  }
  const isRepeated = duplicateChecker(keys);
  for (const [index, key] of keys.entries()) {
    const own = getKey(items.properties, key);
    const ownPath = `${path}.items.properties[${key}]`;
    if (isRepeated(index)) errors.push(invalidValue(keysPath, keys, "must not contain duplicate entries"));
    if (own === undefined) {
      errors.push(invalidValue(keysPath, keys, "entries must all be names of item properties"));
      continue;
    }
    if (own.type === "array" || own.type === "object") {
      const detail = "must be a scalar type if parent array's x-kubernetes-list-type is map";
      errors.push(invalidValue(`${ownPath}.type`, items.type, detail));
    }
    if (!items.required?.includes(key) && own.default === undefined) {
      const detail =
        "this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property";
      errors.push(required(`${ownPath}.default`, detail));
    }
    if (own.nullable) {
      const detail = "this property is in x-kubernetes-list-map-keys, so it cannot be nullable";
      errors.push(forbiddenField(`${ownPath}.nullable`, detail));
    }
  }
  return errors;
}

const reasons = ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];
const hasNewline = (text: string): boolean => /[\n\r]/.test(text);

function validateRule(rule: ValidationRule, schema: Schema, path: string): FieldError[] {
  const { message = "", messageExpression = "", fieldPath = "", reason } = rule;
  const text = (rule.rule ?? "").trim();
  const errors: FieldError[] = [];
  if (text === "") errors.push(required(`${path}.rule`, "rule is not specified"));
  else if (message !== "" && message.trim() === "") {
    errors.push(invalidValue(`${path}.message`, message, "message must be non-empty if specified"));
  } else if (hasNewline(message.trim())) {
    errors.push(invalidValue(`${path}.message`, message, "message must not contain line breaks"));
  } else if (hasNewline(text) && message === "") {
    errors.push(required(`${path}.message`, "message must be specified if rule contains line breaks"));
  }
  if (messageExpression !== "" && messageExpression.trim() === "") {
    errors.push(required(`${path}.messageExpression`, "messageExpression must be non-empty if specified"));
  }
  if (reason !== undefined && !reasons.includes(reason)) errors.push(notSupported(`${path}.reason`, reason, reasons));
  if (fieldPath === "") return errors;
  const wrongPath = (detail: string) => errors.push(invalidValue(`${path}.fieldPath`, fieldPath, detail));
  if (fieldPath.trim() === "") wrongPath("fieldPath must be non-empty if specified");
  if (hasNewline(fieldPath)) wrongPath("fieldPath must not contain line breaks");
  if (typeof findField(fieldPath, schema) === "string") wrongPath("fieldPath must be a valid path");
  return errors;
}

function compileErrors(schema: Schema, path: string, at: Context): FieldError[] {
  const type = at.name === undefined ? undefined : celTypeOf(schema, at.name, at.isRoot || isEmbeddedResource(schema));
  if (type === undefined) return [];
  return compileRules(schema, type).flatMap(({ source, problem, messageProblem, usesOldSelf }, index) => {
    const field = `${path}.x-kubernetes-validations[${index}]`;
    const errors = problem === undefined ? [] : [invalidValue(`${field}.rule`, source, problem)];
    if (messageProblem !== undefined) errors.push(invalidValue(`${field}.messageExpression`, source, messageProblem));
    if (usesOldSelf && at.uncorrelated !== undefined) {
      const detail = `oldSelf cannot be used on the uncorrelatable portion of the schema within ${at.uncorrelated}`;
      errors.push(invalidValue(`${field}.rule`, source.rule, detail));
    }
    if (!usesOldSelf && source.optionalOldSelf !== undefined && problem === undefined) {
      const detail = "may not be set if oldSelf is not used in rule";
      errors.push(invalidValue(`${field}.optionalOldSelf`, source.optionalOldSelf, detail));
    }
    return errors;
  });
}
