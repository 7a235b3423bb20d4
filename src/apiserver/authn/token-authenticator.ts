/** The bearer token authenticator interface. Each kind of token has one implementation. */
import type { UserInfo } from "../types.ts";

export interface TokenAuthenticator {
  /**
   * Returns undefined for a different kind of token, so that the next authenticator is tried. Throws or rejects with
   * TokenError for an invalid token. The token must be for one of `audiences`.
   */
  authenticate(
    token: string,
    audiences: readonly string[],
  ): AuthenticationResult | undefined | Promise<AuthenticationResult | undefined>;
}

export interface AuthenticationResult {
  readonly user: UserInfo;
  /** The requested audiences that the token is valid for. */
  readonly audiences: readonly string[];
  readonly auditAnnotation?: { readonly key: string; readonly value: string } | undefined;
}

const authenticatedGroup = "system:authenticated";

/** Only certificates of this cluster can have groups with this prefix. They prove that a node has joined. */
export const reservedGroupPrefix = "kubun:";

export const withAuthenticatedGroup = (groups: readonly string[]): readonly string[] =>
  groups.includes("system:unauthenticated") ? groups : [...new Set([...groups, authenticatedGroup])];

/** Returns the groups that an externally authenticated user may keep. */
export const sanitizeExternalGroups = (groups: readonly string[]): readonly string[] =>
  withAuthenticatedGroup(groups.filter((group) => !group.startsWith(reservedGroupPrefix)));

/** The reason that a token is invalid. Clients see it only in a TokenReview response. */
export class TokenError extends Error {
  override readonly name = "TokenError";
  /**
   * `own` if this cluster issued the token, in which case it must not be passed to any other authenticator. `unchecked`
   * if the server that knows the token gave no answer.
   */
  readonly of: "own" | "other" | "unchecked";

  constructor(message: string, of: TokenError["of"] = "other") {
    super(message);
    this.of = of;
  }
}
