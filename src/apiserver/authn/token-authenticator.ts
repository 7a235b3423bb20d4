/** Who the owner of a bearer token is: each kind of token has an authenticator. */
import type { UserInfo } from "../types.ts";

export interface TokenAuthenticator {
  /**
   * Returns undefined for a token of another kind: the next authenticator is asked. Throws or rejects with TokenError
   * for an invalid token. The token must be for one of `audiences`.
   */
  authenticate(
    token: string,
    audiences: readonly string[],
  ): Authenticated | undefined | Promise<Authenticated | undefined>;
}

export interface Authenticated {
  readonly user: UserInfo;
  /** The list has those of the wanted audiences that the token is for. */
  readonly audiences: readonly string[];
}

const authenticatedGroup = "system:authenticated";

/** Only certificates of this cluster can have groups with this prefix. They prove that a node has joined. */
export const ownGroupPrefix = "kubun:";

export const withAuthenticated = (groups: readonly string[]): readonly string[] => [
  ...new Set([...groups, authenticatedGroup]),
];

/** Returns the groups that a user may keep when another server vouches for the user. */
export const foreignGroups = (groups: readonly string[]): readonly string[] =>
  withAuthenticated(groups.filter((group) => !group.startsWith(ownGroupPrefix)));

/** A TokenError says why a token is invalid. Clients see it only in the answer to a TokenReview. */
export class TokenError extends Error {
  override readonly name = "TokenError";
  /** `of` is `own` if this cluster has issued the token, so that no other authenticator may see it. */
  readonly of: "own" | "other";

  constructor(message: string, of: TokenError["of"] = "other") {
    super(message);
    this.of = of;
  }
}
