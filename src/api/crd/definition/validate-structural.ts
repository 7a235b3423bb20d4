/**
 * Checks that a schema is structural: it specifies the type of each field outside of anyOf, allOf, oneOf and not. Those
 * can only restrict values. Field paths and messages are the same as upstream's.
 */
import { equalJson, getKey } from "#lib/base/index.ts";
import { type FieldError, forbiddenField, invalidValue, required } from "#api/index.ts";
import { patternProblem } from "../object/pattern.ts";
import {
  isEmbeddedResource,
  isIntOrString,
  itemSchemaOf,
  preservesUnknownFields,
  type Schema,
  mapValueSchemaOf,
} from "../schema.ts";

export function validateStructural(schema: Schema, path: string): FieldError[] {
  return [...validateSpine(schema, "root", path), ...validateComplete(schema, schema, path, path)];
}

type Level = "root" | "item" | "field";

const missingType: Readonly<Record<Level, string>> = {
  root: "must not be empty at the root",
  item: "must not be empty for specified array items",
  field: "must not be empty for specified object fields",
};

function validateSpine(schema: Schema, level: Level, path: string): FieldError[] {
  const items = itemSchemaOf(schema);
  const values = mapValueSchemaOf(schema);
  return [
    ...(schema.type === "array" && items === undefined ? [required(`${path}.items`, "must be specified")] : []),
    ...(items ? validateSpine(items, "item", `${path}.items`) : []),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, each]) =>
      validateSpine(each, "field", `${path}.properties[${name}]`),
    ),
    ...(schema.additionalProperties !== undefined && level === "root"
      ? [forbiddenField(`${path}.additionalProperties`, "must not be used at the root")]
      : []),
    ...(values ? validateSpine(values, "field", `${path}.additionalProperties`) : []),
    ...validateExtensions(schema, path),
    ...validateJunctors(schema, path, { isSpine: true }),
    ...validateSpineType(schema, level, path),
    ...validateMetaFields(schema, level, path),
  ];
}

function validateExtensions(schema: Schema, path: string): FieldError[] {
  if (!isIntOrString(schema)) return [];
  const why = "must be false if x-kubernetes-int-or-string is true";
  return [
    ...(preservesUnknownFields(schema)
      ? [invalidValue(`${path}.x-kubernetes-preserve-unknown-fields`, true, why)]
      : []),
    ...(isEmbeddedResource(schema) ? [invalidValue(`${path}.x-kubernetes-embedded-resource`, true, why)] : []),
  ];
}

function validateSpineType(schema: Schema, level: Level, path: string): FieldError[] {
  const { type = "" } = schema;
  const errors: FieldError[] = [];
  if (isEmbeddedResource(schema)) {
    const why = "must be object if x-kubernetes-embedded-resource is true";
    if (type === "") errors.push(required(`${path}.type`, why));
    else if (type !== "object") errors.push(invalidValue(`${path}.type`, type, why));
    if (schema.additionalProperties !== undefined) {
      const detail = "must not be used if x-kubernetes-embedded-resource is set";
      errors.push(forbiddenField(`${path}.additionalProperties`, detail));
    }
    if (!preservesUnknownFields(schema) && Object.keys(schema.properties ?? {}).length === 0) {
      const detail =
        "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields";
      errors.push(required(`${path}.properties`, detail));
    }
  } else if (type === "" && !isIntOrString(schema) && !preservesUnknownFields(schema)) {
    errors.push(required(`${path}.type`, missingType[level]));
  }
  if (level === "root" && type !== "" && type !== "object") {
    errors.push(invalidValue(`${path}.type`, type, "must be object at the root"));
  }
  return errors;
}

/** All objects have these fields. A schema can specify their type and little else. */
const metaFields = [
  ["kind", "string", "must be string"],
  ["apiVersion", "string", "must be string"],
  ["metadata", "object", "must be object"],
] as const;

function validateMetaFields(schema: Schema, level: Level, path: string): FieldError[] {
  if (level !== "root" && !isEmbeddedResource(schema)) return [];
  const errors = metaFields.flatMap(([name, type, detail]) => {
    const own = schema.properties?.[name];
    return own && own.type !== type ? [invalidValue(`${path}.properties[${name}].type`, own.type ?? "", detail)] : [];
  });
  const metadata = schema.properties?.["metadata"];
  if (level === "root" && metadata && !saysOnlyNames(metadata)) {
    const detail = "must not specify anything other than name and generateName, but metadata is implicitly specified";
    errors.push(forbiddenField(`${path}.properties[metadata]`, detail));
  }
  return errors;
}

function saysOnlyNames({ type: _t, properties = {}, default: _d, ...rest }: Schema): boolean {
  const isNamesOnly = Object.keys(properties).every((name) => name === "name" || name === "generateName");
  return isNamesOnly && Object.keys(rest).length === 0;
}

