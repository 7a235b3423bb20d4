/**
 * Matches webhooks, admission policies and policy bindings against a request, by rules, selectors and match policy.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/webhook/predicates
 */
import {
  notFound,
  type ResourceDefinition,
  type Selector,
  selectorFromLabelSelector,
  selectorMatches,
} from "#api/index.ts";
import type { MatchResources, NamedRuleWithOperations } from "#api/types/admissionregistration.v1.ts";
import type { AdmissionRequest, PluginContext } from "./plugin.ts";

export const admissionRegistrationGroup = "admissionregistration.k8s.io";

export interface MatchCriteria {
  readonly rules: readonly NamedRuleWithOperations[];
  readonly excluded?: readonly NamedRuleWithOperations[];
  readonly matchPolicy: string | undefined;
  readonly namespaceSelector: Selector;
  readonly objectSelector: Selector;
}

export function matchCriteriaOf(
  {
    matchPolicy,
    namespaceSelector,
    objectSelector,
  }: Pick<MatchResources, "matchPolicy" | "namespaceSelector" | "objectSelector">,
  rules: MatchCriteria["rules"],
  excluded?: MatchCriteria["rules"],
): MatchCriteria {
  return {
    rules,
    matchPolicy,
    namespaceSelector: selectorFromLabelSelector(namespaceSelector ?? {}),
    objectSelector: selectorFromLabelSelector(objectSelector ?? {}),
    ...(excluded ? { excluded } : {}),
  };
}

/**
 * Returns the definition for which the criteria match: the request's own, or an equivalent one in another version or
 * group. Returns undefined when they do not match.
 */
export async function matchRequest(
  context: PluginContext,
  criteria: MatchCriteria,
  request: AdmissionRequest,
): Promise<ResourceDefinition | undefined> {
  const definition = matchExceptNamespace(context, criteria, request);
  if (definition === undefined) return undefined;
  const isMatch = await namespaceMatches(context, criteria.namespaceSelector, request);
  return isMatch ? definition : undefined;
}

/**
 * Like `matchRequest`, but ignores the namespace selector. That makes it synchronous, so most requests pass admission
 * without awaiting.
 */
export function matchExceptNamespace(
  context: PluginContext,
  { rules, excluded = [], objectSelector, matchPolicy }: MatchCriteria,
  request: AdmissionRequest,
): ResourceDefinition | undefined {
  const { isForAnyName = false } = request;
  const name = requestObjectName(request);
  const matchesName = ({ resourceNames = [] }: NamedRuleWithOperations) =>
    resourceNames.length === 0 || resourceNames.includes(name);
  const included = isForAnyName ? rules : rules.filter(matchesName);
  const definition = matchRules(context, { rules: included, matchPolicy }, request);
  if (definition === undefined || !objectMatches(objectSelector, request)) return undefined;
  // With `isForAnyName`, the request represents objects of every name. A rule that excludes only specific names does
  // not exclude such a request.
  const excluding = excluded.filter((rule) => matchesName(rule) && !(isForAnyName && rule.resourceNames?.length));
  return matchRules(context, { rules: excluding, matchPolicy }, request) ? undefined : definition;
}

function matchRules(
  { equivalents }: PluginContext,
  { rules, matchPolicy }: Pick<MatchCriteria, "rules" | "matchPolicy">,
  request: AdmissionRequest,
): ResourceDefinition | undefined {
  const { definition } = request;
  if (rules.some((rule) => ruleMatches(rule, request, definition))) return definition;
  if (matchPolicy === "Exact" || rules.length === 0) return undefined;
  const others = equivalents(definition);
  if (others.length === 0) return undefined;
  for (const rule of rules) {
    const found = others.find((each) => ruleMatches(rule, request, each));
    if (found !== undefined) return found;
  }
  return undefined;
}

function ruleMatches(
  rule: NamedRuleWithOperations,
  request: AdmissionRequest,
  definition: ResourceDefinition,
): boolean {
  return (
    includes(rule.operations, request.operation) &&
    includes(rule.apiGroups, definition.group) &&
    includes(rule.apiVersions, definition.version) &&
    (rule.scope === undefined || rule.scope === "*" || (rule.scope === "Namespaced") === definition.namespaced) &&
    (rule.resources ?? []).some((each) => resourceMatches(each, definition.plural, request.subresource))
  );
}

const includes = (values: readonly string[] | undefined, value: string): boolean =>
  values !== undefined && (values.includes("*") || values.includes(value));

/**
 * A pattern has one of the forms `pods`, `pods/status`, `pods/*`, `*` (no subresource), `*\/scale`, `*\/*`
 * (everything).
 */
function resourceMatches(pattern: string, resource: string, subresource: string): boolean {
  const slash = pattern.indexOf("/");
  const resourcePattern = slash < 0 ? pattern : pattern.slice(0, slash);
  const subresourcePattern = slash < 0 ? "" : pattern.slice(slash + 1);
  return (
    (resourcePattern === "*" || resourcePattern === resource) &&
    (subresourcePattern === "*" || subresourcePattern === subresource)
  );
}

const isNamespace = ({ group, plural }: ResourceDefinition): boolean => group === "" && plural === "namespaces";

/**
 * Returns the request's namespace. For a Namespace it is the object's own name, and for other cluster-scoped objects it
 * is empty.
 */
export const requestNamespaceOf = ({ definition, namespace, name }: AdmissionRequest): string =>
  isNamespace(definition) ? name : namespace;

/** Returns an empty string while the object has only a `generateName`. */
export function requestObjectName({ object, old, name }: AdmissionRequest): string {
  // Connect options, such as PodExecOptions, have no metadata.
  const metadata = (object ?? old)?.metadata;
  return metadata === undefined ? name : (metadata.name ?? "");
}

/** Cluster-scoped objects match every namespace selector. Throws NotFound if the namespace does not exist. */
async function namespaceMatches(
  context: PluginContext,
  selector: Selector,
  request: AdmissionRequest,
): Promise<boolean> {
  const name = requestNamespaceOf(request);
  if (selector.length === 0 || name === "") return true;
  // A Namespace that is being written is matched by its new labels.
  const isWritten = isNamespace(request.definition) && request.subresource === "" && request.object !== undefined;
  const namespace = isWritten ? request.object : await context.namespace(name);
  if (namespace === undefined) throw notFound({ group: "", resource: "namespaces" }, name);
  return selectorMatches(selector, namespace.metadata.labels);
}

/** Either the old or the new object has to match. */
function objectMatches(selector: Selector, { object, old }: AdmissionRequest): boolean {
  if (selector.length === 0) return true;
  return [object, old].some((each) => each?.metadata !== undefined && selectorMatches(selector, each.metadata.labels));
}
