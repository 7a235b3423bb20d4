import { validateOptionalOneOf } from "#api/meta/checks.ts";
import { defineResource } from "../../resource-definition.ts";
import type { MutatingWebhookConfiguration } from "#api/types/admissionregistration.v1.ts";
import { reinvocationPolicies } from "./rules.ts";
import { setWebhookDefaults, validateWebhooks, webhookColumns } from "./webhooks.ts";

export const mutatingWebhookConfigurations = defineResource<MutatingWebhookConfiguration>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "MutatingWebhookConfiguration",
  plural: "mutatingwebhookconfigurations",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  defaults: ({ webhooks }) => {
    for (const webhook of webhooks ?? []) {
      setWebhookDefaults(webhook);
      webhook.reinvocationPolicy ??= "Never";
    }
  },
  validate: ({ webhooks }) => [
    ...validateWebhooks(webhooks),
    ...(webhooks ?? []).flatMap(({ reinvocationPolicy }, index) =>
      validateOptionalOneOf(`webhooks[${index}].reinvocationPolicy`, reinvocationPolicy, reinvocationPolicies),
    ),
  ],
  columns: webhookColumns,
});
