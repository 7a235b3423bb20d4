/** ValidatingAdmissionWebhook: all matching webhooks are called at the same time. One refusal refuses the request. */
import { kinds } from "#api/index.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";
import { callWebhook, matchWebhook, mayMatchWebhooks } from "./call-webhook.ts";
import { type Hook, webhookSources } from "./hooks.ts";

export function validatingWebhooks(context: PluginContext): AdmissionPlugin {
  const hooks = webhookSources(context, kinds.validatingWebhookConfigurations);
  return {
    name: "ValidatingAdmissionWebhook",
    operations: ["CREATE", "UPDATE", "DELETE", "CONNECT"],
    configure: hooks.configure,
    matches: (request) => mayMatchWebhooks(context, hooks.of(request), request),
    async validate(request) {
      const validateWith = async (hook: Hook) => {
        const versioned = await matchWebhook(context, hook, request);
        if (versioned !== undefined) await callWebhook(context, { hook, request, versioned, mayPatch: false });
      };
      const answers = await Promise.allSettled(hooks.of(request).map(validateWith));
      // The refusal is the first by order, not by time, so that the same request gets the same answer.
      const refusal = answers.find((answer) => answer.status === "rejected");
      if (refusal !== undefined) throw refusal.reason;
    },
  };
}
