/** Validation of the defaults in a schema. A default must be valid for its own schema. */
import { equalJson, isJsonObject } from "#lib/base/index.ts";
import { type FieldError, invalidValue } from "#api/index.ts";
import { validateEmbeddedResources } from "../object/validate-embedded.ts";
import { validateCelRules } from "../object/validate-rules.ts";
import { isEmbeddedResource, itemSchemaOf, preservesUnknownFields, propertySchemaOf, type Schema } from "../schema.ts";
import { validateValue } from "../object/validate-values.ts";
import { ValidationBudget } from "../object/validation-budget.ts";

export function validateDefaults(schema: Schema, path: string, budget = new ValidationBudget()): FieldError[] {
  const items = itemSchemaOf(schema);
  return [
    ...(schema.default === undefined ? [] : validateDefault(schema, schema.default, `${path}.default`, budget)),
    ...(items ? validateDefaults(items, `${path}.items`, budget) : []),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, each]) =>
      validateDefaults(each, `${path}.properties[${name}]`, budget),
    ),
  ];
}

function validateDefault(schema: Schema, value: unknown, path: string, budget: ValidationBudget): FieldError[] {
  if (!equalJson(value, pruned(value, schema))) return [invalidValue(path, value, "must not have unknown fields")];
  const errors = validateEmbeddedResources(schema, value, path);
  if (errors.length > 0) return errors;
  const wrong = validateValue(schema, value, undefined, { path, budget });
  if (wrong.length > 0) return wrong;
  return validateCelRules(schema, value, undefined, { path, isResource: isEmbeddedResource(schema), budget });
}

/** Returns the value without the fields that the schema does not declare. */
function pruned(value: unknown, schema: Schema | undefined): unknown {
  if (Array.isArray(value)) return value.map((each) => pruned(each, schema && itemSchemaOf(schema)));
  if (!isJsonObject(value) || schema === undefined) return isJsonObject(value) ? {} : value;
  const kept = Object.entries(value).flatMap(([key, each]) => {
    if (isEmbeddedResource(schema) && (key === "apiVersion" || key === "kind" || key === "metadata"))
      return [[key, each]];
    const own = propertySchemaOf(schema, key);
    if (own !== undefined) return [[key, pruned(each, own)]];
    return preservesUnknownFields(schema) || schema.additionalProperties === true ? [[key, each]] : [];
  });
  return Object.fromEntries(kept);
}
