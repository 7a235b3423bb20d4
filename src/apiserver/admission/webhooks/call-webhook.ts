/** Matches and calls one admission webhook, and handles its response or failure. */
import { forbidden, internalError, timeout } from "#api/index.ts";
import { conditionsMatch, ExpressionError } from "#api/policies/index.ts";
import type { AdmissionResponse } from "#api/types/admission.v1.ts";
import type { WebhookCallResult } from "../../metrics.ts";
import { resourceName } from "../../registry/keys.ts";
import { runYielding } from "../run-yielding.ts";
import { matchExceptNamespace, matchRequest } from "../matching.ts";
import { withAuthorizerDecisions } from "../awaited-decisions.ts";
import type { AdmissionRequest, PluginContext } from "../plugin.ts";
import { requestVariables } from "../request-variables.ts";
import { convertRequest, type VersionedRequest } from "../versioned-request.ts";
import type { AdmissionWebhook } from "./hooks.ts";
import { webhookDeniedError, preferredReviewVersion, parseAdmissionResponse, admissionReviewOf } from "./review.ts";

const timeoutDefaultSeconds = 10;

/**
 * A synchronous prefilter that returns false for nearly every request. Webhooks are never called for admission
 * configuration objects, so a broken configuration can always be fixed.
 */
export const mayMatchWebhooks = (
  context: PluginContext,
  hooks: readonly AdmissionWebhook[],
  request: AdmissionRequest,
): boolean => hooks.some(({ criteria }) => matchExceptNamespace(context, criteria, request) !== undefined);

/**
 * Returns the request in the version that the webhook has registered for, or undefined when the webhook does not match.
 */
export async function matchWebhook(
  context: PluginContext,
  hook: AdmissionWebhook,
  request: AdmissionRequest,
): Promise<VersionedRequest | undefined> {
  const definition = await matchRequest(context, hook.criteria, request);
  if (definition === undefined) return undefined;
  const versioned = await convertRequest(context, request, definition);
  return (await matchesConditions(context, hook, request, versioned)) ? versioned : undefined;
}

/** A condition that fails to evaluate rejects the request, unless the webhook has `failurePolicy: Ignore`. */
async function matchesConditions(
  context: PluginContext,
  { conditions, webhook }: AdmissionWebhook,
  request: AdmissionRequest,
  versioned: VersionedRequest,
): Promise<boolean> {
  if (conditions.length === 0) return true;
  try {
    const variables = await requestVariables(context, request, versioned);
    return await withAuthorizerDecisions(() =>
      runYielding(context, conditionsMatch(conditions, variables, webhook.failurePolicy)),
    );
  } catch (error) {
    if (!(error instanceof ExpressionError)) throw error;
    throw forbidden(resourceName(request.definition), request.name, error.message);
  }
}

export interface WebhookInvocation {
  readonly hook: AdmissionWebhook;
  readonly request: AdmissionRequest;
  readonly versioned: VersionedRequest;
  readonly mayPatch: boolean;
  /** Identifies the call in audit annotations, such as `mutation.webhook.admission.k8s.io/round_0_index_1`. */
  readonly auditKey: string;
}

/**
 * Throws if the webhook denies the request. Returns undefined if the call failed and `failurePolicy: Ignore` applies.
 */
export async function callWebhook(
  context: PluginContext,
  invocation: WebhookInvocation,
): Promise<AdmissionResponse | undefined> {
  const { clock, metrics } = context;
  const { hook, request, mayPatch } = invocation;
  const { operation } = request;
  const startMs = clock.monotonicMs();
  let result: WebhookCallResult["result"] = "rejected";
  try {
    const response = await review(context, invocation);
    result = response === undefined ? "failed open" : "allowed";
    return response;
  } finally {
    const type = mayPatch ? "admit" : "validating";
    const durationMs = clock.monotonicMs() - startMs;
    metrics.webhookCalled({ name: hook.webhook.name, type, operation, result, durationMs });
  }
}

async function review(
  context: PluginContext,
  { hook, request, versioned, mayPatch, auditKey }: WebhookInvocation,
): Promise<AdmissionResponse | undefined> {
  const { name } = hook.webhook;
  const client = request.client!;
  let response: AdmissionResponse;
  try {
    const uid = context.uuid();
    const apiVersion = preferredReviewVersion(hook.webhook.admissionReviewVersions);
    const answer = await send(
      context,
      hook,
      { ...admissionReviewOf(uid, request, versioned), apiVersion },
      client.signal,
    );
    response = parseAnswer(answer, { uid, mayPatch, apiVersion });
  } catch (error) {
    const failure = new Error(`failed calling webhook ${JSON.stringify(name)}: ${(error as Error).message}`);
    if (hook.webhook.failurePolicy !== "Ignore") throw internalError(failure);
    if (client.signal.aborted) throw timeout("request did not complete within requested timeout");
    client.annotate(`failed-open.${auditKey}`, name);
    context.log.warn("failed to call a webhook, ignoring because of its failurePolicy", { error: failure });
    return undefined;
  }
  for (const [key, value] of Object.entries(response.auditAnnotations ?? {})) client.annotate(`${name}/${key}`, value);
  for (const warning of response.warnings ?? []) request.warn(warning);
  if (!response.allowed) throw webhookDeniedError(name, response.status);
  return response;
}

async function send(
  { webhooks }: PluginContext,
  { webhook: { clientConfig, timeoutSeconds = timeoutDefaultSeconds } }: AdmissionWebhook,
  body: unknown,
  signal: AbortSignal,
): Promise<unknown> {
  try {
    return await webhooks.call({ clientConfig, body, timeoutMs: timeoutSeconds * 1000, signal });
  } catch (error) {
    throw new Error(`failed to call webhook: ${(error as Error).message}`, { cause: error });
  }
}

function parseAnswer(answer: unknown, of: Parameters<typeof parseAdmissionResponse>[1]): AdmissionResponse {
  try {
    return parseAdmissionResponse(answer, of);
  } catch (error) {
    throw new Error(`received invalid webhook response: ${(error as Error).message}`, { cause: error });
  }
}
