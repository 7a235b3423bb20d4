/** Watches pods across API server failovers, as a kubelet or an operator does, and checks that revisions increase. */
import { isReason } from "#api/index.ts";
import { type Cluster, resources } from "#lab/library/index.ts";

export class WatchChecker {
  violation: string | undefined;
  readonly #cluster: Cluster;
  /** Revision of the last event, or undefined if a list is needed first. */
  #revision: number | undefined;
  #isWatching = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Restarts the watch if it has ended. */
  resume(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    void this.#watch()
      .catch((error: unknown) => {
        if (isReason(error, "Expired")) this.#revision = undefined;
      })
      .finally(() => (this.#isWatching = false));
  }

  async #watch(): Promise<void> {
    const { client } = this.#cluster;
    this.#revision ??= Number((await client.list(resources.pods)).metadata.resourceVersion);
    for await (const { object } of client.watch(resources.pods, { resourceVersion: String(this.#revision) })) {
      const revision = Number(object.metadata.resourceVersion);
      if (revision <= this.#revision) this.violation ??= `a watch goes back from ${this.#revision} to ${revision}`;
      this.#revision = revision;
    }
  }
}
