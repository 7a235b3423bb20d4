/**
 * Role-based access control: a request is allowed if a role that is bound to the user or its groups allows it.
 *
 * @see k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac
 */
import type { UserInfo } from "../types.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizerMode, AuthorizationDecision, GrantedRules } from "./authorizer.ts";
import { formatRbacGrant, type RbacGrant, type BoundPolicyRule, type RbacIndex } from "./rbac-index.ts";
import { ruleAllowsResourceName, matchesPath, matchesResource } from "./rule-match.ts";

export function createRbacAuthorizer(index: RbacIndex): AuthorizerMode {
  return {
    authorize: (user, attributes) => decide(index, user, attributes),
    rulesFor: (user, namespace) => rulesFor(index, user, namespace),
  };
}

function decide(index: RbacIndex, user: UserInfo, attributes: Attributes): AuthorizationDecision {
  const isPath = attributes.type === "path";
  const effectiveRules = index.effectiveRulesOf(user, isPath ? "" : attributes.namespace);
  const held = effectiveRules.rules.find(({ rule }) =>
    isPath
      ? matchesPath(rule, attributes.verb, attributes.path)
      : matchesResource(rule, attributes) && ruleAllowsResourceName(rule, attributes.name),
  );
  if (held !== undefined) return new AllowedBy(held.grant);
  return {
    allowed: false,
    reason: effectiveRules.problems.length === 0 ? "" : `RBAC: ${aggregate(effectiveRules.problems)}`,
  };
}

/** Computes its reason lazily, because most callers never read it. */
class AllowedBy implements AuthorizationDecision {
  readonly allowed = true;
  readonly #grant: RbacGrant;

  constructor(grant: RbacGrant) {
    this.#grant = grant;
  }

  get reason(): string {
    return `RBAC: allowed by ${formatRbacGrant(this.#grant)}`;
  }
}

const aggregate = (problems: readonly string[]): string =>
  problems.length === 1 ? problems[0]! : `[${problems.join(", ")}]`;

function rulesFor(index: RbacIndex, user: UserInfo, namespace: string): GrantedRules {
  const { rules, problems } = index.effectiveRulesOf(user, namespace);
  return {
    resourceRules: rules.flatMap(resourceRule),
    nonResourceRules: rules.flatMap(({ rule: { verbs, nonResourceURLs = [] } }) =>
      nonResourceURLs.length === 0 ? [] : [{ verbs, nonResourceURLs }],
    ),
    problems,
  };
}

function resourceRule({ rule }: BoundPolicyRule): GrantedRules["resourceRules"] {
  const { verbs, apiGroups = [], resources = [], resourceNames = [] } = rule;
  if (resources.length === 0) return [];
  return [{ verbs, apiGroups, resources, ...(resourceNames.length === 0 ? {} : { resourceNames }) }];
}
