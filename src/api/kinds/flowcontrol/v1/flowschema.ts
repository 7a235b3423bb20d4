import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateDns1123Label, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { findCondition } from "#api/meta/conditions.ts";
import { checkDns1123Label, checkDns1123Subdomain } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, statusOnlyStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type {
  FlowSchema,
  FlowSchemaSpec,
  NonResourcePolicyRule,
  PolicyRulesWithSubjects,
  ResourcePolicyRule,
  ServiceAccountSubject,
  Subject,
} from "#api/types/flowcontrol.v1.ts";
import { validateFlowConditions } from "./conditions.ts";
import { validateMandatoryFlowSchema } from "./mandatory.ts";

const defaultPrecedence = 1000;
const precedenceMax = 10_000;

export const flowSchemas = defineResource<FlowSchema>({
  group: "flowcontrol.apiserver.k8s.io",
  version: "v1",
  kind: "FlowSchema",
  plural: "flowschemas",
  namespaced: false,
  subresources: [statusSubresource("FlowSchema")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) spec.matchingPrecedence ||= defaultPrecedence;
  },
  ...statusOnlyStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ metadata, spec }) => {
    const name = metadata.name ?? "";
    const complete = spec ?? ({} as FlowSchemaSpec);
    return [...validateSpec(name, complete, "spec"), ...validateMandatoryFlowSchema(name, complete)];
  },
  validateStatusUpdate: ({ status }) => validateFlowConditions(status?.conditions),
  columns: [
    nameColumn,
    textColumn(
      "PriorityLevel",
      "Priority level of the requests",
      ({ spec }) => spec?.priorityLevelConfiguration?.name ?? "",
    ),
    textColumn("MatchingPrecedence", "Precedence among matching schemas; the lowest wins", ({ spec }) =>
      String(spec?.matchingPrecedence ?? 0),
    ),
    textColumn(
      "DistinguisherMethod",
      "How requests are divided into flows",
      ({ spec }) => spec?.distinguisherMethod?.type || "<none>",
    ),
    ageColumn,
    textColumn(
      "MissingPL",
      "Whether the priority level is missing",
      ({ status }) => findCondition(flowConditions(status?.conditions), "Dangling")?.status ?? "?",
    ),
  ],
});

function flowConditions(conditions: readonly { type?: string; status?: string }[] | undefined) {
  return conditions?.map(({ type = "", status = "" }) => ({ type, status }));
}

function validateSpec(name: string, spec: FlowSchemaSpec, path: string): FieldError[] {
  const { matchingPrecedence: precedence = 0, distinguisherMethod, priorityLevelConfiguration, rules = [] } = spec;
  const errors: FieldError[] = [];
  const refuse = (detail: string) => errors.push(invalidValue(`${path}.matchingPrecedence`, precedence, detail));
  if (precedence <= 0) refuse("must be a positive value");
  if (precedence > precedenceMax) refuse(`must not be greater than ${precedenceMax}`);
  if (precedence === 1 && name !== "exempt") refuse("only the schema named 'exempt' may have matchingPrecedence 1");
  if (distinguisherMethod && distinguisherMethod.type !== "ByUser" && distinguisherMethod.type !== "ByNamespace") {
    errors.push(notSupported(`${path}.distinguisherMethod.type`, distinguisherMethod, ["ByNamespace", "ByUser"]));
  }
  const level = priorityLevelConfiguration?.name ?? "";
  const field = `${path}.priorityLevelConfiguration.name`;
  if (level === "") errors.push(required(field, "must reference a priority level"));
  else errors.push(...validateDns1123Subdomain(level, field));
  return [...errors, ...rules.flatMap((rule, index) => validateRules(rule, `${path}.rules[${index}]`))];
}

function validateRules(rules: Partial<PolicyRulesWithSubjects>, path: string): FieldError[] {
  const { subjects = [], resourceRules = [], nonResourceRules = [] } = rules;
  const errors = subjects.flatMap((subject, index) => validateSubject(subject, `${path}.subjects[${index}]`));
  if (subjects.length === 0) errors.push(required(`${path}.subjects`, "subjects must contain at least one value"));
  if (resourceRules.length === 0 && nonResourceRules.length === 0) {
    errors.push(required(path, "at least one of resourceRules and nonResourceRules has to be non-empty"));
  }
  return [
    ...errors,
    ...resourceRules.flatMap((rule, index) => validateResourceRule(rule, `${path}.resourceRules[${index}]`)),
    ...nonResourceRules.flatMap((rule, index) => validateNonResourceRule(rule, `${path}.nonResourceRules[${index}]`)),
  ];
}

