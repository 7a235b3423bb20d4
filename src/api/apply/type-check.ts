/**
 * Checks an apply configuration against its type: unknown fields, values of the wrong type, and list elements with the
 * same key. Messages are upstream's.
 */
import { isJsonObject } from "#lib/base/index.ts";
import type { Field, Scalar, StructType, Type } from "../schema/index.ts";
import { fieldElement, formatPathElement } from "./path-element.ts";
import { pathElementOf, type ListShape, shapeOfField } from "./shape.ts";

/** Returns all problems as one message, or undefined if there are none. */
export function typeErrorsOf(configuration: object, type: StructType): string | undefined {
  const problems: string[] = [];
  check({ value: configuration, type, path: "", problems });
  if (problems.length === 0) return undefined;
  return problems.length === 1 ? problems[0] : ["errors:", ...problems.map((each) => `  ${each}`)].join("\n");
}

interface CheckedValue {
  readonly value: unknown;
  readonly type: Type;
  readonly path: string;
  /** The enclosing struct's field that holds the value. */
  readonly field?: Field | undefined;
  readonly problems: string[];
}

function check(checked: CheckedValue): void {
  const { value, type } = checked;
  if (value === null) return;
  switch (type.kind) {
    case "scalar":
      return checkScalar(checked, type.scalar);
    case "struct":
      return isJsonObject(value)
        ? checkFields(checked, value, type)
        : report(checked, `expected map, got ${goValue(value)}`);
    case "map":
      if (!isJsonObject(value)) return report(checked, `expected map, got ${goValue(value)}`);
      for (const [key, each] of Object.entries(value)) checkMember(checked, key, { value: each, type: type.value });
      return;
    case "list":
      if (!Array.isArray(value)) return report(checked, `expected list, got ${goValue(value)}`);
      return checkItems(checked, value, type.element);
    case "either":
      return;
  }
}

function checkFields(checked: CheckedValue, struct: Readonly<Record<string, unknown>>, type: StructType): void {
  for (const [key, value] of Object.entries(struct)) {
    const field = type.field(key);
    const fieldType = field?.type ?? type.rest;
    if (fieldType !== undefined) checkMember(checked, key, { value, type: fieldType, field });
    else
      report({ ...checked, path: checked.path + formatPathElement(fieldElement(key)) }, "field not declared in schema");
  }
}

function checkMember(
  { path, problems }: CheckedValue,
  key: string,
  member: Pick<CheckedValue, "value" | "type" | "field">,
): void {
  check({ ...member, path: path + formatPathElement(fieldElement(key)), problems });
}

function checkItems(checked: CheckedValue, items: readonly unknown[], type: Type): void {
  const { path, problems, field } = checked;
  const shape = field && shapeOfField(field);
  const inner = (value: unknown, step: string) => check({ value, type, path: path + step, problems });
  if (shape?.kind === "list") checkElements(checked, items, shape, inner);
  else items.forEach((item, index) => inner(item, `[${index}]`));
}

function checkElements(
  checked: CheckedValue,
  items: readonly unknown[],
  shape: ListShape,
  inner: (item: unknown, step: string) => void,
): void {
  const seen = new Set<string>();
  for (const [index, item] of items.entries()) {
    const indexed = pathElementOf(shape, item);
    if ("problem" in indexed) return report(checked, `element ${index}: ${indexed.problem}`);
    const step = formatPathElement(indexed.element);
    if (seen.has(indexed.element)) report(checked, `duplicate entries for key ${step}`);
    seen.add(indexed.element);
    inner(item, step);
  }
}

const typeofScalar: Partial<Record<Scalar, "boolean" | "number" | "string">> = {
  string: "string",
  bytes: "string",
  duration: "string",
  int32: "number",
  int64: "number",
  float64: "number",
  bool: "boolean",
};

const untypedScalars: ReadonlySet<Scalar> = new Set(["any", "fieldsV1", "json", "rawExtension"]);

function checkScalar(checked: CheckedValue, scalar: Scalar): void {
  const { value } = checked;
  const expected = typeofScalar[scalar];
  const found = typeof value === "bigint" ? "number" : typeof value;
  if (found === expected || untypedScalars.has(scalar)) return;
  if (expected === undefined) {
    if (typeof value === "object") report(checked, `expected any scalar, got ${goValue(value)}`);
  } else if (expected === "number") {
    report(checked, `expected numeric (int or float), got ${goType(value)}`);
  } else if (expected === "string") {
    report(checked, `expected string, got &value.valueUnstructured{Value:${goSyntax(value)}}`);
  } else {
    report(checked, `expected boolean, got ${goValue(value)}`);
  }
}

const report = ({ path, problems }: CheckedValue, problem: string): void => {
  problems.push(path === "" ? problem : `${path}: ${problem}`);
};

/** Prints the value as Go does with `%v`. */
const goValue = (value: unknown): string => `&{${goPlain(value)}}`;

function goPlain(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(goPlain).join(" ")}]`;
  if (!isJsonObject(value)) return value === null ? "<nil>" : String(value);
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[${entries.map(([key, each]) => `${key}:${goPlain(each)}`).join(" ")}]`;
}

function goType(value: unknown): string {
  if (Array.isArray(value)) return "[]interface {}";
  if (isJsonObject(value)) return "map[string]interface {}";
  return typeof value === "boolean" ? "bool" : typeof value;
}

/** Prints the value as Go does with `%#v`. */
function goSyntax(value: unknown): string {
  if (Array.isArray(value)) return `[]interface {}{${value.map(goSyntax).join(", ")}}`;
  if (!isJsonObject(value)) return value === null ? "interface {}(nil)" : JSON.stringify(value);
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[string]interface {}{${entries.map(([key, each]) => `${JSON.stringify(key)}:${goSyntax(each)}`).join(", ")}}`;
}
