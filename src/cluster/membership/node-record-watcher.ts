/** Follows the records of nodes and authorities, and passes all nodes on when one of these records has changed. */
import { type Cancel, within, type World } from "#lib/base/index.ts";
import { authorityPrefix, nodePrefix, nodePrefixEnd, type NodeRecord, readNodes } from "#store/cluster/index.ts";
import type { Storage, WatchHandle } from "#store/mvcc/index.ts";

export interface NodeRecordWatcherOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  /** Calls of `onNodes` do not overlap. */
  readonly onNodes: (nodes: readonly NodeRecord[]) => Promise<void>;
}

const retryMs = 1_000;
/** A pass issues a certificate with the names of all nodes. While a fleet joins, one pass so serves many of them. */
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

  /** Returns the records that were passed on last. */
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
      { key: authorityPrefix, rangeEnd: "/kubun/authorities0" },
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

  /** Passes the records on again. */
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
        this.#nodes = await readNodes(this.#options.storage, true);
        await this.#options.onNodes(this.#nodes);
      } catch (error) {
        if (!this.#isStopped)
          this.#options.world.log.warn("a change of the records of nodes could not be processed", { error });
      }
      if (this.#nodes.length >= pause.nodesMin && !this.#isStopped) await this.#pause();
    }
  }

  #pause(): Promise<void> {
    const result = new Promise<void>((resolve) => (this.#endPause = resolve));
    return within(this.#options.world.clock, this.#nodes.length * pause.msForEachNode, { result, late: undefined });
  }
}
