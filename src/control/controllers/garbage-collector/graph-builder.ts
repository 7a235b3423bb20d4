/** Watches the metadata of all objects and keeps the ownership graph up to date. */
import type { KubeObject } from "#api/index.ts";
import type { DiscoveredResource, Informer, InformerSet } from "#api/client/index.ts";
import type { Cancel, Clock } from "#lib/base/index.ts";
import { supportsVerbs, type ServedKinds } from "../shared/served-kinds.ts";
import type { OwnerGraph } from "./graph.ts";
import type { OwnerStateCache } from "./owner-state-cache.ts";

/** Maximum kinds listed concurrently. The API server would reject requests if many more lists ran at the same time. */
const listsMax = 16;
/**
 * How long to wait for a batch of lists. A stalled list, such as one behind an unresponsive webhook, must not block the
 * other kinds.
 */
const listWaitMs = 1_000;

/** How long a stalled list delays the owners that wait for their dependents, as upstream. */
const syncTimeoutMs = 30_000;

export interface GraphBuilderOptions {
  readonly clock: Clock;
  readonly informers: InformerSet;
  readonly kinds: ServedKinds;
  readonly graph: OwnerGraph;
  readonly owners: OwnerStateCache;
  /** Called with the UID of each object that may need to be deleted or updated. */
  readonly wake: (uid: string) => void;
}

export class GraphBuilder {
  readonly #of: GraphBuilderOptions;
  readonly #informers = new Map<DiscoveredResource, Informer<KubeObject>>();
  readonly #waiting: DiscoveredResource[] = [];
  /** When each kind was discovered, until its initial list is in the graph. */
  readonly #unlistedSince = new Map<DiscoveredResource, number>();
  readonly #synced = Promise.withResolvers<void>();
  #cancelWait: Cancel = () => undefined;
  /**
   * Objects with an owner that no informer has reported. They are requeued whenever a kind finishes its initial list.
   */
  readonly undecided = new Set<string>();

  constructor(of: GraphBuilderOptions) {
    this.#of = of;
    of.kinds.follow({
      added: (kind) => this.#add(kind),
      removed: (kind, ended) => {
        of.owners.removeKind(kind);
        this.#unlistedSince.delete(kind);
        void ended.then(() => this.#forget(kind));
      },
    });
  }

  /** Resolves once the initial list of every kind served at startup has completed or timed out. */
  get synced(): Promise<void> {
    return this.#synced.promise;
  }

  /** Whether the graph may still lack dependents. */
  get isListing(): boolean {
    const nowMs = this.#of.clock.monotonicMs();
    return this.#unlistedSince.values().some((sinceMs) => nowMs - sinceMs < syncTimeoutMs);
  }

  stop(): void {
    this.#cancelWait();
  }

  #add(kind: DiscoveredResource): void {
    const isCollected = supportsVerbs(kind, "delete", "list", "watch", "patch") && kind.plural !== "events";
    if (isCollected || supportsVerbs(kind, "get")) this.#of.owners.addKind(kind);
    if (!isCollected) return;
    this.#unlistedSince.set(kind, this.#of.clock.monotonicMs());
    this.#waiting.push(kind);
    if (this.#waiting.length === 1) void this.#observeAll();
  }

  async #observeAll(): Promise<void> {
    // Kinds are added one at a time. After this wait, `#waiting` contains all kinds from the same discovery.
    await this.#of.kinds.ready;
    while (this.#waiting.length > 0) {
      const some = this.#waiting.slice(0, listsMax);
      const wait = Promise.withResolvers<void>();
      this.#cancelWait = this.#of.clock.after(listWaitMs, wait.resolve);
      await Promise.race([Promise.all(some.map((kind) => this.#observe(kind))), wait.promise]);
      this.#cancelWait();
      this.#waiting.splice(0, some.length);
    }
    this.#synced.resolve();
  }

  async #observe(kind: DiscoveredResource): Promise<void> {
    const { informers, graph, owners, wake } = this.#of;
    if (!owners.isServed(kind)) return void this.#unlistedSince.delete(kind);
    const informer = informers.informer<KubeObject>(kind, { metadataOnly: true });
    this.#informers.set(kind, informer);
    await informer.synced;
    informer.subscribe(({ type, object: { metadata } }) => {
      const uid = metadata.uid!;
      if (type === "deleted") this.undecided.delete(uid);
      const affected = type === "deleted" ? graph.delete(uid) : graph.put({ resource: kind, metadata });
      for (const each of affected) if (!owners.isSettled(each)) wake(each);
    });
    this.#unlistedSince.delete(kind);
    for (const uid of this.undecided) wake(uid);
  }

  /** Drops a kind that is no longer served. Its objects may still exist, so they are not recorded as deleted. */
  #forget(kind: DiscoveredResource): void {
    const { graph } = this.#of;
    for (const { metadata } of this.#informers.get(kind)?.list() ?? []) {
      if (graph.get(metadata.uid!)?.resource === kind) graph.forget(metadata.uid!);
    }
    this.#informers.delete(kind);
  }
}
