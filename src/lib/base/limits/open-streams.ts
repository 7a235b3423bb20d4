/**
 * The long-running requests of a server, by credential. A stream is closed when its credential or its permission is
 * definitely gone, and never because a check failed.
 */
import { repeat } from "../concurrency/repeat.ts";
import { sleep } from "../concurrency/sleep.ts";
import type { Cancel, World } from "../world.ts";

/** `revoked` covers every definite rejection other than expiry. */
export type CredentialState = "valid" | "expired" | "revoked" | "unknown";

export interface StreamCredential {
  /** Streams with the same key share the checks of the first one. */
  readonly key: unknown;
  /** Called twice a second, so it must be cheap. */
  readonly check: () => CredentialState | Promise<CredentialState>;
  /** A costlier check, which runs only with each review. */
  readonly isRevoked?: () => Promise<boolean>;
}

export interface OpenStream {
  /** Called with each review. */
  readonly isDenied: () => Promise<boolean>;
  readonly abort: () => void;
  /** Called with each check once the credential has expired. Without it, the stream outlives the expiry. */
  readonly expire?: (() => void) | undefined;
}

interface Group {
  readonly credential: StreamCredential;
  readonly streams: Set<OpenStream>;
}

const checkPeriodMs = 500;
/** A large cluster has tens of thousands of watches. This many take a few milliseconds. */
const reviewsPerTurn = 1_000;

export class OpenStreams {
  readonly #world: Pick<World, "clock" | "log">;
  readonly #reviewPeriodMs: number;
  readonly #groups = new Map<unknown, Group>();
  /** The subjects of the checks in progress, so that a slow authorizer neither piles up calls nor delays other checks. */
  readonly #pending = new Set<object>();
  #nextReviewMs = 0;
  #stop: Cancel | undefined;

  constructor(world: Pick<World, "clock" | "log">, { reviewPeriodMs }: { readonly reviewPeriodMs: number }) {
    this.#world = world;
    this.#reviewPeriodMs = reviewPeriodMs;
  }

  /** Returns a function to call when the stream has ended. The timer runs only while there are streams. */
  add(credential: StreamCredential, stream: OpenStream): Cancel {
    const group = this.#groups.get(credential.key) ?? { credential, streams: new Set() };
    this.#groups.set(credential.key, group);
    group.streams.add(stream);
    this.#stop ??= repeat(this.#world.clock, checkPeriodMs, () => this.#tick());
    return () => this.#remove(group, stream);
  }

  /** Checks the credentials now, and starts the next review within half a second. */
  review(): void {
    this.#nextReviewMs = 0;
    for (const group of this.#groups.values()) this.#check(group);
  }

  #tick(): void {
    for (const group of this.#groups.values()) this.#check(group);
    const nowMs = this.#world.clock.monotonicMs();
    if (nowMs < this.#nextReviewMs) return;
    this.#nextReviewMs = nowMs + this.#reviewPeriodMs;
    void this.#reviewAll();
  }

  async #reviewAll(): Promise<void> {
    let count = 0;
    for (const group of this.#groups.values()) {
      void this.#unlessPending(group.credential, async () => {
        if (await group.credential.isRevoked?.()) this.#abort(group, group.streams);
      });
      for (const stream of group.streams) {
        if (++count % reviewsPerTurn === 0) await sleep(this.#world.clock, 0);
        void this.#unlessPending(stream, async () => {
          if (await stream.isDenied()) this.#abort(group, [stream]);
        });
      }
    }
  }

  #check(group: Group): void {
    void this.#unlessPending(group, async () => {
      const state = await group.credential.check();
      if (state === "revoked") this.#abort(group, group.streams);
      if (state === "expired") for (const { expire } of group.streams) expire?.();
    });
  }

  async #unlessPending(subject: object, check: () => Promise<void>): Promise<void> {
    if (this.#pending.has(subject)) return;
    this.#pending.add(subject);
    try {
      await check();
    } catch (error) {
      this.#world.log.debug("failed to check an open stream", { error });
    } finally {
      this.#pending.delete(subject);
    }
  }

  #abort(group: Group, streams: Iterable<OpenStream>): void {
    for (const stream of streams) {
      if (group.streams.has(stream)) stream.abort();
      this.#remove(group, stream);
    }
  }

  #remove({ credential, streams }: Group, stream: OpenStream): void {
    if (!streams.delete(stream) || streams.size > 0) return;
    this.#groups.delete(credential.key);
    if (this.#groups.size > 0) return;
    this.#stop?.();
    this.#stop = undefined;
  }
}
