/** Keeps answers of other servers for an exact time. Equal questions that come before the answer share one request. */
import type { Clock } from "#lib/base/index.ts";
import { Cache } from "./cache.ts";

interface Entry<Answer> {
  readonly answer: Answer;
  readonly untilMs: number;
}

/** An answer that has not been used for this time is dropped, even if it is still valid. */
const ageMs = 10 * 60_000;
/** `answerBytes` is an estimate for a decision with its reason, or for a user with a few groups. */
const answerBytes = 500;

export class LoadingCache<Answer> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #known: Cache<string, Entry<Answer>>;
  readonly #loading = new Map<string, Promise<Answer>>();

  /** `name` and `bytesMax` are those of a `Cache`. */
  constructor(
    clock: Pick<Clock, "monotonicMs">,
    { name, bytesMax }: { readonly name: string; readonly bytesMax: number },
  ) {
    this.#clock = clock;
    this.#known = new Cache({ name, bytesMax, ageMs, bytesOf: () => answerBytes });
  }

  /** `ttlMs` returns how long an answer is valid; with 0 it is not kept. A rejection of `load` is never kept. */
  get(key: string, load: () => Promise<Answer>, ttlMs: (answer: Answer) => number): Answer | Promise<Answer> {
    const known = this.#known.get(key);
    if (known !== undefined && known.untilMs > this.#clock.monotonicMs()) return known.answer;
    const pending = this.#loading.get(key);
    if (pending !== undefined) return pending;
    const loading = load()
      .then((answer) => {
        const validMs = ttlMs(answer);
        if (validMs > 0) this.#known.set(key, { answer, untilMs: this.#clock.monotonicMs() + validMs });
        return answer;
      })
      .finally(() => this.#loading.delete(key));
    this.#loading.set(key, loading);
    return loading;
  }
}
