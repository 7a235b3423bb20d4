/** Starts the work on an upgrade when there is one. Until then its code is not loaded, and no timer runs. */
import { existsSync, rmSync } from "node:fs";
import { type Cancel, joinHostPort, type World } from "#lib/base/index.ts";
import type { Storage, WatchHandle } from "#store/mvcc/index.ts";
import type { StartContext } from "../node.ts";
import { connectToApi } from "../processes/api-access.ts";
import type { FollowerOptions } from "../upgrade/follower.ts";
import { isUnderWay, readUpgrade, upgradeKey } from "../upgrade/records.ts";
import type { RolloutOptions } from "../upgrade/rollout.ts";
import { statePath, uploadFolder } from "../upgrade/state.ts";

export interface NodeAccess extends Pick<FollowerOptions, "client" | "processes"> {
  /** PEM: how this node calls the other servers. */
  readonly tls: () => { readonly ca: string; readonly cert: string; readonly key: string };
  /** Of a server. A worker hears of an upgrade with the list of servers. */
  readonly storage?: Storage;
}

/** Call it when all parts of the node run, because a report says that they do. Returns a function for the news of an upgrade. */
export function followUpgrades(start: StartContext, { tls, storage, ...access }: NodeAccess): () => void {
  const { world, config, paths, parts } = start;
  if (config.disabled.has("upgrade")) return () => undefined;
  const servers = () =>
    start.nodeFile().cluster.servers.map(({ address, port }) => {
      const server = `https://${joinHostPort(address, port)}`;
      return connectToApi({ type: "https", server, serverName: "kubernetes", ...tls() }, "agent");
    });
  const options: FollowerOptions = {
    ...access,
    world,
    paths,
    servers,
    nodeName: config.nodeName,
    isServer: storage !== undefined,
    stopNode: start.stopForUpgrade,
  };
  const work = new OnDemand(world, async (signal) => {
    const { Follower } = await import("../upgrade/follower.ts");
    await new Follower(options, signal).run();
  });
  const cancel = storage && watchUpgrade(world, storage, () => work.start());
  parts.add("upgrades", async () => {
    cancel?.();
    work.stop();
  });
  if (existsSync(statePath(paths.upgrade))) work.start();
  return () => work.start();
}

/** Removes what an interrupted `agent upgrade` has sent. Call it before the API is served. */
export function removeUploads({ paths }: StartContext): void {
  rmSync(uploadFolder(paths.upgrade), { recursive: true, force: true });
}

/** A leader task. */
export function leadUpgrades(options: RolloutOptions): Cancel {
  const work = new OnDemand(options.world, async (signal) => {
    await (await import("../upgrade/rollout.ts")).rollOut(options, signal);
  });
  const cancel = watchUpgrade(options.world, options.storage, () => work.start());
  return () => {
    cancel();
    work.stop();
  };
}

type WatchWorld = Pick<World, "clock" | "log">;
const retryMs = 1_000;

/** Calls `onUnderWay` now and at each change of the record, if an upgrade is under way. */
function watchUpgrade({ clock }: WatchWorld, storage: Storage, onUnderWay: () => void): Cancel {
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
class OnDemand {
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
