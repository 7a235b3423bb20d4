/**
 * RBACEscalation: prevents users from granting permissions that they do not hold. Writing a role requires all its
 * permissions or the `escalate` verb. Writing a binding requires all its role's permissions or the `bind` verb on that
 * role.
 *
 * @see k8s.io/kubernetes/pkg/registry/rbac
 */
import { type Draft, forbidden, notFound, semanticallyEqual, type KubeObject } from "#api/index.ts";
import type { ClusterRole, PolicyRule, Role, RoleBinding, RoleRef } from "#api/types/rbac.v1.ts";
import { rbacGroup } from "../../authz/rbac-index.ts";
import { compactRules, uncoveredPolicyRules, quotedList, formatPolicyRule } from "../../authz/rule-cover.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

const roleResources: ReadonlySet<string> = new Set(["roles", "clusterroles"]);
const bindingResources: ReadonlySet<string> = new Set(["rolebindings", "clusterrolebindings"]);

export function rbacEscalation(context: PluginContext): AdmissionPlugin {
  return {
    name: "RBACEscalation",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    matches: ({ definition, subresource }) => definition.group === rbacGroup && subresource === "",
    async validate(request) {
      const { definition, user, object, old } = request;
      if (user.groups.includes("system:masters")) return;
      if (old !== undefined && isOnlyForGarbageCollection(object!, old)) return;
      if (roleResources.has(definition.plural)) await checkRole(context, request);
      else if (bindingResources.has(definition.plural)) await checkBinding(context, request);
    },
  };
}

async function checkRole(context: PluginContext, request: AdmissionRequest): Promise<void> {
  const { definition, namespace, name, operation, user, object, old } = request;
  const isNamed = operation === "UPDATE" || request.client?.hasNameInPath;
  const target = { group: rbacGroup, resource: definition.plural, namespace, name: isNamed ? name : "" };
  if (await context.allows(user, { type: "resource", verb: "escalate", ...target })) return;
  await confirmHeld(context, request, (object as Draft<Role>).rules ?? []);
  if (!isAggregated(object) && !isAggregated(old)) return;
  // An aggregated role can end up with any rule, because any role can be labeled to match its selector.
  const held = context.rulesHeld(user, namespace);
  if (uncoveredPolicyRules(held, everything).length === 0) return;
  throw forbidden(resourceName(definition), name, "must have cluster-admin privileges to use the aggregationRule");
}

const everything: readonly PolicyRule[] = [
  { verbs: ["*"], apiGroups: ["*"], resources: ["*"] },
  { verbs: ["*"], nonResourceURLs: ["*"] },
];

const isAggregated = (object: KubeObject | undefined): boolean =>
  (object as Draft<ClusterRole> | undefined)?.aggregationRule !== undefined;

async function checkBinding(context: PluginContext, request: AdmissionRequest): Promise<void> {
  const { namespace, user, object } = request;
  const { roleRef } = object as Draft<RoleBinding>;
  const resource = roleRef.kind === "Role" ? "roles" : "clusterroles";
  const target = { group: rbacGroup, resource, namespace, name: roleRef.name };
  if (await context.allows(user, { type: "resource", verb: "bind", ...target })) return;
  await confirmHeld(context, request, rulesOf(context, roleRef, namespace));
}

function rulesOf(context: PluginContext, { kind, name }: RoleRef, namespace: string) {
  const rules = context.rulesOfRole({ kind, name, namespace });
  if (rules !== undefined) return rules;
  throw notFound({ group: rbacGroup, resource: kind === "Role" ? "roles" : "clusterroles" }, name);
}

/** Limits the comparison of rules. A role with a thousand rules needs less than half of these steps. */
const stepsMax = 20_000_000;
/** About 10 ms. */
const stepsPerTurn = 1_000_000;

async function confirmHeld(
  context: PluginContext,
  { definition, namespace, name, user }: AdmissionRequest,
  rules: readonly PolicyRule[],
): Promise<void> {
  const held = context.rulesHeld(user, namespace);
  const budget = { steps: stepsMax };
  const missing: PolicyRule[] = [];
  let stepsAtYield = stepsMax;
  for (const rule of rules) {
    missing.push(...uncoveredPolicyRules(held, [rule], budget));
    if (budget.steps < 0) break;
    if (stepsAtYield - budget.steps < stepsPerTurn) continue;
    stepsAtYield = budget.steps;
    await context.yieldToEventLoop();
  }
  if (missing.length === 0 && budget.steps >= 0) return;
  if (missing.length === 0) {
    const why =
      "the role has too many rights to compare them with those of the user; split it, or use the verb escalate or bind";
    throw forbidden(resourceName(definition), name, why);
  }
  const texts = [...new Set(compactRules(missing).map(formatPolicyRule))].sort();
  if (budget.steps < 0) texts.push("and more");
  const who = `user ${JSON.stringify(user.username)} (groups=${quotedList(user.groups)})`;
  const why = `${who} is attempting to grant RBAC permissions not currently held:\n${texts.join("\n")}`;
  throw forbidden(resourceName(definition), name, why);
}

/**
 * The garbage collector must be able to update owner references and finalizers on roles whose permissions it does not
 * hold.
 */
function isOnlyForGarbageCollection(next: KubeObject, old: KubeObject): boolean {
  const { ownerReferences, finalizers, managedFields } = old.metadata;
  const metadata = { ...next.metadata, ownerReferences, finalizers, managedFields };
  return semanticallyEqual(
    { ...next, metadata },
    { ...old, metadata: { ...old.metadata, ownerReferences, finalizers, managedFields } },
  );
}
