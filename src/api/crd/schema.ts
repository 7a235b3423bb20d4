/** Accessors for custom resource schemas, which were validated when the CRD was written. */
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";

export type Schema = JSONSchemaProps;

export function itemSchemaOf({ items }: Schema): Schema | undefined {
  return Array.isArray(items) ? undefined : items;
}

export function mapValueSchemaOf({ additionalProperties }: Schema): Schema | undefined {
  return typeof additionalProperties === "object" ? additionalProperties : undefined;
}

export function propertySchemaOf(schema: Schema, key: string): Schema | undefined {
  const { properties } = schema;
  return properties !== undefined && Object.hasOwn(properties, key) ? properties[key] : mapValueSchemaOf(schema);
}

export const preservesUnknownFields = (schema: Schema): boolean =>
  schema["x-kubernetes-preserve-unknown-fields"] === true;

export const isEmbeddedResource = (schema: Schema): boolean => schema["x-kubernetes-embedded-resource"] === true;

export const isIntOrString = (schema: Schema): boolean => schema["x-kubernetes-int-or-string"] === true;

/** Returns whether the condition is true for the schema or any schema inside it. */
export function someSubschema(schema: Schema, is: (schema: Schema) => boolean): boolean {
  if (is(schema)) return true;
  for (const each of subschemasOf(schema)) if (someSubschema(each, is)) return true;
  return false;
}

export function* subschemasOf(schema: Schema): Generator<Schema> {
  const { items, additionalProperties, additionalItems, not, dependencies } = schema;
  if (Array.isArray(items)) yield* items;
  else if (items !== undefined) yield items;
  for (const list of [schema.allOf, schema.anyOf, schema.oneOf]) yield* list ?? [];
  if (not !== undefined) yield not;
  for (const map of [schema.properties, schema.patternProperties, schema.definitions]) yield* Object.values(map ?? {});
  if (typeof additionalProperties === "object") yield additionalProperties;
  if (typeof additionalItems === "object") yield additionalItems;
  for (const each of Object.values(dependencies ?? {})) if (!Array.isArray(each)) yield each;
}
