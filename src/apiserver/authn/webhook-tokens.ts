/**
 * Authenticates tokens by sending a TokenReview to a webhook.
 *
 * @see k8s.io/apiserver/plugin/pkg/authenticator/token/webhook
 */
import { decodeParsedObject } from "#api/index.ts";
import type { TokenReview } from "#api/types/authentication.v1.ts";
import { type Clock, errorMessage } from "#lib/base/index.ts";
import { LoadingCache } from "#lib/cache/index.ts";
import type { TokenWebhook } from "../auth-settings.ts";
import { reviewStatusOf, type SendReview } from "../outbound/review-server.ts";
import {
  type AuthenticationResult,
  type TokenAuthenticator,
  TokenError,
  sanitizeExternalGroups,
} from "./token-authenticator.ts";

const timeoutMs = 10_000;
const cacheOptions = { name: "webhook-tokens", bytesMax: 16 * 1024 * 1024 };

/** `audiences` lists this API server's audiences, which are assumed if the webhook returns none. */
export function webhookTokenAuthenticator(
  { server, version, cacheMs }: TokenWebhook,
  of: { readonly send: SendReview; readonly clock: Clock; readonly audiences: readonly string[] },
): TokenAuthenticator {
  const answers = new LoadingCache<AuthenticationResult | TokenError>(of.clock, cacheOptions);
  const type = { apiVersion: `authentication.k8s.io/${version}`, kind: "TokenReview" };
  const review = async (token: string, audiences: readonly string[]): Promise<AuthenticationResult | TokenError> => {
    const answer = await of
      .send(server, { ...type, metadata: {}, spec: { token, audiences } }, { timeoutMs })
      .catch((error: unknown) => {
        throw new TokenError(`the webhook has not answered: ${errorMessage(error)}`, "unchecked");
      });
    return resultOf(readReview(answer, type), audiences, of.audiences);
  };
  return {
    async authenticate(token, audiences) {
      const cacheKey = JSON.stringify([token, audiences]);
      const result = await answers.get(
        cacheKey,
        () => review(token, audiences),
        () => cacheMs,
      );
      if (result instanceof TokenError) throw result;
      return result;
    },
  };
}

function readReview(answer: unknown, type: { readonly apiVersion: string; readonly kind: string }): TokenReview {
  try {
    // The status is the same in v1 and v1beta1.
    return decodeParsedObject<TokenReview>({ status: reviewStatusOf(answer, type) }, "authentication/v1.TokenReview")
      .object;
  } catch (error) {
    throw new TokenError(`the answer of the webhook is no TokenReview: ${errorMessage(error)}`, "unchecked");
  }
}

function resultOf(
  { status = {} }: TokenReview,
  wanted: readonly string[],
  implicit: readonly string[],
): AuthenticationResult | TokenError {
  const { authenticated, user = {}, error, audiences = [] } = status;
  if (!authenticated) return new TokenError(error || "the webhook does not know the token");
  const accepted = wanted.filter((each) => (audiences.length > 0 ? audiences : implicit).includes(each));
  if (accepted.length === 0) return new TokenError("the token is for other audiences");
  const { username = "", uid, groups = [], extra } = user;
  if (username === "") return new TokenError("the webhook has named no user");
  return {
    user: { username, groups: sanitizeExternalGroups(groups), ...(uid ? { uid } : {}), ...(extra ? { extra } : {}) },
    audiences: accepted,
  };
}
