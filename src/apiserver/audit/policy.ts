/** The audit policy (upstream's `audit.k8s.io/v1` Policy), and rule matching. Pure. */
import { configurationKind, type ConfigurationKind } from "#api/crd/index.ts";
import { checkDns1123Subdomain, type FieldError, invalidValue } from "#api/index.ts";
import type { RequestInfo, ResourceRequestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";

/** Each level includes everything that the previous levels log. */
export const auditLevels = ["None", "Metadata", "Request", "RequestResponse"] as const;
export type AuditLevel = (typeof auditLevels)[number];

export const auditStages = ["RequestReceived", "ResponseStarted", "ResponseComplete", "Panic"] as const;
export type AuditStage = (typeof auditStages)[number];

export interface AuditPolicy {
  /** The first matching rule wins. If none matches, the level is None. */
  readonly rules: readonly AuditPolicyRule[];
  readonly omitStages?: readonly AuditStage[];
  readonly omitManagedFields?: boolean;
}

/** An absent or empty list matches everything. */
export interface AuditPolicyRule {
  readonly level: AuditLevel;
  readonly users?: readonly string[];
  readonly userGroups?: readonly string[];
  readonly verbs?: readonly string[];
  readonly resources?: readonly GroupResources[];
  /** The empty string matches resources without a namespace. */
  readonly namespaces?: readonly string[];
  readonly nonResourceURLs?: readonly string[];
  /** Added to the policy's `omitStages`. */
  readonly omitStages?: readonly AuditStage[];
  readonly omitManagedFields?: boolean;
}

export interface GroupResources {
  /** `*` matches all groups. */
  readonly group?: string;
  /** An entry is `pods`, `pods/log`, `*`, or a wildcard on one side of the slash. */
  readonly resources?: readonly string[];
  readonly resourceNames?: readonly string[];
}

const texts = { type: "array", items: { type: "string" } };
const omitStages = { type: "array", items: { type: "string", enum: [...auditStages] } };
const omitManagedFields = { type: "boolean" };

export const auditPolicyConfigKind: ConfigurationKind<AuditPolicy> = configurationKind<AuditPolicy>({
  group: "audit.k8s.io",
  versions: ["v1"],
  kind: "Policy",
  schema: {
    type: "object",
    required: ["rules"],
    properties: {
      omitStages,
      omitManagedFields,
      rules: {
        type: "array",
        minItems: 1,
        items: {
          type: "object",
          required: ["level"],
          properties: {
            level: { type: "string", enum: [...auditLevels] },
            users: texts,
            userGroups: texts,
            verbs: texts,
            namespaces: texts,
            nonResourceURLs: texts,
            omitStages,
            omitManagedFields,
            resources: {
              type: "array",
              items: {
                type: "object",
                properties: { group: { type: "string" }, resources: texts, resourceNames: texts },
              },
            },
          },
        },
      },
    },
  },
  validate: ({ rules }) => rules.flatMap((rule, index) => ruleErrors(rule, `rules[${index}]`)),
});

function ruleErrors(
  { nonResourceURLs = [], resources = [], namespaces = [] }: AuditPolicyRule,
  path: string,
): FieldError[] {
  const errors = nonResourceURLs.flatMap((url, index) => urlErrors(url, `${path}.nonResourceURLs[${index}]`));
  for (const [index, each] of resources.entries()) errors.push(...resourceErrors(each, `${path}.resources[${index}]`));
  if (nonResourceURLs.length > 0 && resources.length + namespaces.length > 0) {
    const why = "rules cannot apply to both regular resources and non-resource URLs";
    errors.push(invalidValue(`${path}.nonResourceURLs`, nonResourceURLs, why));
  }
  return errors;
}

function urlErrors(url: string, path: string): FieldError[] {
  if (url === "*") return [];
  const errors: FieldError[] = [];
  if (!url.startsWith("/")) {
    errors.push(invalidValue(path, url, "non-resource URL rules must begin with a '/' character"));
  }
  if (url.slice(0, -1).includes("*")) {
    errors.push(invalidValue(path, url, "non-resource URL wildcards '*' must be the final character of the rule"));
  }
  return errors;
}

function resourceErrors({ group = "", resources = [], resourceNames = [] }: GroupResources, path: string) {
  const wrong = group === "" || group === "*" ? [] : checkDns1123Subdomain(group);
  const errors: FieldError[] = wrong.map((why) => invalidValue(`${path}.group`, group, why));
  if (resourceNames.length > 0 && resources.length === 0) {
    const why = "using resourceNames requires at least one resource";
    errors.push(invalidValue(`${path}.resourceNames`, resourceNames, why));
  }
  return errors;
}

/** How a request is logged. */
export interface RequestAuditConfig {
  readonly level: AuditLevel;
  readonly omitted: ReadonlySet<AuditStage>;
  readonly omitManagedFields: boolean;
}

/** `user` is undefined if authentication has failed. `name` also comes from the field selector of a list or watch. */
export type AuditPolicyEvaluator = (
  user: UserInfo | undefined,
  info: RequestInfo,
  name: () => string,
) => RequestAuditConfig;

export function compileAuditPolicy(policy: AuditPolicy): AuditPolicyEvaluator {
  const rules = policy.rules.map((rule) => ({ matches: compileRule(rule), treatment: treatmentOf(policy, rule) }));
  const otherwise = treatmentOf(policy, { level: "None" });
  return (user, info, name) => {
    for (const { matches, treatment } of rules) if (matches(user, info, name)) return treatment;
    return otherwise;
  };
}

function treatmentOf(policy: AuditPolicy, rule: AuditPolicyRule): RequestAuditConfig {
  return {
    level: rule.level,
    omitted: new Set([...(policy.omitStages ?? []), ...(rule.omitStages ?? [])]),
    omitManagedFields: rule.omitManagedFields ?? policy.omitManagedFields ?? false,
  };
}

type Matches = (user: UserInfo | undefined, info: RequestInfo, name: () => string) => boolean;

/** Checks the verb and user first, because they rule out most requests. */
function compileRule(rule: AuditPolicyRule): Matches {
  const verbs = setOf(rule.verbs);
  const users = setOf(rule.users);
  const groups = setOf(rule.userGroups);
  const target = compileTarget(rule);
  return (user, info, name) => {
    if (verbs !== undefined && !verbs.has(info.verb)) return false;
    if (users !== undefined && !(user && users.has(user.username))) return false;
    if (groups !== undefined && !user?.groups.some((group) => groups.has(group))) return false;
    return target(info, name);
  };
}

const setOf = (list: readonly string[] = []): ReadonlySet<string> | undefined =>
  list.length === 0 ? undefined : new Set(list);

function compileTarget({ namespaces: inNamespaces, resources = [], nonResourceURLs = [] }: AuditPolicyRule) {
  const namespaces = setOf(inNamespaces);
  if (namespaces !== undefined || resources.length > 0) {
    return (info: RequestInfo, name: () => string): boolean => {
      if (info.type !== "resource" || namespaces?.has(info.namespace) === false) return false;
      return resources.length === 0 || resources.some((each) => matchesResource(each, info, name));
    };
  }
  if (nonResourceURLs.length === 0) return () => true;
  return (info: RequestInfo): boolean =>
    info.type === "path" && nonResourceURLs.some((pattern) => matchesPath(pattern, info.path));
}

function matchesPath(pattern: string, path: string): boolean {
  return pattern.endsWith("*") ? path.startsWith(pattern.slice(0, -1)) : path === pattern;
}

type Resource = Pick<ResourceRequestInfo, "group" | "resource" | "subresource">;

/** Returns whether the policy wants to log bodies of at least some requests for the resource. */
export function auditsBodiesOf({ rules }: AuditPolicy, resource: Resource): boolean {
  for (const { level, resources = [], nonResourceURLs = [], ...conditions } of rules) {
    const matching = resources.find((each) => matchesResource({ ...each, resourceNames: [] }, resource, () => ""));
    if (nonResourceURLs.length > 0 || (resources.length > 0 && matching === undefined)) continue;
    if (auditLevels.indexOf(level) >= auditLevels.indexOf("Request")) return true;
    const { users, userGroups, verbs, namespaces } = conditions;
    // This rule matches every request for the resource, so later rules never apply.
    if (![users, userGroups, verbs, namespaces, matching?.resourceNames].some((list) => list?.length)) return false;
  }
  return false;
}

function matchesResource(
  { group = "", resources = [], resourceNames = [] }: GroupResources,
  info: Resource,
  name: () => string,
): boolean {
  if (group !== info.group && group !== "*") return false;
  if (resources.length === 0) return true;
  if (!resources.some((pattern) => matchesPattern(pattern, info))) return false;
  return resourceNames.length === 0 || resourceNames.includes(name());
}

function matchesPattern(pattern: string, { resource, subresource }: Resource): boolean {
  if (pattern === "*") return true;
  // `pods/*` also matches `pods`, as it does upstream.
  if (pattern.endsWith("/*")) return pattern.slice(0, -2) === resource;
  if (subresource === "") return pattern === resource;
  return pattern === `${resource}/${subresource}` || pattern === `*/${subresource}`;
}
