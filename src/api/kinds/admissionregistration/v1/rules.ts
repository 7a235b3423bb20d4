/** Defaulting and validation for the request-matching fields that webhooks and policies share. */
import { duplicateChecker } from "#lib/base/index.ts";
import { validateOptionalOneOf, validateQualifiedName } from "#api/meta/checks.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { duplicate, invalidValue, notSupported, required, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  MatchCondition,
  MatchResources,
  NamedRuleWithOperations,
  RuleWithOperations,
} from "#api/types/admissionregistration.v1.ts";

export const failurePolicies = ["Fail", "Ignore"];
export const matchPolicies = ["Equivalent", "Exact"];
export const reinvocationPolicies = ["IfNeeded", "Never"];
const operations = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
const scopes = ["*", "Cluster", "Namespaced"];
const matchConditionsMax = 64;

export function setAdmissionRuleDefaults(rules: readonly RuleWithOperations[] | undefined): void {
  for (const rule of rules ?? []) rule.scope ??= "*";
}

/** Policies and their bindings share these defaults. */
export function setMatchResourcesDefaults(resources: MatchResources | undefined): void {
  if (!resources) return;
  resources.matchPolicy ??= "Equivalent";
  resources.namespaceSelector ??= {};
  resources.objectSelector ??= {};
  setAdmissionRuleDefaults(resources.resourceRules);
  setAdmissionRuleDefaults(resources.excludeResourceRules);
}

export function validateAdmissionRules(rules: readonly RuleWithOperations[] | undefined, path: string): FieldError[] {
  return (rules ?? []).flatMap((rule, index) => validateRule(rule, `${path}[${index}]`));
}

/** `*` matches all values, so it must be the only entry. */
function validateSoleWildcard(values: readonly string[], path: string, what: string): FieldError[] {
  if (values.length < 2 || !values.includes("*")) return [];
  return [invalidValue(path, values, `if '*' is present, must not specify other ${what}`)];
}

function validateRule(rule: RuleWithOperations, path: string): FieldError[] {
  const { apiGroups = [], apiVersions = [], resources = [], scope } = rule;
  const chosen: readonly string[] = rule.operations ?? [];
  return [
    ...(chosen.length === 0 ? [required(`${path}.operations`)] : []),
    ...validateSoleWildcard(chosen, `${path}.operations`, "operations"),
    ...chosen.flatMap((each, index) =>
      operations.includes(each) ? [] : [notSupported(`${path}.operations[${index}]`, each, operations)],
    ),
    ...(apiGroups.length === 0 ? [required(`${path}.apiGroups`)] : []),
    ...validateSoleWildcard(apiGroups, `${path}.apiGroups`, "API groups"),
    ...(apiVersions.length === 0 ? [required(`${path}.apiVersions`)] : []),
    ...validateSoleWildcard(apiVersions, `${path}.apiVersions`, "API versions"),
    ...apiVersions.flatMap((version, index) => (version === "" ? [required(`${path}.apiVersions[${index}]`)] : [])),
    ...validateResources(resources, `${path}.resources`),
    ...validateOptionalOneOf(`${path}.scope`, scope, scopes),
  ];
}

// Entries look like `pods`, `pods/status`, `pods/*`, `*` or `*/scale`. A wildcard must not cover a later entry.
function validateResources(resources: readonly string[], path: string): FieldError[] {
  const errors = resources.length === 0 ? [required(path)] : [];
  const wholeResources = new Set<string>();
  const wholeSubresources = new Set<string>();
  for (const [index, each] of resources.entries()) {
    const field = `${path}[${index}]`;
    if (each === "") errors.push(required(field));
    const slash = each.indexOf("/");
    if (slash < 0) continue;
    const resource = each.slice(0, slash);
    const subresource = each.slice(slash + 1);
    const refuse = (wildcard: string) =>
      errors.push(invalidValue(field, each, `if '${wildcard}' is present, must not specify ${each}`));
    if (wholeResources.has(resource)) refuse(`${resource}/*`);
    if (wholeSubresources.has(subresource)) refuse(`*/${subresource}`);
    if (subresource === "*") wholeResources.add(resource);
    if (resource === "*") wholeSubresources.add(subresource);
  }
  if (resources.length > 1 && resources.includes("*/*")) {
    errors.push(invalidValue(path, resources, "if '*/*' is present, must not specify other resources"));
  }
  if (resources.includes("*") && resources.some((each) => each !== "*" && each !== "" && !each.includes("/"))) {
    const detail = "if '*' is present, must not specify other resources without subresources";
    errors.push(invalidValue(path, resources, detail));
  }
  return errors;
}

export function validateMatchResources(resources: MatchResources | undefined, path: string): FieldError[] {
  if (!resources) return [];
  const { matchPolicy, namespaceSelector, objectSelector, resourceRules, excludeResourceRules } = resources;
  return [
    ...(matchPolicy === undefined ? [required(`${path}.matchPolicy`)] : []),
    ...validateOptionalOneOf(`${path}.matchPolicy`, matchPolicy, matchPolicies),
    ...(namespaceSelector ? [] : [required(`${path}.namespaceSelector`)]),
    ...validateLabelSelector(namespaceSelector, `${path}.namespaceSelector`, { checkValues: true }),
    ...(objectSelector ? [] : [required(`${path}.objectSelector`)]),
    ...validateLabelSelector(objectSelector, `${path}.objectSelector`, { checkValues: true }),
    ...validateNamedRules(resourceRules, `${path}.resourceRules`),
    ...validateNamedRules(excludeResourceRules, `${path}.excludeResourceRules`),
  ];
}

function validateNamedRules(rules: readonly NamedRuleWithOperations[] | undefined, path: string): FieldError[] {
  return (rules ?? []).flatMap((rule, index) => {
    const field = `${path}[${index}].resourceNames`;
    const names = rule.resourceNames ?? [];
    const isRepeated = duplicateChecker(names);
    return [
      ...names.flatMap((name, nameIndex) => [
        ...checkPathSegment(name).map((message) => invalidValue(`${field}[${nameIndex}]`, name, message)),
        ...(isRepeated(nameIndex) ? [duplicate(`${field}[${nameIndex}]`, name)] : []),
      ]),
      ...validateRule(rule, `${path}[${index}]`),
    ];
  });
}

export function validateMatchConditions(conditions: readonly MatchCondition[] | undefined, path: string): FieldError[] {
  const list = conditions ?? [];
  const isRepeated = duplicateChecker(list.map(({ name = "" }) => name));
  return [
    ...(list.length > matchConditionsMax ? [tooMany(path, list.length, matchConditionsMax)] : []),
    ...list.flatMap(({ expression = "", name = "" }, index) => {
      const field = `${path}[${index}]`;
      return [
        ...(expression.trim() === "" ? [required(`${field}.expression`)] : []),
        ...(name === "" ? [required(`${field}.name`)] : validateQualifiedName(name, `${field}.name`)),
        ...(name !== "" && isRepeated(index) ? [duplicate(`${field}.name`, name)] : []),
      ];
    }),
  ];
}
