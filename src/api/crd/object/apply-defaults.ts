import { getKey, isJsonObject, setKey } from "#lib/base/index.ts";
import { itemSchemaOf, propertySchemaOf, type Schema } from "../schema.ts";

/**
 * Applies a schema's defaults to a request or stored object, in place. A null that the schema does not allow is removed
 * or replaced by the default. Defaults are copied.
 */
export function applyDefaults(value: unknown, schema: Schema): void {
  dropNulls(value, schema);
  fillIn(value, schema);
}

function dropNulls(value: unknown, schema: Schema | undefined): void {
  if (Array.isArray(value)) {
    const items = schema && itemSchemaOf(schema);
    for (const each of value) dropNulls(each, items);
  } else if (isJsonObject(value)) {
    for (const key in value) {
      const own = schema && propertySchemaOf(schema, key);
      if (value[key] === null && own && !own.nullable && own.default === undefined) delete value[key];
      else dropNulls(value[key], own);
    }
  }
}

function fillIn(value: unknown, schema: Schema): void {
  if (Array.isArray(value)) {
    const items = itemSchemaOf(schema);
    if (items === undefined) return;
    for (const [index, each] of value.entries()) {
      if (each === null && wantsDefault(items)) value[index] = structuredClone(items.default);
      fillIn(value[index], items);
    }
  } else if (isJsonObject(value)) {
    for (const [key, own] of Object.entries(schema.properties ?? {})) {
      if (own.default !== undefined && getKey(value, key) === undefined)
        setKey(value, key, structuredClone(own.default));
    }
    for (const key in value) {
      const own = propertySchemaOf(schema, key);
      if (own === undefined) continue;
      if (value[key] === null && wantsDefault(own)) value[key] = structuredClone(own.default);
      fillIn(value[key], own);
    }
  }
}

const wantsDefault = (schema: Schema): boolean => !schema.nullable && schema.default !== undefined;
