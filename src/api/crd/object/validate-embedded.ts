/** Validation of objects inside objects (`x-kubernetes-embedded-resource`). They must have an apiVersion and a kind. */
import { getKey, isJsonObject } from "#lib/base/index.ts";
import {
  checkDns1035Label,
  checkPathSegment,
  type FieldError,
  invalidValue,
  required,
  validateObjectMeta,
} from "#api/index.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import { isEmbeddedResource, itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";

export function validateEmbeddedResources(schema: Schema, value: unknown, path = ""): FieldError[] {
  if (Array.isArray(value)) {
    const items = itemSchemaOf(schema);
    return items ? value.flatMap((each, index) => validateEmbeddedResources(items, each, `${path}[${index}]`)) : [];
  }
  if (!isJsonObject(value)) return [];
  const values = mapValueSchemaOf(schema);
  const inside = Object.entries(value).flatMap(([key, each]) => {
    const own = getKey(schema.properties, key);
    if (own !== undefined) return validateEmbeddedResources(own, each, path === "" ? key : `${path}.${key}`);
    return values ? validateEmbeddedResources(values, each, `${path}[${key}]`) : [];
  });
  return isEmbeddedResource(schema) ? [...validateResource(value, path), ...inside] : inside;
}

function validateResource(object: Readonly<Record<string, unknown>>, path: string): FieldError[] {
  const { apiVersion, kind, metadata } = object;
  return [
    ...validateText(apiVersion, `${path}.apiVersion`, (text) =>
      text.split("/").length > 2 ? [`unexpected GroupVersion string: ${text}`] : [],
    ),
    ...validateText(kind, `${path}.kind`, (text) => {
      const messages = checkDns1035Label(text.toLowerCase());
      return messages.length > 0 ? [`may have mixed case, but should otherwise match: ${messages.join(",")}`] : [];
    }),
    ...(isJsonObject(metadata) ? validateMetadata(metadata, `${path}.metadata`) : []),
  ];
}

function validateText(value: unknown, path: string, check: (text: string) => readonly string[]): FieldError[] {
  if (value === undefined) return [required(path)];
  if (typeof value !== "string") return [invalidValue(path, value, "must be a string")];
  if (value === "") return [invalidValue(path, value, "must not be empty")];
  return check(value).map((message) => invalidValue(path, value, message));
}

/** The name is optional, because templates usually have none. */
function validateMetadata(metadata: ObjectMeta, path: string): FieldError[] {
  const named = metadata.name ? metadata : { ...metadata, name: "fakename" };
  return validateObjectMeta(
    named,
    { namespaced: Boolean(metadata.namespace), validateName: checkPathSegment, custom: {} },
    path,
  );
}
