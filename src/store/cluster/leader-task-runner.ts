/** Starts the leader tasks when this server becomes the leader, and stops them when it is the leader no longer. */
import { sleep, type World } from "#lib/base/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import type { LeaderCallbacks } from "./election.ts";

export interface LeaderTaskRunnerOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** Starts all tasks; resolves with what stops them. Every write of the tasks must be guarded by `leaderKey`. */
  readonly start: (leaderKey: LeaderKey) => Promise<{ stop(): Promise<void> }>;
}

/** Pause before a failed start is tried again. */
const restartMs = 1_000;

/** The tasks run at most once at a time: those of an earlier term have stopped before those of the next term start. */
export class LeaderTaskRunner implements LeaderCallbacks {
  readonly #options: LeaderTaskRunnerOptions;
  /** `#wantedKey` is the key of the term in which this server leads. It is undefined while the server does not lead. */
  #wantedKey: LeaderKey | undefined;
  #running: { readonly leaderKey: LeaderKey; stop(): Promise<void> } | undefined;
  #converging: Promise<void> | undefined;

  constructor(options: LeaderTaskRunnerOptions) {
    this.#options = options;
  }

  onStartedLeading(leaderKey: LeaderKey): void {
    this.#wantedKey = leaderKey;
    void this.#converge();
  }

  onStoppedLeading(): void {
    this.#wantedKey = undefined;
    void this.#converge();
  }

  /** Resolves when all tasks have stopped. */
  close(): Promise<void> {
    this.#wantedKey = undefined;
    return this.#converge();
  }

  #converge(): Promise<void> {
    return (this.#converging ??= this.#untilConverged().finally(() => (this.#converging = undefined)));
  }

  async #untilConverged(): Promise<void> {
    while (this.#running?.leaderKey !== this.#wantedKey) {
      if (this.#running !== undefined) {
        const { stop } = this.#running;
        this.#running = undefined;
        await this.#attempt("a leader task did not stop in order", stop);
        continue;
      }
      const leaderKey = this.#wantedKey!;
      await this.#attempt("the leader tasks did not start", async () => {
        const started = await this.#options.start(leaderKey);
        this.#running = { leaderKey, stop: () => started.stop() };
      });
      if (this.#running === undefined && this.#wantedKey === leaderKey) await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return sleep(this.#options.world.clock, restartMs);
  }

  async #attempt(failure: string, action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      this.#options.world.log.error(failure, { error });
    }
  }
}
