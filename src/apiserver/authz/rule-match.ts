/** Whether an RBAC rule allows a request. */
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import type { ResourceAttributes } from "./attributes.ts";

/** Ignores resourceNames: see `ruleAllowsResourceName`. */
export function matchesResource(
  rule: PolicyRule,
  { verb, group, resource }: Pick<ResourceAttributes, "verb" | "group" | "resource">,
): boolean {
  return (
    includesOrWildcard(rule.verbs, verb) &&
    includesOrWildcard(rule.apiGroups ?? [], group) &&
    hasResource(rule.resources ?? [], resource)
  );
}

/** List and create requests have no name, so a rule with resourceNames does not allow them. */
export function ruleAllowsResourceName(rule: PolicyRule, name: string): boolean {
  const names = rule.resourceNames ?? [];
  return names.length === 0 || names.includes(name);
}

export function matchesPath(rule: PolicyRule, verb: string, path: string): boolean {
  return (
    includesOrWildcard(rule.verbs, verb) && (rule.nonResourceURLs ?? []).some((pattern) => coversPath(pattern, path))
  );
}

/** `pattern` is a path, a prefix (`/healthz/*`) or `*`. */
function coversPath(pattern: string, path: string): boolean {
  return pattern === path || (pattern.endsWith("*") && path.startsWith(pattern.replace(/\*+$/, "")));
}

/** `*` matches everything, `*\/scale` that subresource of all resources, and `pods` no subresource. */
export function hasResource(list: readonly string[], resource: string): boolean {
  if (includesOrWildcard(list, resource)) return true;
  const slash = resource.indexOf("/");
  return slash >= 0 && list.includes(`*${resource.slice(slash)}`);
}

export const includesOrWildcard = (list: readonly string[], value: string): boolean =>
  list.includes(value) || list.includes("*");
