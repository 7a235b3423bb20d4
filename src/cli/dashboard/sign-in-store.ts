/** Tracks the sign-in links of `agent dashboard` and the browsers that have used them. */

export const signInCodeTtlMs = 10 * 60_000;

export type SignInResult =
  | { readonly type: "signedIn"; readonly secret: string }
  /** The code was already used, perhaps by an attacker. The browser that used it is signed out. */
  | { readonly type: "reused" }
  | { readonly type: "unknown" };

export interface SignInStoreOptions {
  /** Returns a new unguessable string. */
  readonly randomText: () => string;
  /** Codes and secrets are looked up by hash to prevent timing attacks. */
  readonly hash: (text: string) => string;
}

export class SignInStore {
  readonly #options: SignInStoreOptions;
  readonly #codes = new Map<string, { readonly endMs: number; secretHash?: string }>();
  /** Each controller aborts a browser's streams when it is signed out. */
  readonly #browsers = new Map<string, AbortController>();

  constructor(options: SignInStoreOptions) {
    this.#options = options;
  }

  /** Returns a code for one link. */
  issue(nowMs: number): string {
    const code = this.#options.randomText();
    this.#codes.set(this.#options.hash(code), { endMs: nowMs + signInCodeTtlMs });
    return code;
  }

  redeem(code: string, nowMs: number): SignInResult {
    const { hash, randomText } = this.#options;
    const issued = this.#codes.get(hash(code));
    if (issued?.secretHash !== undefined) {
      this.#end(issued.secretHash);
      return { type: "reused" };
    }
    if (issued === undefined || nowMs >= issued.endMs) return { type: "unknown" };
    const secret = randomText();
    issued.secretHash = hash(secret);
    this.#browsers.set(issued.secretHash, new AbortController());
    return { type: "signedIn", secret };
  }

  /** Returns a signal that aborts when the browser is signed out, or undefined if no browser has this secret. */
  admit(secret: string): AbortSignal | undefined {
    return this.#browsers.get(this.#options.hash(secret))?.signal;
  }

  signOut(secret: string): void {
    this.#end(this.#options.hash(secret));
  }

  #end(secretHash: string): void {
    this.#browsers.get(secretHash)?.abort();
    this.#browsers.delete(secretHash);
  }
}
