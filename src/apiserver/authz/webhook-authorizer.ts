/**
 * The Webhook authorization mode, which sends a SubjectAccessReview to another server.
 *
 * @see k8s.io/apiserver/plugin/pkg/authorizer/webhook
 */
import { decodeParsedObject } from "#api/index.ts";
import { fromJson } from "#api/cel/index.ts";
import { runToCompletion, compileMatchConditions, conditionsMatch, ExpressionError } from "#api/policies/index.ts";
import type { SubjectAccessReview, SubjectAccessReviewStatus } from "#api/types/authorization.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { LoadingCache } from "#lib/cache/index.ts";
import type { AuthorizationWebhook } from "../auth-settings.ts";
import { reviewStatusOf, type SendReview } from "../outbound/review-server.ts";
import {
  matchConditionCelEnvironment,
  type AccessReviewSpec,
  accessReviewSpec,
  accessReviewCelType,
} from "./access-review.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizerMode, AuthorizationDecision } from "./authorizer.ts";

const cacheOptions = { name: "webhook-decisions", bytesMax: 16 * 1024 * 1024 };
/** Clients control request attributes, so, as upstream, decisions for longer ones are not cached. */
const attributeLengthMax = 10_000;

const noOpinion: AuthorizationDecision = { allowed: false, reason: "" };

export function createWebhookAuthorizer(
  webhook: AuthorizationWebhook,
  { send, world }: { readonly send: SendReview; readonly world: World },
): AuthorizerMode {
  const { name, server, timeoutMs, version, deniesOnFailure } = webhook;
  const named = webhook.matchConditions.map(({ expression }) => ({ name: "", expression }));
  const conditions = compileMatchConditions(named, matchConditionCelEnvironment);
  const answers = new LoadingCache<SubjectAccessReviewStatus>(world.clock, cacheOptions);
  let isFailing = false;
  const failed = (error: unknown): AuthorizationDecision => {
    const why = `authorizer ${name}: ${errorMessage(error)}`;
    if (!isFailing)
      world.log.warn("failed to call an authorization webhook", { webhook: name, error: errorMessage(error) });
    isFailing = true;
    return { ...noOpinion, error: why, ...(deniesOnFailure ? { denied: true } : {}) };
  };
  const ask = async (spec: AccessReviewSpec): Promise<SubjectAccessReviewStatus> => {
    const type = { apiVersion: `authorization.k8s.io/${version}`, kind: "SubjectAccessReview" };
    const answer = await send(server, { ...type, metadata: {}, spec: specIn(version, spec) }, { timeoutMs });
    isFailing = false;
    return readAnswer(answer, type);
  };
  return {
    authorize(user, attributes) {
      const spec = accessReviewSpec(user, attributes);
      try {
        if (!runToCompletion(conditionsMatch(conditions, { request: fromJson(spec, accessReviewCelType) }, "Fail")))
          return undefined;
      } catch (error) {
        if (error instanceof ExpressionError) return failed(error);
        throw error;
      }
      const isShort = lengthOf(attributes) < attributeLengthMax;
      const ttl = ({ allowed }: SubjectAccessReviewStatus) => (allowed ? webhook.authorizedMs : webhook.unauthorizedMs);
      const status = answers.get(
        JSON.stringify(spec),
        () => ask(spec),
        (answer) => (isShort ? ttl(answer) : 0),
      );
      return status instanceof Promise ? status.then(decisionOf, failed) : decisionOf(status);
    },
    rulesFor: () => ({
      resourceRules: [],
      nonResourceRules: [],
      problems: ["webhook authorizer does not support user rule resolution"],
    }),
  };
}

/** The field `groups` has another name in v1beta1. */
function specIn(version: string, spec: AccessReviewSpec): object {
  if (version !== "v1beta1") return spec;
  const { groups, ...rest } = spec;
  return { ...rest, group: groups };
}

function readAnswer(
  answer: unknown,
  type: { readonly apiVersion: string; readonly kind: string },
): SubjectAccessReviewStatus {
  const status = reviewStatusOf(answer, type);
  const review = { ...type, apiVersion: "authorization.k8s.io/v1", metadata: {}, spec: {}, status };
  return (
    decodeParsedObject<SubjectAccessReview>(review, "authorization/v1.SubjectAccessReview").object.status ?? {
      allowed: false,
    }
  );
}

function decisionOf({ allowed, denied, reason = "" }: SubjectAccessReviewStatus): AuthorizationDecision {
  if (allowed && denied) {
    const error = "webhook subject access review returned both allow and deny response";
    return { allowed: false, denied: true, reason, error };
  }
  return { allowed, reason, ...(denied ? { denied } : {}) };
}

function lengthOf(attributes: Attributes): number {
  if (attributes.type === "path") return attributes.verb.length + attributes.path.length;
  const { verb, group, version = "", resource, namespace, name, fieldSelector = "", labelSelector = "" } = attributes;
  return [verb, group, version, resource, namespace, name, fieldSelector, labelSelector].join("").length;
}