interface JunctorRules {
  readonly isSpine: boolean;
}

const intOrStringChoice = [{ type: "integer" }, { type: "string" }];
const isIntOrStringChoice = (schemas: readonly Schema[] | undefined): boolean => equalJson(schemas, intOrStringChoice);

/**
 * Validates anyOf, allOf, oneOf and not. `isSpine` is true outside of them, where two int-or-string patterns are
 * allowed.
 */
function validateJunctors(schema: Schema, path: string, { isSpine }: JunctorRules): FieldError[] {
  const nested = (name: "anyOf" | "oneOf", skip: boolean): FieldError[] =>
    skip ? [] : (schema[name] ?? []).flatMap((each, index) => validateNested(each, `${path}.${name}[${index}]`));
  const errors = [
    ...nested("anyOf", isSpine && isIntOrStringChoice(schema.anyOf)),
    ...(schema.allOf ?? []).flatMap((each, index) => {
      const { anyOf, ...others } = each;
      const isChoice = isSpine && index === 0 && isIntOrStringChoice(anyOf);
      return validateNested(isChoice ? others : each, `${path}.allOf[${index}]`);
    }),
    ...nested("oneOf", false),
    ...(schema.not ? validateNested(schema.not, `${path}.not`) : []),
  ];
  const problem = schema.pattern ? patternProblem(schema.pattern) : undefined;
  if (problem !== undefined) {
    const detail = `must be a valid regular expression, but isn't: ${problem}`;
    errors.push(invalidValue(`${path}.pattern`, schema.pattern, detail));
  }
  return errors;
}

type Keyword = keyof Schema;

/** Keywords that are not allowed inside anyOf, allOf, oneOf and not. */
const forbiddenInside: readonly (readonly [name: Keyword, detail: string])[] = [
  ["type", "must be empty to be structural"],
  ["additionalProperties", "must be undefined to be structural"],
  ["default", "must be undefined to be structural"],
  ["title", "must be empty to be structural"],
  ["description", "must be empty to be structural"],
  ["nullable", "must be false to be structural"],
  ["x-kubernetes-preserve-unknown-fields", "must be false to be structural"],
  ["x-kubernetes-embedded-resource", "must be false to be structural"],
  ["x-kubernetes-int-or-string", "must be false to be structural"],
  ["x-kubernetes-list-map-keys", "must be empty to be structural"],
  ["x-kubernetes-list-type", "must be undefined to be structural"],
  ["x-kubernetes-map-type", "must be undefined to be structural"],
  ["x-kubernetes-validations", "must be empty to be structural"],
];

function validateNested(schema: Schema, path: string): FieldError[] {
  const items = itemSchemaOf(schema);
  return [
    ...validateJunctors(schema, path, { isSpine: false }),
    ...(items ? validateNested(items, `${path}.items`) : []),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, each]) =>
      validateNested(each, `${path}.properties[${name}]`),
    ),
    ...forbiddenInside
      .filter(([name]) => schema[name] !== undefined && schema[name] !== false && schema[name] !== "")
      .map(([name, detail]) => forbiddenField(`${path}.${name}`, detail)),
    ...(schema.properties?.["metadata"]
      ? [forbiddenField(`${path}.properties[metadata]`, "must not be specified in a nested context")]
      : []),
  ];
}

/** Checks that `schema` specifies all fields that `rule` restricts. `rule` is inside anyOf, allOf, oneOf or not. */
function validateComplete(rule: Schema, schema: Schema, path: string, rulePath: string): FieldError[] {
  const nested = (name: "allOf" | "anyOf" | "oneOf"): FieldError[] =>
    (rule[name] ?? []).flatMap((each, index) => validatePart(each, schema, path, `${rulePath}.${name}[${index}]`));
  return [
    ...(rule.not ? validatePart(rule.not, schema, path, `${rulePath}.not`) : []),
    ...nested("allOf"),
    ...nested("anyOf"),
    ...nested("oneOf"),
  ];
}

function validatePart(rule: Schema, schema: Schema | undefined, path: string, rulePath: string): FieldError[] {
  if (schema === undefined) return [required(path, `because it is defined in ${rulePath}`)];
  const items = itemSchemaOf(rule);
  return [
    ...validateComplete(rule, schema, path, rulePath),
    ...(items ? validatePart(items, itemSchemaOf(schema), `${path}.items`, `${rulePath}.items`) : []),
    ...Object.entries(rule.properties ?? {}).flatMap(([name, each]) => {
      const key = `properties[${name}]`;
      return validatePart(each, getKey(schema.properties, name), `${path}.${key}`, `${rulePath}.${key}`);
    }),
  ];
}
