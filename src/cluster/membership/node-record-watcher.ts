/** Watches the node, CA and rotation records, and calls back with all nodes whenever one of them changes. */
import { type Cancel, raceTimeout, type World } from "#lib/base/index.ts";
import {
  caRecordPrefix,
  nodePrefix,
  nodePrefixEnd,
  type NodeRecord,
  readNodeRecords,
  rotationStoreKey,
} from "#store/cluster/index.ts";
import type { Storage, WatchHandle } from "#store/mvcc/index.ts";

export interface NodeRecordWatcherOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  /** Calls never overlap. */
  readonly onNodes: (nodes: readonly NodeRecord[]) => Promise<void>;
}

const retryMs = 1_000;
/**
 * Each callback reissues a certificate that lists all node names. In large clusters, a pause between callbacks lets one
 * reissue cover many joining nodes.
 */
const pause = { nodesMin: 50, msForEachNode: 5 } as const;

export class NodeRecordWatcher {
  readonly #options: NodeRecordWatcherOptions;
  #watches: readonly WatchHandle[] = [];
  #cancelRetry: Cancel | undefined;
  #isStopped = false;
  #isStale = true;
  #endPause: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #nodes: readonly NodeRecord[] = [];

  constructor(options: NodeRecordWatcherOptions) {
    this.#options = options;
  }

  /** The records from the latest pass. */
  get nodes(): readonly NodeRecord[] {
    return this.#nodes;
  }

  start(): void {
    if (this.#isStopped) return;
    const retry = (): void => {
      if (this.#isStopped) return;
      for (const watch of this.#watches) watch.cancel();
      this.#cancelRetry?.();
      this.#cancelRetry = this.#options.world.clock.after(retryMs, () => this.start());
    };
    const callbacks = { onEvents: () => this.refresh(), onClosed: retry };
    const ranges = [
      { key: nodePrefix, rangeEnd: nodePrefixEnd },
      { key: caRecordPrefix, rangeEnd: "/kubun/authorities0" },
      { key: rotationStoreKey },
    ];
    this.#watches = ranges.map((range) => this.#options.storage.watch(range, callbacks));
    this.refresh();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const watch of this.#watches) watch.cancel();
    this.#cancelRetry?.();
    this.#endPause?.();
    await this.#running;
  }

  /** Triggers another pass. */
  refresh(): void {
    this.#isStale = true;
    this.#running ??= this.#passOn().finally(() => {
      this.#running = undefined;
    });
  }

  async #passOn(): Promise<void> {
    while (this.#isStale && !this.#isStopped) {
      this.#isStale = false;
      try {
        this.#nodes = await readNodeRecords(this.#options.storage, true);
        await this.#options.onNodes(this.#nodes);
      } catch (error) {
        if (!this.#isStopped) this.#options.world.log.warn("failed to process a change of node records", { error });
      }
      if (this.#nodes.length >= pause.nodesMin && !this.#isStopped) await this.#pause();
    }
  }

  #pause(): Promise<void> {
    const result = new Promise<void>((resolve) => (this.#endPause = resolve));
    return raceTimeout(this.#options.world.clock, this.#nodes.length * pause.msForEachNode, {
      result,
      late: undefined,
    });
  }
}
