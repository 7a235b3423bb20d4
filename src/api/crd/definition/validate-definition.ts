/**
 * Validation of CustomResourceDefinitions. Field paths match upstream, whose internal form hoists parts that are
 * identical in all versions: `spec.validation` instead of `spec.versions[0].schema`.
 */
import { equalJson } from "#lib/base/index.ts";
import {
  apiApprovalFieldPath,
  apiApprovalOf,
  checkDns1035Label,
  checkDns1123Subdomain,
  type Draft,
  type FieldError,
  forbiddenField,
  invalidValue,
  isConditionTrue,
  notSupported,
  required,
  validateImmutable,
} from "#api/index.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
  CustomResourceDefinitionVersion,
} from "#api/types/apiextensions.v1.ts";
import { regexCompileCost } from "#api/cel/index.ts";
import { someSubschema } from "../schema.ts";
import { validateConversion } from "./validate-conversion.ts";
import { validateColumns, validateSchema, validateSelectableFields, validateSubresources } from "./validate-version.ts";

export function validateCrd(
  next: Draft<CustomResourceDefinition>,
  old?: Draft<CustomResourceDefinition>,
): FieldError[] {
  return [
    ...validateName(next),
    ...validateSpec(next, old),
    ...(old ? validateFixed(next, old) : []),
    ...validateNames(next.status?.acceptedNames, "status.acceptedNames"),
    ...validateStoredVersions(next),
    ...validateApproval(next, old),
    ...validatePreservation(next, old),
  ];
}

export function validateCrdStatus({ status }: Draft<CustomResourceDefinition>): FieldError[] {
  return validateNames(status?.acceptedNames, "status.acceptedNames");
}

function validateName({ metadata, spec }: Draft<CustomResourceDefinition>): FieldError[] {
  const wanted = `${spec.names?.plural ?? ""}.${spec.group ?? ""}`;
  if (metadata.name === wanted) return [];
  return [invalidValue("metadata.name", metadata.name ?? "", 'must be spec.names.plural+"."+spec.group')];
}

function validateSpec(
  { spec }: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition> | undefined,
): FieldError[] {
  const { group = "", scope = "", versions = [], names } = spec;
  const errors: FieldError[] = [];
  if (group === "") errors.push(required("spec.group"));
  else if (checkDns1123Subdomain(group).length > 0) {
    errors.push(invalidValue("spec.group", group, checkDns1123Subdomain(group).join(",")));
  } else if (!group.includes(".")) {
    errors.push(invalidValue("spec.group", group, "should be a domain with at least one dot"));
  }
  if (scope === "") errors.push(required("spec.scope"));
  else if (!scopes.includes(scope)) errors.push(notSupported("spec.scope", scope, scopes));
  errors.push(...validateVersions(versions));
  for (const name of ["plural", "singular", "kind", "listKind"] as const) {
    if (!names?.[name]) errors.push(required(`spec.names.${name}`));
  }
  errors.push(...validateNames(names, "spec.names"), ...validateParts(versions, old?.spec.versions ?? []));
  errors.push(...validateConversion(spec.conversion, "spec.conversion"));
  return errors;
}

const scopes = ["Cluster", "Namespaced"];

type Versions = readonly CustomResourceDefinitionVersion[];

function validateVersions(versions: Versions): FieldError[] {
  const errors = versions.flatMap((version, index) => {
    const messages = checkDns1035Label(version.name ?? "");
    const path = `spec.versions[${index}]`;
    return [
      ...(messages.length > 0 ? [invalidValue(`${path}.name`, version.name ?? "", messages.join(","))] : []),
      ...validateDeprecation(version, path),
    ];
  });
  const shown = versions.map(({ name, served, storage }) => ({ name, served, storage }));
  if (new Set(versions.map(({ name }) => name)).size < versions.length) {
    errors.push(invalidValue("spec.versions", shown, "must contain unique version names"));
  }
  if (versions.filter(({ storage }) => storage).length !== 1) {
    errors.push(invalidValue("spec.versions", shown, "must have exactly one version marked as storage version"));
  }
  return errors;
}

const warningLengthMax = 256;

function validateDeprecation(version: CustomResourceDefinitionVersion, versionPath: string): FieldError[] {
  const { deprecated, deprecationWarning: text } = version;
  if (text === undefined) return [];
  const path = `${versionPath}.deprecationWarning`;
  if (!deprecated) return [invalidValue(path, text, "can only be set for deprecated versions")];
  const errors: FieldError[] = [];
  if (text.length > warningLengthMax) errors.push(invalidValue(path, text, "must be <= 256 characters long"));
  if (text === "") errors.push(invalidValue(path, text, "must not be an empty string"));
  const at = text.search(/[^\P{C}]|[^\P{Z} ]/u);
  if (at >= 0) {
    const why = "must only contain printable UTF-8 characters; non-printable character found at index";
    errors.push(invalidValue(path, text, `${why} ${at}`));
  }
  return errors;
}

