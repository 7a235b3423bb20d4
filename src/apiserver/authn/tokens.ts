/**
 * Authenticates bearer tokens by trying each authenticator in order. The list changes when the configuration is
 * reloaded.
 */
import { uncheckedTokenSuffix } from "#api/kubun/index.ts";
import { type AuthenticationResult, type TokenAuthenticator, TokenError } from "./token-authenticator.ts";

export class UnionTokenAuthenticator {
  #authenticators: readonly TokenAuthenticator[] = [];

  use(authenticators: readonly TokenAuthenticator[]): void {
    this.#authenticators = authenticators;
  }

  /** Throws or rejects with TokenError. Returns a promise only if another server must be called. */
  authenticate(token: string, audiences: readonly string[]): AuthenticationResult | Promise<AuthenticationResult> {
    return ask({ authenticators: this.#authenticators, token, audiences, problems: [] }, 0);
  }
}

interface TokenLookup {
  readonly authenticators: readonly TokenAuthenticator[];
  readonly token: string;
  readonly audiences: readonly string[];
  readonly problems: TokenError[];
}

/** Tries the authenticators from `index` on. A token that one authenticator rejects may be valid for another. */
function ask(lookup: TokenLookup, index: number): AuthenticationResult | Promise<AuthenticationResult> {
  const { authenticators, token, audiences, problems } = lookup;
  for (let at = index; at < authenticators.length; at++) {
    try {
      const answer = authenticators[at]!.authenticate(token, audiences);
      if (answer instanceof Promise) return answer.catch(note(problems)).then((later) => later ?? ask(lookup, at + 1));
      if (answer !== undefined) return answer;
    } catch (error) {
      note(problems)(error);
    }
  }
  const messages = problems.map(({ message }) => message);
  const text = messages.length > 1 ? `[${messages.join(", ")}]` : (messages[0] ?? "invalid bearer token");
  throw new TokenError(problems.some(({ of }) => of === "unchecked") ? text + uncheckedTokenSuffix : text);
}

const note =
  (problems: TokenError[]) =>
  (error: unknown): undefined => {
    if (!(error instanceof TokenError) || error.of === "own") throw error;
    problems.push(error);
  };
