/**
 * Converts structural schemas to API types, so that custom resources share the decoding and patch code of built-in
 * kinds.
 */
import { type Field, type KindName, type ScalarType, StructType, type Type, resolveStructType } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import {
  isEmbeddedResource,
  isIntOrString,
  itemSchemaOf,
  preservesUnknownFields,
  type Schema,
  mapValueSchemaOf,
} from "./schema.ts";

export function typeOfSchema(of: KindName, schema: Schema): StructType {
  const name = `${of.group}/${of.version}.${of.kind}`;
  return structOf(schema, name, { isKind: true, kindName: of });
}

interface KindInput {
  readonly isKind?: boolean;
  readonly kindName?: KindName;
}

function structOf(schema: Schema, name: string, input: KindInput = {}): StructType {
  return new StructType({
    name,
    isCustom: true,
    ...input,
    mapType: schema["x-kubernetes-map-type"],
    ...(preservesUnknownFields(schema) ? { rest: anyType } : {}),
    members: () => {
      const own = Object.entries(schema.properties ?? {}).map(([key, each]) => fieldOf(schema, key, each, name));
      if (!input.isKind && !isEmbeddedResource(schema)) return own;
      const common = new Set(commonFields().map((field) => field.name));
      return [...commonFields(), ...own.filter((field) => !common.has(field.name))];
    },
  });
}

function fieldOf(parent: Schema, name: string, schema: Schema, parentName: string): Field {
  return {
    ...plainField(name, typeOfPart(schema, `${parentName}.${name}`)),
    optional: !parent.required?.includes(name),
    listType: schema["x-kubernetes-list-type"] as Field["listType"],
    mapKeys: schema["x-kubernetes-list-map-keys"] ?? [],
    mapType: schema["x-kubernetes-map-type"],
    default: schema.default,
  };
}

function typeOfPart(schema: Schema, name: string): Type {
  if (isIntOrString(schema)) return scalar("intOrString");
  switch (schema.type) {
    case "array": {
      const items = itemSchemaOf(schema);
      return { kind: "list", name, element: items ? typeOfPart(items, `${name}[]`) : anyType, wrapped: false };
    }
    case "object":
      return typeOfObject(schema, name);
    case "string":
      return scalar(stringFormats[schema.format ?? ""] ?? "string");
    case "integer":
      return scalar("int64");
    case "number":
      return scalar("float64");
    case "boolean":
      return scalar("bool");
    default:
      return anyType;
  }
}

function typeOfObject(schema: Schema, name: string): Type {
  const values = mapValueSchemaOf(schema);
  if (values !== undefined) return { kind: "map", name, value: typeOfPart(values, `${name}{}`) };
  const isPlain = schema.properties === undefined && !isEmbeddedResource(schema);
  return isPlain && (preservesUnknownFields(schema) || schema.additionalProperties === true)
    ? anyType
    : structOf(schema, name);
}

/** String formats that have their own type. */
const stringFormats = lookupTable<ScalarType["scalar"]>({
  byte: "bytes",
  "date-time": "time",
  duration: "duration",
});

const scalar = (of: ScalarType["scalar"]): ScalarType => ({ kind: "scalar", scalar: of, name: of, values: undefined });
const anyType = scalar("any");

/** All objects have these fields, even if the schema does not contain them. */
const commonFields = (): readonly Field[] => [
  plainField("apiVersion", scalar("string")),
  plainField("kind", scalar("string")),
  plainField("metadata", resolveStructType("meta/v1.ObjectMeta")),
];

const plainField = (name: string, type: Type): Field => ({
  name,
  type,
  pointer: true,
  optional: true,
  omitempty: true,
  number: undefined,
  inline: false,
  patchMergeKey: undefined,
  patchStrategies: [],
  listType: undefined,
  mapKeys: [],
  mapType: undefined,
  default: undefined,
});
