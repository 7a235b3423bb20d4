/** CEL types for the schemas of custom resources. Fields without a type are not visible to rules. */
import {
  boolType,
  bytesType,
  type CelType,
  doubleType,
  durationType,
  dynType,
  intType,
  listType,
  mapType,
  stringType,
  timestampType,
} from "#api/cel/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import { isEmbeddedResource, isIntOrString, itemSchemaOf, type Schema, mapValueSchemaOf } from "./schema.ts";

/** `isResource` is true for the schema of a whole object, which always has a kind and a name. */
export function celTypeOf(schema: Schema, name: string, isResource = isEmbeddedResource(schema)): CelType | undefined {
  if (isIntOrString(schema)) return dynType;
  switch (schema.type) {
    case "array": {
      const items = itemSchemaOf(schema);
      const element = items && celTypeOf(items, `${name}.@items`);
      return element && listType(element, keysOf(schema));
    }
    case "object": {
      const values = mapValueSchemaOf(schema);
      if (values === undefined) return structOf(schema, name, isResource);
      const value = celTypeOf(values, `${name}.@values`);
      return value && mapType(stringType, value);
    }
    case "string":
      return formats[schema.format ?? ""] ?? stringType;
    case "boolean":
      return boolType;
    case "number":
      return doubleType;
    case "integer":
      return intType;
    default:
      return undefined;
  }
}

/** Returns the fields that identify the elements of a map, none for a set. Returns undefined for ordinary lists. */
function keysOf(schema: Schema): readonly string[] | undefined {
  const type = schema["x-kubernetes-list-type"];
  return type === "set" ? [] : type === "map" ? schema["x-kubernetes-list-map-keys"] : undefined;
}

const formats = lookupTable<CelType>({
  byte: bytesType,
  duration: durationType,
  date: timestampType,
  "date-time": timestampType,
});

const nameLengthMax = 253;

/** Returns the fields that rules see. A whole object always has an apiVersion, a kind and a name. */
export function celFieldsOf(schema: Schema, isResource = isEmbeddedResource(schema)): Readonly<Record<string, Schema>> {
  const own = schema.properties ?? {};
  if (!isResource) return own;
  const { apiVersion, kind, metadata } = own;
  const { name, generateName } = metadata?.properties ?? {};
  const hasType = apiVersion?.type === "string" && kind?.type === "string";
  if (hasType && name?.type === "string" && generateName?.type === "string") return own;
  const properties = {
    // Rules can only use more fields of the metadata if the schema describes apiVersion and kind.
    ...(hasType ? metadata?.properties : {}),
    name: textUpTo(nameLengthMax, name),
    generateName: textUpTo(nameLengthMax - 1, generateName),
  };
  return { ...own, apiVersion: { type: "string" }, kind: { type: "string" }, metadata: { type: "object", properties } };
}

const textUpTo = (lengthMax: number, own: Schema | undefined): Schema => ({
  type: "string",
  maxLength: Math.min(lengthMax, Number(own?.maxLength ?? lengthMax)),
});

function structOf(schema: Schema, name: string, isResource: boolean): CelType {
  const fields = new Map<string, CelType | undefined>();
  const properties = celFieldsOf(schema, isResource);
  return {
    kind: "object",
    name,
    field(key) {
      if (!fields.has(key)) {
        const property = Object.hasOwn(properties, key) ? properties[key] : undefined;
        fields.set(key, property && celTypeOf(property, `${name}.${key}`));
      }
      return fields.get(key);
    },
  };
}
