/**
 * Defaulting and validation for validating and mutating policies and their bindings. The API server checks the
 * expressions with `api/policies`.
 */
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateDns1123Subdomain } from "#api/meta/checks.ts";
import { toInvalidFieldErrors } from "#api/meta/checks.ts";
import { formatLabelSelector, validateLabelSelector } from "#api/meta/labels.ts";
import { checkDns1035Label, checkDns1123Subdomain, checkPathSegment } from "#api/meta/names.ts";
import type { KubeObject } from "#api/meta/object.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type {
  MatchCondition,
  MatchResources,
  ParamKind,
  ParamRef,
  Variable,
} from "#api/types/admissionregistration.v1.ts";
import {
  setMatchResourcesDefaults,
  failurePolicies,
  validateMatchConditions,
  validateMatchResources,
} from "./rules.ts";

interface PolicySpec {
  failurePolicy?: "Fail" | "Ignore";
  paramKind?: ParamKind;
  matchConstraints?: MatchResources;
  matchConditions?: MatchCondition[];
  variables?: Variable[];
}

export function setAdmissionPolicyDefaults(spec: PolicySpec): void {
  spec.failurePolicy ??= "Fail";
  setMatchResourcesDefaults(spec.matchConstraints);
}

export function validatePolicy(spec: PolicySpec, path: string): FieldError[] {
  const { failurePolicy, paramKind, matchConstraints, matchConditions, variables } = spec;
  const errors: FieldError[] = [];
  if (failurePolicy === undefined) errors.push(required(`${path}.failurePolicy`));
  else if (!failurePolicies.includes(failurePolicy)) {
    errors.push(notSupported(`${path}.failurePolicy`, failurePolicy, failurePolicies));
  }
  if (paramKind) errors.push(...validateParamKind(paramKind, `${path}.paramKind`));
  if (!matchConstraints) errors.push(required(`${path}.matchConstraints`));
  else {
    errors.push(...validateMatchResources(matchConstraints, `${path}.matchConstraints`));
    // Expressions are type-checked against the resources that these rules name.
    if (!matchConstraints.resourceRules?.length) errors.push(required(`${path}.matchConstraints.resourceRules`));
  }
  return [
    ...errors,
    ...validateMatchConditions(matchConditions, `${path}.matchConditions`),
    ...(variables ?? []).flatMap((variable, index) => validateVariable(variable, `${path}.variables[${index}]`)),
  ];
}

function validateParamKind({ apiVersion = "", kind = "" }: ParamKind, path: string): FieldError[] {
  const errors =
    apiVersion === "" ? [required(`${path}.apiVersion`)] : validateGroupVersion(apiVersion, `${path}.apiVersion`);
  const field = `${path}.kind`;
  if (kind === "") return [...errors, required(field)];
  const messages = checkDns1035Label(kind.toLowerCase());
  if (messages.length === 0) return errors;
  const detail = `may have mixed case, but should otherwise match: ${messages.join(",")}`;
  return [...errors, invalidValue(field, kind, detail)];
}

function validateGroupVersion(text: string, path: string): FieldError[] {
  const parts = text.split("/");
  if (parts.length > 2) return [invalidValue(path, text, `unexpected GroupVersion string: ${text}`)];
  const version = parts.at(-1) ?? "";
  const group = parts.length === 2 ? (parts[0] ?? "") : "";
  const errors: FieldError[] = [];
  const groupMessages = group === "" ? [] : checkDns1123Subdomain(group);
  if (groupMessages.length > 0) errors.push(invalidValue(path, group, groupMessages.join(",")));
  if (version === "") return [...errors, invalidValue(path, text, "version must be specified")];
  const messages = checkDns1035Label(version);
  return messages.length === 0 ? errors : [...errors, invalidValue(path, version, messages.join(","))];
}

const identifier = /^[_a-zA-Z][_a-zA-Z0-9]*$/;
const reservedWords: ReadonlySet<string> = new Set(
  "true false null in as break const continue else for function if import let loop package namespace return var void while".split(
    " ",
  ),
);

function validateVariable({ name = "", expression = "" }: Partial<Variable>, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (name.trim() === "") errors.push(required(`${path}.name`, "name is not specified"));
  else if (!identifier.test(name) || reservedWords.has(name)) {
    errors.push(invalidValue(`${path}.name`, name, "name is not a valid CEL identifier"));
  }
  if (expression.trim() === "") errors.push(required(`${path}.expression`, "expression is not specified"));
  return errors;
}

interface BindingSpec {
  policyName?: string;
  paramRef?: ParamRef;
  matchResources?: MatchResources;
}

export function setPolicyBindingDefaults(spec: BindingSpec): void {
  setMatchResourcesDefaults(spec.matchResources);
}

export function validatePolicyBinding(
  { policyName, paramRef, matchResources }: BindingSpec,
  path: string,
): FieldError[] {
  return [
    ...(policyName ? validateDns1123Subdomain(policyName, `${path}.policyName`) : [required(`${path}.policyName`)]),
    ...(paramRef ? validateParamRef(paramRef, `${path}.paramRef`) : []),
    // Upstream's paths have this spelling.
    ...validateMatchResources(matchResources, `${path}.matchResouces`),
  ];
}

function validateParamRef(
  { name = "", selector, parameterNotFoundAction: action }: ParamRef,
  path: string,
): FieldError[] {
  const exclusive = "name and selector are mutually exclusive";
  const errors: FieldError[] = [];
  if (name !== "") {
    errors.push(...toInvalidFieldErrors(`${path}.name`, name, checkPathSegment(name)));
    if (selector) errors.push(forbiddenField(`${path}.name`, exclusive));
  }
  if (selector) {
    errors.push(...validateLabelSelector(selector, `${path}.selector`, { checkValues: true }));
    if (name !== "") errors.push(forbiddenField(`${path}.selector`, exclusive));
  }
  if (name === "" && !selector) errors.push(required(path, "one of name or selector must be specified"));
  const field = `${path}.parameterNotFoundAction`;
  if (!action) errors.push(required(field));
  else if (action !== "Deny" && action !== "Allow") errors.push(notSupported(field, action, ["Deny", "Allow"]));
  return errors;
}

export function formatParamKind(kind: ParamKind | undefined): string {
  return kind ? `${kind.apiVersion ?? ""}/${kind.kind ?? ""}` : "<unset>";
}

interface AnyBinding extends KubeObject {
  readonly spec?: BindingSpec;
}

export const policyBindingColumns: readonly TableColumn<AnyBinding>[] = [
  nameColumn,
  textColumn("PolicyName", "Name of the policy", ({ spec }) => spec?.policyName ?? ""),
  textColumn("ParamRef", "Objects that hold the parameters", ({ spec }) => paramRefText(spec?.paramRef)),
  ageColumn,
];

function paramRefText(reference: ParamRef | undefined): string {
  if (!reference) return "<unset>";
  const { name, namespace, selector } = reference;
  if (!name) return formatLabelSelector(selector);
  return namespace ? `${namespace}/${name}` : name;
}

/** A DELETE has no object to mutate. Rules already stored with this operation may keep it. */
export function validateMutatedOperations(path: string, next?: MatchResources, old?: MatchResources): FieldError[] {
  if (!namesDeletion(next) || namesDeletion(old)) return [];
  return [notSupported(`${path}.resourceRules.operations`, "DELETE", ["*", "CONNECT", "CREATE", "UPDATE"])];
}

const namesDeletion = ({ resourceRules = [] }: MatchResources = {}): boolean =>
  resourceRules.some(({ operations }) => operations?.includes("DELETE"));
