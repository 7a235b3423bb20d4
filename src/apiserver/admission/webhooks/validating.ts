/**
 * ValidatingAdmissionWebhook: calls all matching webhooks in parallel. Any denial rejects the request.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/webhook/validating
 */
import { kinds } from "#api/index.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";
import { callWebhook, matchWebhook, mayMatchWebhooks, type WebhookInvocation } from "./call-webhook.ts";
import { webhookSources } from "./hooks.ts";

export function validatingWebhooks(context: PluginContext): AdmissionPlugin {
  const hooks = webhookSources(context, kinds.validatingWebhookConfigurations);
  return {
    name: "ValidatingAdmissionWebhook",
    operations: ["CREATE", "UPDATE", "DELETE", "CONNECT"],
    configure: hooks.configure,
    matches: (request) => mayMatchWebhooks(context, hooks.of(request), request),
    async validate(request) {
      // Match all webhooks first, so that none has side effects for a request that a match condition rejects.
      const invocations: WebhookInvocation[] = [];
      for (const hook of hooks.of(request)) {
        const versioned = await matchWebhook(context, hook, request);
        const auditKey = `validating.webhook.admission.k8s.io/round_0_index_${invocations.length}`;
        if (versioned !== undefined) invocations.push({ hook, request, versioned, auditKey, mayPatch: false });
      }
      const answers = await Promise.allSettled(invocations.map((each) => callWebhook(context, each)));
      // Report the first denial in webhook order, not the fastest, so that the response is deterministic.
      const refusal = answers.find((answer) => answer.status === "rejected");
      if (refusal !== undefined) throw refusal.reason;
    },
  };
}
