/** Validation of one version in a CustomResourceDefinition: schema, subresources, columns and selectable fields. */
import { duplicate, type FieldError, forbiddenField, invalidValue, required, tooMany } from "#api/index.ts";
import type { CustomResourceDefinitionVersion } from "#api/types/apiextensions.v1.ts";
import { validateCelRuleCosts } from "./validate-costs.ts";
import { validateDefaults } from "./validate-defaults.ts";
import { findField } from "../field-path.ts";
import { someSubschema, type Schema } from "../schema.ts";
import { validateSchemaRules } from "./validate-keywords.ts";
import { validateStructural } from "./validate-structural.ts";

type Version = CustomResourceDefinitionVersion;

export function validateSchema({ schema: validation, subresources }: Version, path: string): FieldError[] {
  const schema = validation?.openAPIV3Schema;
  if (schema === undefined) return [required(path, "schemas are required")];
  const errors = subresources?.status ? validateRoot(schema, path) : [];
  if (schema.nullable) errors.push(forbiddenField(`${path}.nullable`, "nullable cannot be true at the root"));
  if (someSubschema(schema, ({ $schema }) => $schema !== undefined)) {
    errors.push(invalidValue(path, "", "OpenAPIV3Schema 'schema' is not supported"));
  }
  const structural = validateStructural(schema, path);
  errors.push(...structural, ...validateSchemaRules(schema, path));
  // Defaults and costs are validated with the schema, so it must be valid first.
  return errors.length > 0 ? errors : [...validateDefaults(schema, path), ...validateCelRuleCosts(schema, path)];
}

/**
 * Keywords allowed at the root if there is a status subresource. Status updates use only the status schema, so other
 * root keywords would have no effect. The message lists them in upstream's spelling.
 */
const rootFields =
  "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength MinLength Pattern MaxItems " +
  "MinItems UniqueItems MultipleOf Required Items Properties ExternalDocs Example XPreserveUnknownFields XValidations";
const rootKeywords: ReadonlySet<string> = new Set(rootFields.split(" ").map(keywordOf));

function keywordOf(field: string): string {
  if (!/^X[A-Z]/.test(field)) return field[0]!.toLowerCase() + field.slice(1);
  return `x-kubernetes${field.slice(1).replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function validateRoot(schema: Schema, path: string): FieldError[] {
  if (schema.type !== undefined && schema.type !== "object") {
    const detail =
      'only "object" is allowed as the type at the root of the schema if the status subresource is enabled';
    return [invalidValue(`${path}.type`, schema.type, detail)];
  }
  const unknownKeyword = Object.keys(schema).find((keyword) => !rootKeywords.has(keyword));
  if (unknownKeyword === undefined) return [];
  const detail = `only [${rootFields}] fields are allowed at the root of the schema if the status subresource is enabled`;
  return [invalidValue(path, unknownKeyword, detail)];
}

export function validateSubresources({ subresources }: Version, path: string): FieldError[] {
  const scale = subresources?.scale;
  if (scale === undefined) return [];
  const check = (name: string, text: string | undefined, roots: readonly string[], where: string): FieldError[] => {
    const field = `${path}.scale.${name}`;
    if (!text) return [required(field)];
    if (!text.startsWith(".")) return [invalidValue(field, text, "must be a simple json path starting with .")];
    const isBelow = roots.some((root) => text.startsWith(root));
    return isBelow ? [] : [invalidValue(field, text, `should be a json path under ${where}`)];
  };
  const { specReplicasPath, statusReplicasPath, labelSelectorPath } = scale;
  return [
    ...check("specReplicasPath", specReplicasPath, [".spec."], ".spec"),
    ...check("statusReplicasPath", statusReplicasPath, [".status."], ".status"),
    ...(labelSelectorPath
      ? check("labelSelectorPath", labelSelectorPath, [".spec.", ".status."], "either .spec or .status")
      : []),
  ];
}

const columnTypes = ["boolean", "date", "integer", "number", "string"];
const columnFormats = ["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];

export function validateColumns({ additionalPrinterColumns = [] }: Version, path: string): FieldError[] {
  return additionalPrinterColumns.flatMap(({ name, type, format, jsonPath }, index) => {
    const at = `${path}[${index}]`;
    const errors = name ? [] : [required(`${at}.name`)];
    const oneOf = (values: readonly string[]): string => `must be one of ${values.join(",")}`;
    if (!type) errors.push(required(`${at}.type`, oneOf(columnTypes)));
    else if (!columnTypes.includes(type)) errors.push(invalidValue(`${at}.type`, type, oneOf(columnTypes)));
    if (format && !columnFormats.includes(format)) {
      errors.push(invalidValue(`${at}.format`, format, oneOf(columnFormats)));
    }
    if (!jsonPath) errors.push(required(`${at}.JSONPath`));
    else if (!jsonPath.startsWith(".")) {
      errors.push(invalidValue(`${at}.JSONPath`, jsonPath, "must be a simple json path starting with ."));
    }
    return errors;
  });
}

const selectableFieldsMax = 8;
const selectableTypes = ["string", "boolean", "integer"];

export function validateSelectableFields({ selectableFields = [], schema }: Version, path: string): FieldError[] {
  const root = schema?.openAPIV3Schema;
  if (root === undefined || selectableFields.length === 0) return [];
  const seen = new Set<string>();
  const errors = selectableFields.flatMap(({ jsonPath }, index) => {
    const field = `${path}[${index}].jsonPath`;
    if (!jsonPath) return [required(field)];
    const found = findField(jsonPath, root, { allowBrackets: false });
    if (typeof found === "string") return [invalidValue(field, jsonPath, `is an invalid path: ${found}`)];
    const own: FieldError[] = [];
    if (found.keys[0] === "metadata") own.push(invalidValue(field, jsonPath, "must not point to fields in metadata"));
    if (!selectableTypes.includes(found.schema.type ?? "")) {
      const detail =
        "must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed.";
      own.push(invalidValue(field, jsonPath, detail));
    }
    if (seen.has(found.path)) own.push(duplicate(field, jsonPath));
    seen.add(found.path);
    return own;
  });
  return seen.size > selectableFieldsMax ? [...errors, tooMany(path, seen.size, selectableFieldsMax)] : errors;
}
