/**
 * Schemas of custom resources for OpenAPI documents: the schema of the definition, with apiVersion, kind and metadata.
 * OpenAPI v2 lacks some keywords. Schemas with them are published without details, so that clients do not refuse valid
 * objects.
 */
import type { JSONSchemaProps } from "../types/apiextensions.v1.ts";
import type { Dialect, Schema } from "./dialect.ts";

export interface CommonParts {
  /** `typeMeta` holds the schemas of `apiVersion` and `kind`. */
  readonly typeMeta: Schema;
  /** Returns a new reference to ObjectMeta. */
  readonly metadata: () => Schema;
}

export function customSchema(schema: JSONSchemaProps, dialect: Dialect, common: CommonParts): Schema {
  // Clients that do not know `x-kubernetes-preserve-unknown-fields` would refuse fields that the schema does not name.
  if (!dialect.hasAllKeywords && preservesUnknown(schema)) return { type: "object" };
  const published = publish(schema, dialect, common);
  const { typeMeta, metadata } = common;
  return { ...published, properties: { ...typeMeta, metadata: metadata(), ...withoutMeta(published["properties"]) } };
}

const preservesUnknown = (schema: JSONSchemaProps): boolean => schema["x-kubernetes-preserve-unknown-fields"] === true;

function withoutMeta(properties: unknown): Schema {
  const { apiVersion: _a, kind: _k, metadata: _m, ...rest } = (properties ?? {}) as Schema;
  return rest;
}

/** OpenAPI v2 does not have these keywords. */
const junctors = ["allOf", "anyOf", "oneOf", "not"] as const;

function publish(schema: JSONSchemaProps, dialect: Dialect, common: CommonParts): Schema {
  const { items, properties, additionalProperties, externalDocs: _d, example: _e, ...rest } = schema;
  const published: Schema = { ...rest };
  let hasInside = true;
  if (!dialect.hasAllKeywords) {
    for (const junctor of junctors) delete published[junctor];
    if (schema.nullable) {
      delete published["nullable"];
      delete published["type"];
    }
    hasInside = !schema.nullable && !preservesUnknown(schema);
    // kubectl's parser refuses the whole document for one array without items.
    if (schema.type === "array" && !(hasInside && items)) delete published["type"];
  }
  if (schema["x-kubernetes-int-or-string"]) {
    delete published["type"];
    if (dialect.hasAllKeywords && schema.anyOf === undefined) {
      published["anyOf"] = [{ type: "integer" }, { type: "string" }];
    }
  }
  if (items !== undefined && hasInside) published["items"] = publish(items as JSONSchemaProps, dialect, common);
  if (additionalProperties !== undefined) {
    published["additionalProperties"] =
      typeof additionalProperties === "object" ? publish(additionalProperties, dialect, common) : additionalProperties;
  }
  if (properties !== undefined && hasInside) {
    const names = Object.keys(properties).sort();
    published["properties"] = Object.fromEntries(
      names.map((name) => [name, publish(properties[name]!, dialect, common)]),
    );
  }
  return schema["x-kubernetes-embedded-resource"] && hasInside ? embedded(published, common) : published;
}

/** An embedded object has apiVersion, kind and metadata. */
function embedded(schema: Schema, { typeMeta, metadata }: CommonParts): Schema {
  const required = new Set([...((schema["required"] ?? []) as string[]), "apiVersion", "kind"]);
  const properties = { ...(schema["properties"] as Schema), ...typeMeta, metadata: metadata() };
  return { ...schema, properties, required: [...required] };
}
