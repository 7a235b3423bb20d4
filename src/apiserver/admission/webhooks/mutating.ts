/**
 * MutatingAdmissionWebhook: calls the matching webhooks in sequence, so each sees the changes made by earlier ones. A
 * webhook with `reinvocationPolicy: IfNeeded` is called again if the object changes after its first call.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/webhook/mutating
 */
import { equalJson } from "#lib/base/index.ts";
import { applyPatch, internalError, kinds, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { isStoredKind, typeOfObject } from "../kinds.ts";
import { InvocationRound, type Reinvocation } from "../reinvocation.ts";
import { convertObject, replaceObjectContent } from "../versioned-request.ts";
import { callWebhook, matchWebhook, mayMatchWebhooks, type WebhookInvocation } from "./call-webhook.ts";
import { type AdmissionWebhook, webhookSources } from "./hooks.ts";

export function mutatingWebhooks(context: PluginContext): AdmissionPlugin {
  const hooks = webhookSources(context, kinds.mutatingWebhookConfigurations);
  return {
    name: "MutatingAdmissionWebhook",
    operations: ["CREATE", "UPDATE", "DELETE", "CONNECT"],
    configure: hooks.configure,
    matches: (request) => mayMatchWebhooks(context, hooks.of(request), request),
    admit: (request, reinvocation) => mutateAll(context, hooks.of(request), request, reinvocation),
  };
}

async function mutateAll(
  context: PluginContext,
  hooks: readonly AdmissionWebhook[],
  request: AdmissionRequest,
  reinvocation: Reinvocation,
): Promise<void> {
  const round = new InvocationRound(reinvocation, mutatingWebhooks, request.object);
  for (const [index, hook] of hooks.entries()) {
    if (!round.isDue(hook.id)) continue;
    const versioned = await matchWebhook(context, hook, request);
    if (versioned === undefined) continue;
    const auditKey = `mutation.webhook.admission.k8s.io/round_${Number(reinvocation.isSecondRound)}_index_${index}`;
    const hasChanged = await mutate(context, { hook, request, versioned, auditKey });
    request.client!.annotate(
      auditKey,
      JSON.stringify({ configuration: hook.configuration, webhook: hook.webhook.name, mutated: hasChanged }),
    );
    round.invoked(hook.id, { hasChanged, isReinvocable: hook.webhook.reinvocationPolicy === "IfNeeded" });
  }
  round.end(request.object);
}

/** Returns whether the webhook has changed the object. */
async function mutate(context: PluginContext, of: Omit<WebhookInvocation, "mayPatch">): Promise<boolean> {
  const { hook, request } = of;
  const { subresource } = request;
  const { definition, object } = of.versioned;
  const response = await callWebhook(context, { ...of, mayPatch: true });
  if (!response?.patch) return false;
  const patch = Uint8Array.fromBase64(response.patch);
  if (object === undefined || request.object === undefined) {
    const name = JSON.stringify(hook.webhook.name);
    const why = `admission webhook ${name} attempted to modify the object, which is not supported for this operation`;
    throw internalError(new Error(why));
  }
  const patched = patchedObject(object, patch, { definition, subresource });
  if (equalJson(object, patched)) return false;
  const back = { from: definition, to: request.definition, subresource };
  replaceObjectContent(request.object, await convertObject(context, patched, back));
  return true;
}

/** Decodes the patched object as if it came from a client: prunes unknown fields, then applies defaults. */
function patchedObject(
  original: KubeObject,
  patch: Uint8Array,
  of: { readonly definition: ResourceDefinition; readonly subresource: string },
): KubeObject {
  const type = typeOfObject(of);
  try {
    const { object } = applyPatch({
      contentType: "application/json-patch+json",
      original,
      patch,
      ...(type === undefined ? {} : { type }),
    });
    if (isStoredKind(of)) of.definition.defaults?.(object);
    return object;
  } catch (error) {
    throw internalError(error);
  }
}
