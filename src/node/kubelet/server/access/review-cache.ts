import { type Clock, raceTimeout } from "#lib/base/index.ts";
import { Cache, LoadingCache } from "#lib/cache/index.ts";

export interface ReviewCacheOptions<Answer> {
  readonly name: string;
  /** How long an answer is used without asking again. */
  readonly freshMs: (answer: Answer) => number;
  /** How long an answer is used while the API server does not respond. */
  readonly staleMs: number;
}

const bytesMax = 4 * 1024 * 1024;
/** How long a request waits for a new answer if there is a stale one. */
const patienceMs = 2_000;

/** Caches the API server's answers like HTTP's `stale-if-error` (RFC 5861). */
export class ReviewCache<Answer> {
  readonly #clock: Clock;
  readonly #options: ReviewCacheOptions<Answer>;
  readonly #fresh: LoadingCache<Answer>;
  readonly #stale: Cache<string, { readonly answer: Answer; readonly untilMs: number }>;

  constructor(clock: Clock, options: ReviewCacheOptions<Answer>) {
    const { name, staleMs } = options;
    this.#clock = clock;
    this.#options = options;
    this.#fresh = new LoadingCache(clock, { name, bytesMax });
    this.#stale = new Cache({ name: `stale-${name}`, bytesMax, ageMs: staleMs, bytesOf: () => 500 });
  }

  async get(key: string, review: () => Promise<Answer>): Promise<Answer> {
    const { freshMs, staleMs } = this.#options;
    const load = async (): Promise<Answer> => {
      const answer = await review();
      this.#stale.set(key, { answer, untilMs: this.#clock.monotonicMs() + staleMs });
      return answer;
    };
    const fresh = this.#fresh.get(key, load, freshMs);
    const stale = this.#stale.get(key);
    if (!(fresh instanceof Promise) || stale === undefined || stale.untilMs <= this.#clock.monotonicMs()) return fresh;
    return raceTimeout(this.#clock, patienceMs, { result: fresh.catch(() => stale.answer), late: stale.answer });
  }
}
