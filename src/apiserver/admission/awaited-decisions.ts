/**
 * CEL evaluation is synchronous, but authorization webhooks are not. An expression that needs a webhook's decision is
 * aborted and re-evaluated once the decision is known.
 */
import type { Attributes } from "../authz/attributes.ts";
import type { Authorizer, AuthorizationDecision } from "../authz/authorizer.ts";
import type { UserInfo } from "../types.ts";

class Undecided extends Error {
  override readonly name = "Undecided";
  /** Resolves when the decision is known. */
  readonly decided: Promise<void>;

  constructor(decided: Promise<void>) {
    super("the expression exceeds the limit on authorization webhook calls");
    this.decided = decided;
  }
}

/** Maximum webhook decisions per evaluation. */
const decisionsMax = 64;

/** Returns a synchronous authorizer for use inside `withAuthorizerDecisions`. It requests each webhook decision only once. */
export function syncAuthorizer(
  authorize: Authorizer["authorize"],
): (user: UserInfo, attributes: Attributes) => AuthorizationDecision {
  const known = new Map<string, AuthorizationDecision>();
  return (user, attributes) => {
    const remembered = known.size === 0 ? undefined : known.get(keyOf(user, attributes));
    if (remembered !== undefined) return remembered;
    const deciding = authorize(user, attributes);
    if (!(deciding instanceof Promise)) return deciding;
    throw new Undecided(deciding.then((decision) => void known.set(keyOf(user, attributes), decision)));
  };
}

/**
 * Returns the key for an authorization check. Every check in one evaluation is for either the requesting user or a
 * ServiceAccount, so the username is enough to identify the subject.
 */
const keyOf = ({ username }: UserInfo, attributes: Attributes): string => JSON.stringify([username, attributes]);

/**
 * Runs `evaluate` until it has all the decisions that it needs. It may run several times, so it must have no side
 * effects.
 */
export async function withAuthorizerDecisions<Result>(evaluate: () => Result | Promise<Result>): Promise<Result> {
  for (let decisions = 0; ; decisions++) {
    try {
      return await evaluate();
    } catch (error) {
      if (!(error instanceof Undecided) || decisions === decisionsMax) throw error;
      await error.decided;
    }
  }
}
