/** Starts upgrade work only while an upgrade is in progress, so that no timer runs otherwise. */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Storage, WatchHandle } from "#store/mvcc/index.ts";
import { isUpgradeInProgress, readUpgrade, upgradeStoreKey } from "./records.ts";
import { rollOutUpgrade, type RolloutOptions } from "./rollout.ts";

/** Rolls out each upgrade on the leader. Returns a function that stops it. */
export function coordinateUpgrades(options: RolloutOptions): Cancel {
  const work = new OnDemandTask(options.world, (signal) => rollOutUpgrade(options, signal));
  const cancel = watchUpgrade(options.world, options.storage, () => work.start());
  return () => {
    cancel();
    work.stop();
  };
}

type WatchWorld = Pick<World, "clock" | "log">;
const retryMs = 1_000;

/** Calls `onInProgress` now and on each change of the record, whenever an upgrade is in progress. */
export function watchUpgrade(world: WatchWorld, storage: Storage, onInProgress: () => void): Cancel {
  const onChange = async (): Promise<void> => {
    if (isUpgradeInProgress((await readUpgrade(storage, true)).upgrade)) onInProgress();
  };
  return watchRecord(world, storage, { key: upgradeStoreKey, onChange });
}

/** Calls `onChange` now and on each change of `key`, and again a little later if it rejects. */
export function watchRecord(
  { clock }: WatchWorld,
  storage: Storage,
  { key, onChange }: { readonly key: string; readonly onChange: () => Promise<void> },
): Cancel {
  let watch: WatchHandle | undefined;
  let cancelRetry: Cancel | undefined;
  let isStopped = false;
  const retry = (): void => {
    cancelRetry?.();
    if (!isStopped) cancelRetry = clock.after(retryMs, open);
  };
  const check = (): void => void onChange().catch(retry);
  const open = (): void => {
    watch?.cancel();
    watch = storage.watch({ key }, { onEvents: check, onClosed: retry });
    check();
  };
  open();
  return () => {
    isStopped = true;
    cancelRetry?.();
    watch?.cancel();
  };
}

/** Runs `work` with no overlap. Calling `start` during a run schedules one more run. */
export class OnDemandTask {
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
      await this.#work(signal).catch((error: unknown) => this.#world.log.error("upgrade task failed", { error }));
    }
    this.#isRunning = false;
  }
}
