/** The webhooks of all configurations, in the order in which they are called. */
import type { Draft, ResourceDefinition } from "#api/index.ts";
import type {
  MutatingWebhook,
  MutatingWebhookConfiguration,
  ValidatingWebhook,
  ValidatingWebhookConfiguration,
} from "#api/types/admissionregistration.v1.ts";
import { compileMatchConditions, policyEnvironmentOf, type MatchConditions } from "#api/policies/index.ts";
import { type MatchCriteria, admissionRegistrationGroup, matchCriteriaOf } from "../matching.ts";
import type { PluginContext } from "../plugin.ts";
import { type AdmissionSources, createAdmissionSources } from "../static/sources.ts";

export interface AdmissionWebhook {
  /** Unique, unlike the webhook's name. */
  readonly id: string;
  readonly configuration: string;
  readonly webhook: ValidatingWebhook & Pick<MutatingWebhook, "reinvocationPolicy">;
  readonly criteria: MatchCriteria;
  readonly conditions: MatchConditions;
}

const environment = policyEnvironmentOf({});

/** `definition` is the mutating or validating webhook configuration resource. */
export function webhookSources(
  context: PluginContext,
  definition: ResourceDefinition,
): AdmissionSources<AdmissionWebhook> {
  return createAdmissionSources(context, {
    kind: "WebhookAdmissionConfiguration",
    definitions: [definition],
    compile: ({ derived }) => derived({ group: admissionRegistrationGroup, resource: definition.plural }, hooksOf),
    isExempt: (request) => request.definition.group === admissionRegistrationGroup,
  });
}

/** Expects `configurations` sorted by name. */
function hooksOf(
  configurations: readonly (Draft<MutatingWebhookConfiguration> | Draft<ValidatingWebhookConfiguration>)[],
): readonly AdmissionWebhook[] {
  return configurations.flatMap(({ metadata, webhooks = [] }) =>
    webhooks.map((webhook) => ({
      id: `${metadata.name}/${webhook.name}`,
      configuration: metadata.name!,
      webhook,
      criteria: matchCriteriaOf(webhook, webhook.rules ?? []),
      conditions: compileMatchConditions(webhook.matchConditions, environment),
    })),
  );
}
