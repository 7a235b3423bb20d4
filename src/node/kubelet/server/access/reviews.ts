/** Delegates authentication and authorization to the API server, with cached TokenReviews and SubjectAccessReviews. */
import pLimit from "p-limit";
import type { TokenReview } from "#api/types/authentication.v1.ts";
import type { SubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { Client } from "#api/client/index.ts";
import { classifyTokenError, revocationsPath, revokedReason } from "#api/kubun/index.ts";
import { unverifiedClaims, type World } from "#lib/base/index.ts";
import type { RevocationList } from "#lib/pki/io.ts";
import { ReviewCache } from "./review-cache.ts";

export interface User {
  readonly username: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

/** What a request needs permission for: a subresource of this Node, or a non-resource URL. */
export type AuthorizationTarget = { readonly subresource: string } | { readonly path: string };

export interface DelegatedAuthOptions {
  readonly world: World;
  readonly client: Client;
  readonly nodeName: string;
  readonly revocations?: RevocationList | undefined;
}

export type TokenReviewResult = User | "expired" | "revoked";
/** `undecided` means that an authorization webhook failed. It rejects a new request, but closes no stream. */
export type AccessDecision = "allowed" | "denied" | "undecided" | "revoked";

/**
 * Upstream's defaults for `cacheTTL`, `cacheAuthorizedTTL` and `cacheUnauthorizedTTL`. An answer that grants access is
 * kept that long only while the API server is unreachable, and otherwise for `grantedMs`.
 */
const tokenMs = 2 * 60_000;
const allowedMs = 5 * 60_000;
const refusedMs = 30_000;
const grantedMs = 900;
const timeoutMs = 10_000;
/**
 * Maximum concurrent reviews. The limit is needed because unauthenticated clients can trigger any number of reviews.
 */
const concurrentReviewsMax = 16;
/** New reviews fail immediately while this many are pending. */
const pendingMax = 256;
const tokenLengthMax = 16 * 1024;

/** All methods reject when the API server does not answer. */
export class DelegatedAuth {
  readonly #options: DelegatedAuthOptions;
  readonly #slots = pLimit(concurrentReviewsMax);
  #pending = 0;
  readonly #users: ReviewCache<TokenReviewResult>;
  readonly #decisions: ReviewCache<AccessDecision>;

  constructor(options: DelegatedAuthOptions) {
    this.#options = options;
    const { clock } = options.world;
    this.#users = new ReviewCache(clock, {
      name: "token-reviews",
      freshMs: (owner) => (typeof owner === "object" || owner === "expired" ? grantedMs : tokenMs),
      staleMs: tokenMs,
    });
    this.#decisions = new ReviewCache(clock, {
      name: "access-reviews",
      freshMs: (access) => (access === "allowed" ? grantedMs : refusedMs),
      staleMs: allowedMs,
    });
  }

  async ownerOf(token: string): Promise<TokenReviewResult> {
    if (token.length > tokenLengthMax) return "revoked";
    const owner = await this.#users.get(token, () => this.#reviewToken(token));
    if (typeof owner !== "object") return owner;
    const expirySeconds = unverifiedClaims(token)?.["exp"];
    return typeof expirySeconds === "number" && expirySeconds * 1000 <= this.#options.world.clock.now()
      ? "expired"
      : owner;
  }

  accessOf(user: User, verb: string, target: AuthorizationTarget): Promise<AccessDecision> {
    return this.#decisions.get(JSON.stringify([user, verb, target]), () => this.#reviewAccess(user, verb, target));
  }

  /** Needs no API server. */
  isRevoked(digest: string): boolean {
    return this.#options.revocations?.has(digest) ?? false;
  }

  /** Resolves when the cluster's revocations are on this node's disk. */
  async fetchRevocations(): Promise<void> {
    const { client, world, revocations } = this.#options;
    if (revocations === undefined) return;
    revocations.merge(await (await client.raw(revocationsPath)).text(), world.clock.now());
    revocations.save();
  }

  async #reviewToken(token: string): Promise<TokenReviewResult> {
    const { status } = await this.#ask<TokenReview>("authentication.k8s.io", "tokenreviews", { token });
    const user = status?.user;
    if (status?.authenticated !== true || !user?.username) {
      const state = classifyTokenError(status?.error ?? "");
      if (state === "unknown") throw new Error(status?.error);
      return state;
    }
    const { username, uid, groups = [], extra } = user;
    return { username, groups, ...(uid ? { uid } : {}), ...(extra ? { extra } : {}) };
  }

  async #reviewAccess({ username, ...rest }: User, verb: string, target: AuthorizationTarget): Promise<AccessDecision> {
    const of = { version: "v1", resource: "nodes", name: this.#options.nodeName };
    const attributes =
      "path" in target
        ? { nonResourceAttributes: { verb, ...target } }
        : { resourceAttributes: { verb, ...of, ...target } };
    const spec = { ...rest, user: username, ...attributes };
    const { status } = await this.#ask<SubjectAccessReview>("authorization.k8s.io", "subjectaccessreviews", spec);
    if (status?.allowed === true && status.denied !== true) return "allowed";
    if (status?.evaluationError) return "undecided";
    if (status?.reason !== revokedReason) return "denied";
    // This node missed the notification.
    this.fetchRevocations().catch((error: unknown) =>
      this.#options.world.log.warn("failed to fetch revocations", { error }),
    );
    return "revoked";
  }

  async #ask<Review>(group: string, plural: string, spec: object): Promise<Review> {
    const { client, world } = this.#options;
    if (this.#pending >= pendingMax) throw new Error("too many reviews are waiting for the API server");
    this.#pending++;
    return this.#slots(async () => {
      const { promise: late, reject } = Promise.withResolvers<never>();
      const cancel = world.clock.after(timeoutMs, () => reject(new Error("the API server does not answer")));
      const answer = client.raw(`/apis/${group}/v1/${plural}`, { method: "POST", body: JSON.stringify({ spec }) });
      try {
        return (await Promise.race([answer.then((each) => each.json()), late])) as Review;
      } finally {
        this.#pending--;
        cancel();
      }
    });
  }
}
