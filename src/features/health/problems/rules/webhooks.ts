/** Admission webhooks that cannot be called, and so block requests. Webhooks with a URL are not checked. */
import { findCondition, isConditionTrue } from "#api/index.ts";
import { type CoreClusterState, problemObjectOf, type RuleContext } from "#api/problems/index.ts";
import type { HealthFinding } from "../definitions.ts";

export function* webhookProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const configurations = [
    ["ValidatingWebhookConfiguration", state.validatingWebhooks ?? []],
    ["MutatingWebhookConfiguration", state.mutatingWebhooks ?? []],
  ] as const;
  for (const [kind, all] of configurations) {
    for (const { metadata, webhooks = [] } of all) {
      if (!context.isOverdue(metadata.creationTimestamp)) continue;
      const blocking = webhooks.find(
        ({ failurePolicy, rules, clientConfig: { service } }) =>
          failurePolicy !== "Ignore" && rules?.length && service && isUnserved(service, state, context),
      );
      if (blocking === undefined) continue;
      const { namespace, name } = blocking.clientConfig.service!;
      const parameters = { webhook: blocking.name, service: `${namespace}/${name}`, resource: kind.toLowerCase() };
      yield { code: "WebhookUnavailable", object: problemObjectOf(kind, metadata), parameters };
    }
  }
}

function isUnserved(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  { services, pods }: CoreClusterState,
  context: RuleContext,
): boolean {
  if (services === undefined || pods === undefined || !context.hasNamespace(namespace)) return false;
  const service = services.find(({ metadata }) => metadata.namespace === namespace && metadata.name === name);
  if (service === undefined) return true;
  // The endpoints of a Service without a selector are managed by something else.
  const selector = Object.entries(service.spec?.selector ?? {});
  if (selector.length === 0) return false;
  return pods
    .filter(({ metadata }) => metadata.namespace === namespace)
    .filter(({ metadata }) => selector.every(([key, value]) => metadata.labels?.[key] === value))
    .every(({ metadata, status }) => {
      const since = findCondition(status?.conditions, "Ready")?.lastTransitionTime ?? metadata.creationTimestamp;
      return !isConditionTrue(status?.conditions, "Ready") && context.isOverdue(since);
    });
}
