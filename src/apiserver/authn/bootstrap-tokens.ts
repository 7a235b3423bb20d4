/**
 * Authenticates bootstrap tokens (`abcdef.0123456789abcdef`), which a new node uses to request its certificate. They
 * are stored in kube-system as Secrets of type `bootstrap.kubernetes.io/token`. Pure.
 *
 * @see k8s.io/kubernetes/plugin/pkg/auth/authenticator/token/bootstrap
 */
import { type KubeObject, parseTime } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import type { UserInfo } from "../types.ts";
import { type TokenAuthenticator, TokenError, withAuthenticatedGroup } from "./token-authenticator.ts";

export interface BootstrapTokensOptions {
  readonly findSecret: (name: string) => DeepReadonly<KubeObject> | undefined;
  readonly nowMs: () => number;
  readonly audiences: readonly string[];
}

const secretType = "bootstrap.kubernetes.io/token";

export function bootstrapTokenAuthenticator(options: BootstrapTokensOptions): TokenAuthenticator {
  const { findSecret, nowMs } = options;
  return {
    authenticate(token, audiences) {
      const [, id, secret] = /^([a-z0-9]{6})\.([a-z0-9]{16})$/.exec(token) ?? [];
      if (id === undefined || secret === undefined) return undefined;
      const accepted = audiences.filter((each) => options.audiences.includes(each));
      const stored = findSecret(`bootstrap-token-${id}`) as Secret | undefined;
      if (stored === undefined) return undefined;
      const user = userOf(stored, nowMs());
      if (user === undefined || !equalTexts(user.secret, secret) || user.id !== id || accepted.length === 0) {
        throw new TokenError("invalid bootstrap token", "own");
      }
      return { user: user.info, audiences: accepted };
    },
  };
}

/** Returns undefined if the Secret is not usable for authentication. */
function userOf(
  secret: Secret | undefined,
  nowMs: number,
): { readonly id: string; readonly secret: string; readonly info: UserInfo } | undefined {
  if (secret?.type !== secretType || secret.metadata.deletionTimestamp !== undefined) return undefined;
  const field = (name: string): string => decode(secret.data?.[name]);
  const id = field("token-id");
  const isUsable = id !== "" && field("token-secret") !== "" && field("usage-bootstrap-authentication") === "true";
  const groups = extraGroups(field("auth-extra-groups"));
  if (!isUsable || groups === undefined || isExpired(field("expiration"), nowMs)) return undefined;
  return {
    id,
    secret: field("token-secret"),
    info: {
      username: `system:bootstrap:${id}`,
      groups: withAuthenticatedGroup(["system:bootstrappers", ...groups]),
    },
  };
}

/** Constant-time string comparison. */
function equalTexts(secret: string, given: string): boolean {
  let difference = secret.length ^ given.length;
  for (let index = 0; index < given.length; index++) difference |= secret.charCodeAt(index) ^ given.charCodeAt(index);
  return difference === 0;
}

/** An unparsable time counts as expired. */
const isExpired = (expiration: string, nowMs: number): boolean =>
  expiration !== "" && !((parseTime(expiration) ?? -Infinity) > nowMs);

/** Returns undefined if any group is not allowed for bootstrap tokens. */
function extraGroups(text: string): readonly string[] | undefined {
  const groups = text.split(",").filter((group) => group !== "");
  return groups.every((group) => /^system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]$/.test(group)) ? groups : undefined;
}

function decode(value: string | undefined): string {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(value ?? ""));
  } catch {
    return "";
  }
}
