/**
 * CEL expressions run without waiting, but a webhook that authorizes takes time. So an expression that needs its
 * decision is interrupted, and evaluated anew once the decision is known.
 */
import type { Attributes } from "../authz/attributes.ts";
import type { Authorizer, Decision } from "../authz/authorizer.ts";
import type { UserInfo } from "../types.ts";

class Undecided extends Error {
  override readonly name = "Undecided";
  /** Resolves when the decision is known. */
  readonly decided: Promise<void>;

  constructor(decided: Promise<void>) {
    super("an expression needs more decisions of authorization webhooks than allowed");
    this.decided = decided;
  }
}

/** One evaluation may need at most this many decisions of webhooks. */
const decisionsMax = 64;

/** Returns an authorizer for use inside of `whenDecided`. Each decision of a webhook is asked for once. */
export function decideAtOnce(authorize: Authorizer["authorize"]): (user: UserInfo, attributes: Attributes) => Decision {
  const known = new Map<string, Decision>();
  return (user, attributes) => {
    const remembered = known.size === 0 ? undefined : known.get(keyOf(user, attributes));
    if (remembered !== undefined) return remembered;
    const deciding = authorize(user, attributes);
    if (!(deciding instanceof Promise)) return deciding;
    throw new Undecided(deciding.then((decision) => void known.set(keyOf(user, attributes), decision)));
  };
}

/** All checks of one evaluation are about the user of the request or about ServiceAccounts, so the name is enough. */
const keyOf = ({ username }: UserInfo, attributes: Attributes): string => JSON.stringify([username, attributes]);

/** `evaluate` can run several times, so it must have no effects. */
export async function whenDecided<Result>(evaluate: () => Result | Promise<Result>): Promise<Result> {
  for (let decisions = 0; ; decisions++) {
    try {
      return await evaluate();
    } catch (error) {
      if (!(error instanceof Undecided) || decisions === decisionsMax) throw error;
      await error.decided;
    }
  }
}
