/**
 * Remembers answers of the API server for some time. Requests that ask for the same at the same time share one question.
 * Errors are not remembered.
 */
import type { Clock } from "#lib/base/index.ts";

export interface AnswersOptions<T> {
  readonly clock: Clock;
  /** Beyond this number, the oldest answer is forgotten. */
  readonly countMax: number;
  readonly keptMs: (answer: T) => number;
}

export class Answers<T> {
  readonly #options: AnswersOptions<T>;
  readonly #known = new Map<string, { readonly answer: T; readonly endMs: number }>();
  readonly #asked = new Map<string, Promise<T>>();

  constructor(options: AnswersOptions<T>) {
    this.#options = options;
  }

  get(key: string, ask: () => Promise<T>): T | Promise<T> {
    const known = this.#known.get(key);
    if (known && this.#options.clock.monotonicMs() < known.endMs) return known.answer;
    let asked = this.#asked.get(key);
    if (asked === undefined) {
      asked = ask()
        .then((answer) => this.#keep(key, answer))
        .finally(() => this.#asked.delete(key));
      this.#asked.set(key, asked);
    }
    return asked;
  }

  #keep(key: string, answer: T): T {
    const { clock, countMax, keptMs } = this.#options;
    this.#known.delete(key);
    if (this.#known.size >= countMax) this.#known.delete(this.#known.keys().next().value!);
    this.#known.set(key, { answer, endMs: clock.monotonicMs() + keptMs(answer) });
    return answer;
  }
}
