/**
 * Retries requests so that a backup survives an agent restart, and limits how long it waits for an unreachable node.
 */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import { errorMessage, sleep, untilAborted } from "#lib/base/index.ts";
import type { BackupContext } from "./engine.ts";
import { NodeUnreachableError } from "./repositories.ts";
import { unreachableMsMax } from "./repository-host-monitor.ts";

const pauseMs = 3_000;

export class UnreachableNodes {
  /** Nodes to wait for even if they are not ready. */
  readonly awaited: ReadonlySet<string>;
  /** Monotonic time at which each node became unreachable, by node name. All requests to a node share one timeout. */
  readonly #sinceMs = new Map<string, number>();

  constructor(awaited: Iterable<string>) {
    this.awaited = new Set(awaited);
  }

  /**
   * Retries `work` while it rejects with NodeUnreachableError and the node may respond soon.
   *
   * @param nodeName the node that `work` calls, or undefined if it calls none
   * @param onWait receives the reason before each pause
   */
  async retry<T>(
    { world, client, signal }: BackupContext,
    nodeName: string | undefined,
    work: () => Promise<T>,
    onWait: (reason: string) => void = () => undefined,
  ): Promise<T> {
    if (nodeName === undefined) return work();
    for (;;) {
      try {
        const result = await work();
        this.#sinceMs.delete(nodeName);
        return result;
      } catch (error) {
        if (!(error instanceof NodeUnreachableError)) throw error;
        const nowMs = world.clock.monotonicMs();
        if (nowMs - this.#sinceMs.getOrInsert(nodeName, nowMs) > unreachableMsMax) throw error;
        const node = await undefinedIfNotFound(client.get(resourceReferences.nodes, { name: nodeName }));
        if (!isNodeReady(node) && !this.awaited.has(nodeName)) throw error;
        onWait(errorMessage(error));
      }
      await untilAborted(sleep(world.clock, pauseMs), signal);
    }
  }
}
