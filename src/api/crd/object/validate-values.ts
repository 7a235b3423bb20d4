/**
 * Validates values against an OpenAPI schema, with upstream's messages.
 *
 * Errors in values that an update does not change are ignored (ratcheting), so existing objects remain updatable after
 * the schema becomes stricter.
 */
import { equalJson, getKey, isJsonObject, isNumeric } from "#lib/base/index.ts";
import {
  type FieldError,
  invalidValue,
  isInt32,
  isInt64,
  notSupported,
  required,
  tooLong,
  tooMany,
} from "#api/index.ts";
import { matchesFormat } from "./formats.ts";
import { correlateOldItems } from "./validate-lists.ts";
import { matchesPattern } from "./pattern.ts";
import { ValidationBudget } from "./validation-budget.ts";
import { isIntOrString, itemSchemaOf, type Schema } from "../schema.ts";

/** `old` is undefined if there is no old value. */
export function validateValue(
  schema: Schema,
  value: unknown,
  old?: unknown,
  { path = "", budget = new ValidationBudget() }: { readonly path?: string; readonly budget?: ValidationBudget } = {},
): FieldError[] {
  return check(schema, { value, old, path, budget }).errors;
}

interface Position {
  readonly value: unknown;
  readonly old: unknown;
  readonly path: string;
  readonly budget: ValidationBudget;
}

interface ValidationResult {
  readonly errors: FieldError[];
  /**
   * Number of checks that passed. If no alternative is valid, the errors of the one with the most matches are reported.
   */
  matches: number;
}

function check(schema: Schema, position: Position): ValidationResult {
  const result: ValidationResult = { errors: [], matches: 0 };
  const add = (errors: readonly FieldError[]): void => {
    if (errors.length === 0) result.matches++;
    else result.errors.push(...errors);
  };
  const { value, old, path } = position;
  add(checkType(schema, value, path));
  if (value !== null) {
    checkCombinations(schema, position, result);
    if (typeof value === "string") add(checkText(schema, value, position));
    else if (isNumeric(value)) add(checkNumber(schema, value, path));
    else if (Array.isArray(value)) checkList(schema, value, position, result);
  }
  if (schema.enum !== undefined) add(checkEnum(schema.enum, value, path));
  if (isJsonObject(value)) checkObject(schema, value, position, result);
  if (result.errors.length > 0 && old !== undefined && equalJson(value, old)) result.errors.length = 0;
  return result;
}

function checkType(schema: Schema, value: unknown, path: string): FieldError[] {
  const types = isIntOrString(schema) ? ["integer", "string"] : schema.type ? [schema.type] : [];
  if (types.length === 0) return [];
  const found = typeNameOf(value);
  if (found === "null" && schema.nullable) return [];
  const isRight = types.includes(found) || (found === "integer" && types.includes("number"));
  if (!isRight) return [wrongType(path, types.join(","), found)];
  return found === "integer" && types.includes("integer") ? checkBits(schema, value, path) : [];
}

/** A larger integer would make the object, and any list that contains it, unreadable for an operator written in Go. */
function checkBits({ format }: Schema, value: unknown, path: string): FieldError[] {
  if (format === "int32") return isInt32(value) ? [] : [wrong(path, value, "must be of type int32")];
  return isInt64(value) ? [] : [wrong(path, value, "must be of type int64")];
}

const wrongType = (path: string, wanted: string, value: string): FieldError => ({
  type: "FieldValueTypeInvalid",
  field: fieldOf(path),
  value,
  detail: `${path} in body must be of type ${wanted}: ${JSON.stringify(value)}`,
});

function typeNameOf(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  if (typeof value === "bigint") return "integer";
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number";
  return typeof value;
}

const fieldOf = (path: string): string => (path === "" ? "<nil>" : path);

const wrong = (path: string, value: unknown, rule: string): FieldError =>
  invalidValue(fieldOf(path), value, `${path} in body ${rule}`);

/** Returns an error with no field. Upstream reports these for the whole object. */
const overall = (path: string, rule: string): FieldError =>
  invalidValue("<nil>", "", `${JSON.stringify(path)} ${rule}`);

function checkCombinations(schema: Schema, { value, path, budget }: Position, result: ValidationResult): void {
  const results = (schemas: readonly Schema[]) =>
    schemas.map((each) => check(each, { value, old: undefined, path, budget }));
  if (schema.anyOf?.length) {
    const all = results(schema.anyOf);
    if (!all.some(isFine)) {
      result.errors.push(overall(path, "must validate at least one schema (anyOf)"), ...closest(all));
    }
  }
  if (schema.oneOf?.length) {
    const all = results(schema.oneOf);
    const count = all.filter(isFine).length;
    if (count !== 1) {
      const found = count === 0 ? "Found none valid" : `Found ${count} valid alternatives`;
      result.errors.push(overall(path, `must validate one and only one schema (oneOf). ${found}`));
      if (count === 0) result.errors.push(...closest(all));
    }
  }
  if (schema.allOf?.length) {
    const all = results(schema.allOf);
    const count = all.filter(isFine).length;
    result.errors.push(...all.flatMap(({ errors }) => errors));
    if (count < all.length) {
      result.errors.push(
        overall(path, `must validate all the schemas (allOf)${count === 0 ? ". None validated" : ""}`),
      );
    }
  }
  if (schema.not !== undefined && isFine(check(schema.not, { value, old: undefined, path, budget }))) {
    result.errors.push(overall(path, "must not validate the schema (not)"));
  }
}

