/**
 * Knows which nodes are alive without writing to a disk (decision 0110). A node has a key with a lease of the store for as long as
 * its heartbeats arrive. A heartbeat only renews the lease, in the memory of the store's leader, after a quorum has confirmed
 * that leader. The log gets entries only when a node falls silent or comes back.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import { type Storage, StorageError, type WatchHandle } from "#store/mvcc/index.ts";

const prefix = "/kubun/heartbeats/";
const all = { key: prefix, rangeEnd: "/kubun/heartbeats0" } as const;
const retryMs = 1_000;

/** Keeps the key of the node for `ttlSeconds`, which counts only when the key is new. Rejects with StorageError. */
export async function recordHeartbeat(storage: Storage, node: string, ttlSeconds: number): Promise<void> {
  const key = prefix + node;
  // The key never changes its lease, and goes with it. So an outdated copy can only name a lease that has ended.
  const [known] = (await storage.range({ key, serializable: true })).kvs;
  if (known !== undefined && (await renew(storage, known.lease))) return;
  const { id: lease } = await storage.leaseGrant({ ttlSeconds });
  const { responses } = await storage.txn({
    compare: [{ key, target: "version", result: "=", value: 0 }],
    success: [{ type: "put", key, value: new Uint8Array(), lease }],
    failure: [{ type: "range", key }],
  });
  // Another request was faster. The lease of this one ends by itself.
  if (responses[0]?.type === "range") await storage.leaseKeepAlive(responses[0].kvs[0]!.lease);
}

async function renew(storage: Storage, lease: number): Promise<boolean> {
  try {
    await storage.leaseKeepAlive(lease);
    return true;
  } catch (error) {
    if (error instanceof StorageError && error.type === "LeaseNotFound") return false;
    throw error;
  }
}

/** Follows the keys of all nodes, for the controllers of the leader. */
export class LiveNodes {
  /** The promise resolves when the keys have been read for the first time. */
  readonly synced: Promise<void>;
  readonly #world: Pick<World, "clock" | "log">;
  readonly #storage: Storage;
  readonly #names = new Set<string>();
  readonly #listeners = new Set<(node: string) => void>();
  #watch: WatchHandle | undefined;
  #cancelRetry: Cancel | undefined;
  #isStopped = false;

  constructor(world: Pick<World, "clock" | "log">, storage: Storage) {
    this.#world = world;
    this.#storage = storage;
    this.synced = new Promise((resolve) => void this.#follow(resolve));
  }

  has(node: string): boolean {
    return this.#names.has(node);
  }

  /** Calls `onChange` when a node has got or lost its key. */
  subscribe(onChange: (node: string) => void): () => void {
    this.#listeners.add(onChange);
    return () => void this.#listeners.delete(onChange);
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch?.cancel();
    this.#cancelRetry?.();
  }

  async #follow(onSynced: () => void): Promise<void> {
    const again = (error: unknown): void => {
      if (this.#isStopped) return;
      this.#world.log.debug("the heartbeats of nodes are read again", { error });
      this.#cancelRetry = this.#world.clock.after(retryMs, () => void this.#follow(onSynced));
    };
    try {
      const { kvs, revision } = await this.#storage.range({ ...all, keysOnly: true });
      if (this.#isStopped) return;
      const present = new Set(kvs.map(({ key }) => key.slice(prefix.length)));
      for (const node of present.union(this.#names)) this.#set(node, present.has(node));
      this.#watch = this.#storage.watch(
        { ...all, startRevision: revision + 1 },
        {
          onEvents: (events) => {
            for (const { type, kv } of events) this.#set(kv.key.slice(prefix.length), type === "put");
          },
          onClosed: again,
        },
      );
      onSynced();
    } catch (error) {
      again(error);
    }
  }

  #set(node: string, isLive: boolean): void {
    if (isLive === this.#names.has(node)) return;
    if (isLive) this.#names.add(node);
    else this.#names.delete(node);
    for (const onChange of this.#listeners) onChange(node);
  }
}
