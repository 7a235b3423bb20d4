import { defineResource } from "../../resource-definition.ts";
import type { ValidatingWebhookConfiguration } from "#api/types/admissionregistration.v1.ts";
import { setWebhookDefaults, validateWebhooks, webhookColumns } from "./webhooks.ts";

export const validatingWebhookConfigurations = defineResource<ValidatingWebhookConfiguration>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "ValidatingWebhookConfiguration",
  plural: "validatingwebhookconfigurations",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  defaults: ({ webhooks }) => webhooks?.forEach(setWebhookDefaults),
  validate: ({ webhooks }) => validateWebhooks(webhooks),
  columns: webhookColumns,
});
