/** Starts the work on an upgrade when there is one. Until then no timer runs. */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Storage, WatchHandle } from "#store/mvcc/index.ts";
import { isUnderWay, readUpgrade, upgradeKey } from "./records.ts";
import { rollOut, type RolloutOptions } from "./rollout.ts";

/** Rolls each upgrade out, on the leader. The returned function ends that. */
export function leadUpgrades(options: RolloutOptions): Cancel {
  const work = new OnDemand(options.world, (signal) => rollOut(options, signal));
  const cancel = watchUpgrade(options.world, options.storage, () => work.start());
  return () => {
    cancel();
    work.stop();
  };
}

type WatchWorld = Pick<World, "clock" | "log">;
const retryMs = 1_000;

/** Calls `onUnderWay` now and at each change of the record, if an upgrade is under way. */
export function watchUpgrade({ clock }: WatchWorld, storage: Storage, onUnderWay: () => void): Cancel {
  let watch: WatchHandle | undefined;
  let cancelRetry: Cancel | undefined;
  let isStopped = false;
  const retry = (): void => {
    cancelRetry?.();
    if (!isStopped) cancelRetry = clock.after(retryMs, open);
  };
  const check = (): void =>
    void readUpgrade(storage, true).then(({ upgrade }) => isUnderWay(upgrade) && onUnderWay(), retry);
  const open = (): void => {
    watch?.cancel();
    watch = storage.watch({ key: upgradeKey }, { onEvents: check, onClosed: retry });
    check();
  };
  open();
  return () => {
    isStopped = true;
    cancelRetry?.();
    watch?.cancel();
  };
}

/** Runs `work` once at a time. A `start` while it runs lets it run again afterwards. */
export class OnDemand {
  readonly #world: WatchWorld;
  readonly #work: (signal: AbortSignal) => Promise<void>;
  readonly #abort = new AbortController();
  #isWanted = false;
  #isRunning = false;

  constructor(world: WatchWorld, work: (signal: AbortSignal) => Promise<void>) {
    this.#world = world;
    this.#work = work;
  }

  start(): void {
    this.#isWanted = true;
    if (!this.#isRunning) void this.#run();
  }

  stop(): void {
    this.#abort.abort();
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    this.#isRunning = true;
    while (this.#isWanted && !signal.aborted) {
      this.#isWanted = false;
      await this.#work(signal).catch((error: unknown) => this.#world.log.error("the upgrade has an error", { error }));
    }
    this.#isRunning = false;
  }
}