/** Maps each subject kind to the field that holds it. */
const subjectFields = { ServiceAccount: "serviceAccount", User: "user", Group: "group" } as const;

function validateSubject(subject: Subject, path: string): FieldError[] {
  const kind = subject.kind ?? "";
  if (!Object.hasOwn(subjectFields, kind)) {
    return [notSupported(`${path}.kind`, kind, ["Group", "ServiceAccount", "User"])];
  }
  const own = subjectFields[kind as keyof typeof subjectFields];
  const errors: FieldError[] = [];
  const field = `${path}.${own}`;
  if (!subject[own]) errors.push(required(field, `${own} is required when subject kind is '${kind}'`));
  else if (own === "serviceAccount") errors.push(...validateServiceAccount(subject.serviceAccount!, field));
  else if (!subject[own].name) errors.push(required(`${field}.name`));
  for (const [otherKind, other] of Object.entries(subjectFields)) {
    if (other === own || !subject[other]) continue;
    errors.push(forbiddenField(`${path}.${other}`, `${other} is forbidden when subject kind is not '${otherKind}'`));
  }
  return errors;
}

function validateServiceAccount(
  { name = "", namespace = "" }: Partial<ServiceAccountSubject>,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (name === "") errors.push(required(`${path}.name`));
  else if (name !== "*") errors.push(...toInvalidFieldErrors(`${path}.name`, name, checkDns1123Subdomain(name)));
  if (namespace === "") errors.push(required(`${path}.namespace`, "must specify namespace for service account"));
  else errors.push(...validateDns1123Label(namespace, `${path}.namespace`));
  return errors;
}

const verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];

/** At least one value is required. `*` matches all values, so it must be the only entry. */
function validateWildcards(
  values: readonly string[],
  path: string,
  words: { missing: string; others: string },
): FieldError[] {
  if (values.length === 0) return [required(path, words.missing)];
  if (values.length === 1 || !values.includes("*")) return [];
  return [invalidValue(path, values, `if '*' is present, must not specify other ${words.others}`)];
}

function validateVerbs(values: readonly string[], path: string): FieldError[] {
  const errors = validateWildcards(values, path, { missing: "verbs must contain at least one value", others: "verbs" });
  if (values.includes("*") || values.every((verb) => verbs.includes(verb))) return errors;
  return [...errors, notSupported(path, values, verbs)];
}

function validateResourceRule(rule: Partial<ResourcePolicyRule>, path: string): FieldError[] {
  const { apiGroups = [], resources = [], namespaces = [], clusterScope = false } = rule;
  const errors = [
    ...validateVerbs(rule.verbs ?? [], `${path}.verbs`),
    ...validateWildcards(apiGroups, `${path}.apiGroups`, {
      missing: "resource rules must supply at least one api group",
      others: "api groups",
    }),
    ...validateWildcards(resources, `${path}.resources`, {
      missing: "resource rules must supply at least one resource",
      others: "resources",
    }),
  ];
  if (namespaces.length === 0 && clusterScope) return errors;
  errors.push(
    ...validateWildcards(namespaces, `${path}.namespaces`, {
      missing: "resource rules that are not cluster scoped must supply at least one namespace",
      others: "namespaces",
    }),
  );
  if (namespaces.includes("*")) return errors;
  const intro = "each member of this list must be '*' or a DNS-1123 label; ";
  return [
    ...errors,
    ...namespaces.flatMap((namespace, index) =>
      checkDns1123Label(namespace).map((message) =>
        invalidValue(`${path}.namespaces[${index}]`, namespace, intro + message),
      ),
    ),
  ];
}

function validateNonResourceRule(rule: Partial<NonResourcePolicyRule>, path: string): FieldError[] {
  const urls = rule.nonResourceURLs ?? [];
  const errors = [
    ...validateVerbs(rule.verbs ?? [], `${path}.verbs`),
    ...validateWildcards(urls, `${path}.nonResourceURLs`, {
      missing: "nonResourceURLs must contain at least one value",
      others: "non-resource URLs",
    }),
  ];
  if (urls.includes("*")) return errors;
  for (const [index, url] of urls.entries()) {
    const problem = urlProblem(url);
    if (problem !== undefined) errors.push(invalidValue(`${path}.nonResourceURLs[${index}]`, url, problem));
  }
  return errors;
}

function urlProblem(url: string): string | undefined {
  if (url === "") return "must not be empty";
  if (!url.startsWith("/")) return "must start with slash";
  if (url.includes(" ")) return "must not contain white-space";
  if (url.includes("//")) return "must not contain double slash";
  const star = url.indexOf("*");
  return star < 0 || (url.endsWith("/*") && star === url.length - 1)
    ? undefined
    : "wildcard can only do suffix matching";
}