/** Validates the parts of all versions. A part that is the same in all versions is validated once. */
function validateParts(versions: Versions, old: Versions): FieldError[] {
  // Skip unchanged schemas: they are valid, and large ones are slow to validate.
  const isUnchanged = ({ name, schema }: CustomResourceDefinitionVersion): boolean => {
    const before = old.find((version) => version.name === name);
    return before?.schema !== undefined && equalJson(before.schema, schema);
  };
  if (patternCostOf(versions.filter((version) => !isUnchanged(version))) > patternCostMax) {
    return [forbiddenField("spec.versions", "the patterns in the schemas are too large")];
  }
  const each = <Part extends "schema" | "subresources" | "additionalPrinterColumns" | "selectableFields">(
    part: Part,
    shared: string,
    validate: (version: CustomResourceDefinitionVersion, path: string) => FieldError[],
  ): FieldError[] => {
    const [first] = versions;
    const isShared = first?.[part] !== undefined && versions.every((version) => equalJson(version[part], first[part]));
    if (isShared) return validate(first, `spec.${shared}`);
    return versions.flatMap((version, index) => validate(version, `spec.versions[${index}].${part}`));
  };
  return [
    ...each("schema", "validation", (version, path) =>
      isUnchanged(version) ? [] : validateSchema(version, `${path}.openAPIV3Schema`),
    ),
    ...each("subresources", "subresources", validateSubresources),
    ...each("additionalPrinterColumns", "additionalPrinterColumns", validateColumns),
    ...each("selectableFields", "selectableFields", validateSelectableFields),
  ];
}

/** In CEL budget steps. Corresponds to about 2 s. */
const patternCostMax = 4_000_000;

function patternCostOf(versions: Versions): number {
  let cost = 0;
  for (const { schema } of versions) {
    someSubschema(schema?.openAPIV3Schema ?? {}, ({ pattern }) => {
      if (pattern) cost += regexCompileCost(pattern);
      return false;
    });
  }
  return cost;
}

/** Validates the names in the spec or status. All of them can be missing. */
function validateNames(names: Partial<CustomResourceDefinitionNames> | undefined, path: string): FieldError[] {
  if (names === undefined) return [];
  const { plural = "", singular = "", kind = "", listKind = "", shortNames = [], categories = [] } = names;
  const label = (value: string, field: string): FieldError[] => {
    const messages = value === "" ? [] : checkDns1035Label(value);
    return messages.length > 0 ? [invalidValue(`${path}.${field}`, value, messages.join(","))] : [];
  };
  const mixedCase = (value: string, field: string): FieldError[] => {
    const messages = value === "" ? [] : checkDns1035Label(value.toLowerCase());
    if (messages.length === 0) return [];
    const detail = `may have mixed case, but should otherwise match: ${messages.join(",")}`;
    return [invalidValue(`${path}.${field}`, value, detail)];
  };
  return [
    ...label(plural, "plural"),
    ...label(singular, "singular"),
    ...mixedCase(kind, "kind"),
    ...mixedCase(listKind, "listKind"),
    ...shortNames.flatMap((name, index) => label(name, `shortNames[${index}]`)),
    ...(kind !== "" && kind === listKind
      ? [invalidValue(`${path}.listKind`, listKind, "kind and listKind may not be the same")]
      : []),
    ...categories.flatMap((name, index) => label(name, `categories[${index}]`)),
  ];
}

/** These fields cannot change, because the keys of stored objects contain them. */
function validateFixed(
  { spec: next }: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition>,
): FieldError[] {
  const { spec } = old;
  return [
    ...(isConditionTrue(old.status?.conditions, "Established")
      ? [
          ...validateImmutable(next.scope, spec.scope, "spec.scope"),
          ...validateImmutable(next.names.kind, spec.names.kind, "spec.names.kind"),
        ]
      : []),
    ...validateImmutable(next.group, spec.group, "spec.group"),
    ...validateImmutable(next.names.plural, spec.names.plural, "spec.names.plural"),
  ];
}

function validateStoredVersions({ spec, status }: Draft<CustomResourceDefinition>): FieldError[] {
  const stored = status?.storedVersions ?? [];
  const path = "status.storedVersions";
  if (stored.length === 0) return [invalidValue(path, stored, "must have at least one stored version")];
  const versions = spec.versions ?? [];
  const storage = versions.find((version) => version.storage && !stored.includes(version.name));
  const errors = storage ? [invalidValue(path, stored, `must have the storage version ${storage.name}`)] : [];
  for (const [index, name] of stored.entries()) {
    if (versions.some((version) => version.name === name)) continue;
    const detail =
      `missing from spec.versions; ${name} was previously a storage version, and must remain in spec.versions until a ` +
      `storage migration ensures no data remains persisted in ${name} and removes ${name} from status.storedVersions`;
    errors.push(invalidValue(`${path}[${index}]`, name, detail));
  }
  return errors;
}

function validatePreservation(
  next: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition> | undefined,
): FieldError[] {
  if (!next.spec.preserveUnknownFields || old?.spec.preserveUnknownFields) return [];
  const detail =
    "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
  return [invalidValue("spec.preserveUnknownFields", true, detail)];
}

/** Reports an error only if the approval changed. */
function validateApproval(
  next: Draft<CustomResourceDefinition>,
  old: Draft<CustomResourceDefinition> | undefined,
): FieldError[] {
  const approval = apiApprovalOf(next.spec.group ?? "", next.metadata.annotations);
  const before = old && apiApprovalOf(old.spec.group ?? "", old.metadata.annotations);
  if (approval === undefined || approval.state === before?.state) return [];
  if (approval.state === "missing") return [required(apiApprovalFieldPath, approval.reason)];
  return approval.state === "invalid" ? [invalidValue(apiApprovalFieldPath, approval.text, approval.reason)] : [];
}
