/** Tracks route failures that no API object shows, such as an unreachable auth service, for `agent status`. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Clock, fairShare } from "#lib/base/index.ts";

/** Services are contacted only when a request arrives, so an older failure may be out of date. */
const ageMsMax = 5 * 60_000;
const failuresMax = 5;

interface Failure {
  /** Completes a sentence that starts with the subject. */
  readonly predicate: string;
  readonly remedy: string;
  /** The failure is reported only once it has recurred over at least this period. Defaults to 0. */
  readonly graceMs?: number;
}

interface Entry extends Failure {
  readonly owner: string;
  /** Monotonic times of the first and the latest occurrence. */
  readonly sinceMs: number;
  readonly atMs: number;
}

export class RecentFailures {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Keyed by the sentence's subject, oldest first. */
  #failures = new Map<string, Entry>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** `owner` is `Route.owner`. */
  note(owner: string, subject: string, failure: Failure): void {
    const atMs = this.#clock.monotonicMs();
    const previous = this.#failures.get(subject);
    const sinceMs = previous !== undefined && atMs - previous.atMs < ageMsMax ? previous.sinceMs : atMs;
    this.#failures.delete(subject);
    this.#failures.set(subject, { ...failure, owner, sinceMs, atMs });
    if (this.#failures.size <= failuresMax) return;
    const newestFirst = [...this.#failures].reverse();
    this.#failures = new Map(fairShare(newestFirst, failuresMax, ([, each]) => namespaceOf(each)).reverse());
  }

  get isEmpty(): boolean {
    return this.#failures.size === 0;
  }

  end(subject: string): void {
    this.#failures.delete(subject);
  }

  /** Forgets the failures of deleted routes. */
  keep(owners: ReadonlySet<string>): void {
    for (const [subject, { owner }] of this.#failures) if (!owners.has(owner)) this.#failures.delete(subject);
  }

  list(): readonly ComponentProblem[] {
    return [...this.#failures]
      .filter(([, { atMs }]) => this.#clock.monotonicMs() - atMs < ageMsMax)
      .filter(([, { sinceMs, atMs, graceMs = 0 }]) => atMs - sinceMs >= graceMs)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([subject, { predicate, remedy }]) => ({
        code: "RouteDependencyUnavailable",
        detail: `${subject} ${predicate}`,
        remedy,
      }));
  }
}

/** An owner has the form `Kind namespace/name`. */
const namespaceOf = ({ owner }: Entry) => owner.split(/[ /]/)[1];
