/**
 * OpenAPI schemas for custom resources: the CRD's schema plus apiVersion, kind and metadata. Schemas with keywords that
 * OpenAPI v2 lacks are published in simplified form, so that clients do not reject valid objects.
 */
import { equalJson, getKey } from "#lib/base/index.ts";
import type { JSONSchemaProps } from "../types/apiextensions.v1.ts";
import type { OpenApiDialect, OpenApiSchema } from "./dialect.ts";

export interface CommonSchemas {
  /** The schemas of `apiVersion` and `kind`. */
  readonly typeMeta: OpenApiSchema;
  /** Returns a new reference to ObjectMeta. */
  readonly metadata: () => OpenApiSchema;
}

export function customResourceOpenApiSchema(
  schema: JSONSchemaProps,
  dialect: OpenApiDialect,
  common: CommonSchemas,
): OpenApiSchema {
  // Clients that do not support `x-kubernetes-preserve-unknown-fields` would reject undeclared fields.
  if (!dialect.hasAllKeywords && preservesUnknown(schema)) return { type: "object" };
  const published = publish(schema, dialect, common);
  const { typeMeta, metadata } = common;
  return { ...published, properties: { ...typeMeta, metadata: metadata(), ...withoutMeta(published["properties"]) } };
}

const preservesUnknown = (schema: JSONSchemaProps): boolean => schema["x-kubernetes-preserve-unknown-fields"] === true;

function withoutMeta(properties: unknown): OpenApiSchema {
  const { apiVersion: _a, kind: _k, metadata: _m, ...rest } = (properties ?? {}) as OpenApiSchema;
  return rest;
}

function publish(own: JSONSchemaProps, dialect: OpenApiDialect, common: CommonSchemas): OpenApiSchema {
  const schema = dialect.hasAllKeywords ? withAlternatives(own) : forVersion2(own);
  const { items, properties, additionalProperties } = schema;
  const published: OpenApiSchema = { ...schema };
  if (items !== undefined) published["items"] = publish(items as JSONSchemaProps, dialect, common);
  if (typeof additionalProperties === "object") {
    published["additionalProperties"] = publish(additionalProperties, dialect, common);
  }
  if (properties !== undefined) {
    const names = Object.keys(properties).sort();
    published["properties"] = Object.fromEntries(
      names.map((name) => [name, publish(properties[name]!, dialect, common)]),
    );
  }
  const mayNameFields = dialect.hasAllKeywords || !preservesUnknown(schema);
  return schema["x-kubernetes-embedded-resource"] && mayNameFields ? embedded(published, common) : published;
}

/** Expresses `x-kubernetes-int-or-string` with standard keywords, unless the schema already does. */
function withAlternatives(schema: JSONSchemaProps): JSONSchemaProps {
  if (!schema["x-kubernetes-int-or-string"]) return schema;
  const anyOf = [{ type: "integer" }, { type: "string" }];
  if (equalJson(schema.anyOf, anyOf) || equalJson(schema.allOf?.[0]?.anyOf, anyOf)) return schema;
  return schema.anyOf ? { ...schema, allOf: [{ anyOf }, ...(schema.allOf ?? [])] } : { ...schema, anyOf };
}

/** Drops what OpenAPI v2 cannot express, along with anything that would then make a client reject a valid object. */
function forVersion2(own: JSONSchemaProps): JSONSchemaProps {
  const {
    allOf: _all,
    anyOf: _any,
    oneOf: _one,
    not: _not,
    default: _default,
    nullable,
    required = [],
    ...schema
  } = own;
  if (nullable || preservesUnknown(own)) {
    delete schema.items;
    delete schema.properties;
  }
  // kubectl's parser rejects the whole document if one array has no items.
  const isBareArray = schema.type === "array" && schema.items === undefined;
  // kubectl rejects null as a map value.
  const isOpenObject = schema.type === "object" && preservesUnknown(own);
  if (nullable || isBareArray || isOpenObject) delete schema.type;
  // kubectl treats a null field as missing.
  const values = typeof schema.additionalProperties === "object" ? schema.additionalProperties : undefined;
  const neverNull = required.filter((name) => !(getKey(schema.properties, name) ?? values)?.nullable);
  return neverNull.length > 0 ? { ...schema, required: neverNull } : schema;
}

/** An embedded object has apiVersion, kind and metadata. */
function embedded(schema: OpenApiSchema, { typeMeta, metadata }: CommonSchemas): OpenApiSchema {
  const required = new Set([...((schema["required"] ?? []) as string[]), "kind", "apiVersion"]);
  const properties = { ...(schema["properties"] as OpenApiSchema), ...typeMeta, metadata: metadata() };
  return { ...schema, properties, required: [...required] };
}