const isFine = ({ errors }: ValidationResult): boolean => errors.length === 0;

const closest = (all: readonly ValidationResult[]): readonly FieldError[] =>
  all.reduce((best, each) => (each.matches > best.matches ? each : best)).errors;

function checkText(schema: Schema, text: string, { path, budget }: Position): FieldError[] {
  const { minLength, maxLength, pattern, format } = schema;
  const errors: FieldError[] = [];
  if (minLength !== undefined || maxLength !== undefined) {
    const length = [...text].length;
    if (maxLength !== undefined && length > maxLength) errors.push(tooLong(fieldOf(path), Number(maxLength)));
    if (minLength !== undefined && length < minLength) {
      errors.push(wrong(path, text, `should be at least ${minLength} chars long`));
    }
  }
  if (pattern && !matchesPattern(schema, text, budget.patterns))
    errors.push(wrong(path, text, `should match '${pattern}'`));
  if (format && matchesFormat(format, text) === false) errors.push(wrongType(path, format, text));
  return errors;
}

/** Bounds are doubles, as upstream. The value is compared at full precision. */
function checkNumber(schema: Schema, value: number | bigint, path: string): FieldError[] {
  const { minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf } = schema;
  const errors: FieldError[] = [];
  if (multipleOf !== undefined && !isMultiple(value, Number(multipleOf))) {
    errors.push(wrong(path, value, `should be a multiple of ${multipleOf}`));
  }
  if (maximum !== undefined && (exclusiveMaximum ? value >= Number(maximum) : value > Number(maximum))) {
    errors.push(wrong(path, value, `should be less than ${exclusiveMaximum ? "" : "or equal to "}${maximum}`));
  }
  if (minimum !== undefined && (exclusiveMinimum ? value <= Number(minimum) : value < Number(minimum))) {
    errors.push(wrong(path, value, `should be greater than ${exclusiveMinimum ? "" : "or equal to "}${minimum}`));
  }
  return errors;
}

/** Allows for rounding errors: 0.3 is a multiple of 0.1. */
function isMultiple(value: number | bigint, factor: number): boolean {
  if (factor <= 0) return false;
  if (isInt64(value) && Number.isInteger(factor)) return BigInt(value) % BigInt(factor) === 0n;
  const ratio = factor < 1 ? (1 / factor) * Number(value) : Number(value) / factor;
  return Math.abs(ratio - Math.round(ratio)) < 1e-9 * Math.max(1, Math.abs(ratio));
}

function checkEnum(allowed: readonly unknown[], value: unknown, path: string): FieldError[] {
  if (allowed.length === 0 || allowed.some((each) => equalJson(each, value))) return [];
  const texts = allowed.map((each) => (typeof each === "string" ? each : JSON.stringify(each)));
  return [notSupported(fieldOf(path), value, texts)];
}

function checkList(
  schema: Schema,
  list: readonly unknown[],
  { old, path, budget }: Position,
  result: ValidationResult,
): void {
  const items = itemSchemaOf(schema);
  if (items !== undefined) {
    const oldItem = correlateOldItems(schema, old);
    for (const [index, value] of list.entries()) {
      merge(result, check(items, { value, old: oldItem(value), path: `${path}[${index}]`, budget }));
    }
  }
  const { minItems, maxItems } = schema;
  if (minItems !== undefined && list.length < minItems) {
    result.errors.push(wrong(path, list.length, `should have at least ${minItems} items`));
  }
  if (maxItems !== undefined && list.length > maxItems)
    result.errors.push(tooMany(fieldOf(path), list.length, Number(maxItems)));
}

function checkObject(
  schema: Schema,
  object: Readonly<Record<string, unknown>>,
  { old, path, budget }: Position,
  result: ValidationResult,
): void {
  const { minProperties, maxProperties, properties = {}, additionalProperties } = schema;
  const names = Object.keys(object);
  if (minProperties !== undefined && names.length < minProperties) {
    result.errors.push(wrong(path, names.length, `should have at least ${minProperties} properties`));
    return;
  }
  if (maxProperties !== undefined && names.length > maxProperties) {
    result.errors.push(tooMany(fieldOf(path), names.length, Number(maxProperties)));
    return;
  }
  const oldObject = isJsonObject(old) ? old : {};
  for (const name of names) {
    const inside = path === "" ? name : `${path}.${name}`;
    const own = Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
    if (own === false) result.errors.push(wrong(path, name, "is a forbidden property"));
    else if (typeof own === "object") {
      merge(result, check(own, { value: getKey(object, name), old: getKey(oldObject, name), path: inside, budget }));
    }
  }
  for (const name of schema.required ?? []) {
    if (!Object.hasOwn(object, name)) result.errors.push(required(path === "" ? name : `${path}.${name}`));
  }
}

function merge(into: ValidationResult, from: ValidationResult): void {
  into.errors.push(...from.errors);
  into.matches += from.matches;
}
