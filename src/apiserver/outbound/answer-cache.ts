/**
 * Remembers answers of other servers for a time. Equal questions that come before the answer wait for the same one.
 */
import { BoundedCache, type Clock } from "#lib/base/index.ts";

interface Entry<Answer> {
  readonly answer: Answer;
  readonly untilMs: number;
}

export class AnswerCache<Answer> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #known: BoundedCache<string, Entry<Answer>>;
  readonly #asked = new Map<string, Promise<Answer>>();

  constructor(clock: Pick<Clock, "monotonicMs">, bounds: { readonly count: number; readonly bytes: number }) {
    this.#clock = clock;
    this.#known = new BoundedCache(bounds);
  }

  /** `ttlMs` returns how long an answer is remembered; 0: not at all. Failures are not remembered. */
  ask(question: string, fetch: () => Promise<Answer>, ttlMs: (answer: Answer) => number): Answer | Promise<Answer> {
    const known = this.#known.get(question);
    if (known !== undefined && known.untilMs > this.#clock.monotonicMs()) return known.answer;
    const asked = this.#asked.get(question);
    if (asked !== undefined) return asked;
    const asking = fetch()
      .then((answer) => {
        const ttl = ttlMs(answer);
        const entry = { answer, untilMs: this.#clock.monotonicMs() + ttl };
        // Two bytes for each character of the key, and a guess for the answer.
        if (ttl > 0) this.#known.set(question, entry, 2 * question.length + 500);
        return answer;
      })
      .finally(() => this.#asked.delete(question));
    this.#asked.set(question, asking);
    return asking;
  }
}
