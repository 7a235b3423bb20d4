/**
 * Tracks node liveness without disk writes (docs/internals/nodes.md#heartbeats). Each node has a leased key that exists
 * as long as its heartbeats arrive. A heartbeat only renews the lease in the store leader's memory, after a quorum
 * confirms that leader. Log entries are written only when a node's heartbeats stop or resume.
 */
import * as v from "valibot";
import type { Cancel, World } from "#lib/base/index.ts";
import { type Infer } from "#lib/base/schema/index.ts";
import { type KeyValue, type Op, type Storage, StorageError, type WatchHandle } from "#store/mvcc/index.ts";
import { decodeRecord, encodeRecord } from "./records.ts";

const prefix = "/kubun/heartbeats/";
const all = { key: prefix, rangeEnd: "/kubun/heartbeats0" } as const;
const retryMs = 1_000;

/** One running copy of a node. A reboot gives the node a new instance, and so does a clone of its disk. */
const nodeInstanceSchema = v.object({
  id: v.string(),
  /** Shown to the user. */
  address: v.string(),
});
export type NodeInstance = Infer<typeof nodeInstanceSchema>;

/**
 * - `taken`: the heartbeat was accepted. `cloneAddress` is set while a rejected clone keeps retrying.
 * - `contested`: another instance of this node sent the last heartbeats. That instance may have exited since, as after
 *   a quick reboot.
 * - `refused`: the other instance has proved that it is still running.
 */
export type HeartbeatOutcome =
  { readonly type: "taken"; readonly cloneAddress?: string } | { readonly type: "contested" | "refused" };

export interface Heartbeat {
  readonly node: string;
  /** Applies only when the key is created. */
  readonly ttlSeconds: number;
  readonly instance: NodeInstance;
  /** If set, this instance replaces any other. A cluster's only server cannot have a clone that shares its store. */
  readonly isOnlyServer?: boolean;
}

/** Creates or renews the node's key, whose value is the ID of the instance that holds it. Rejects with StorageError. */
export async function recordHeartbeat(storage: Storage, heartbeat: Heartbeat): Promise<HeartbeatOutcome> {
  const { node, ttlSeconds, instance, isOnlyServer } = heartbeat;
  const key = prefix + node;
  const value = new TextEncoder().encode(instance.id);
  const isOwn = (held: KeyValue) => new TextDecoder().decode(held.value) === instance.id;
  // A stale local read is safe here. A lease belongs to one instance, and the key is deleted with its lease, so at
  // worst the read returns a lease that has already expired.
  const [known] = (await storage.range({ key, serializable: true })).kvs;
  if (known !== undefined && isOwn(known) && (await renew(storage, known.lease)))
    return answerChallenge(storage, heartbeat);

  const [held] = (await storage.range({ key })).kvs;
  if (held !== undefined && isOwn(held) && (await renew(storage, held.lease))) return { type: "taken" };
  if (held !== undefined && !isOwn(held) && held.value.length > 0 && !isOnlyServer)
    return { type: await challenge(storage, node, instance) };
  const { id: lease } = await storage.leaseGrant({ ttlSeconds });
  const { succeeded } = await storage.txn({
    compare: [{ key, target: "modRevision", result: "=", value: held?.modRevision ?? 0 }],
    success: [
      { type: "put", key, value, lease },
      // An earlier boot may have left a challenge. A clone that is still running writes a new one.
      { type: "delete", key: challengePrefix + node },
    ],
    failure: [],
  });
  // On failure, another request won the race or the key expired. The unused lease is left to expire.
  return succeeded ? { type: "taken" } : recordHeartbeat(storage, heartbeat);
}

/**
 * Checks whether another instance is running the node. For callers that send no heartbeats, because they have not
 * started yet or were rejected. Returns `free` if the node has no heartbeat key.
 */
export async function checkDuplicateInstance(
  storage: Storage,
  node: string,
  instance: NodeInstance,
): Promise<"free" | "contested" | "refused"> {
  const { kvs } = await storage.range({ key: prefix + node, keysOnly: true });
  return kvs.length === 0 ? "free" : challenge(storage, node, instance);
}

/**
 * The existence of a heartbeat key does not prove that the instance which holds it is running, because every new Raft
 * leader resets lease TTLs. A second instance of the node therefore writes a challenge to the store. That instance is
 * rejected as a clone only after the first instance's heartbeats have answered the challenge.
 */
const duplicateNodeChallengeSchema = v.object({
  ...nodeInstanceSchema.entries,
  answers: v.number(),
});
type Challenge = Infer<typeof duplicateNodeChallengeSchema>;

const challengePrefix = "/kubun/clones/";
const challengeTtlSeconds = 20;
/**
 * Number of answers needed. One answer could come from a delayed request of a machine that has since died. A kubelet
 * sends only one heartbeat at a time, so a second answer proves that the machine is running.
 */
const answersMin = 2;

async function challenge(storage: Storage, node: string, instance: NodeInstance): Promise<"contested" | "refused"> {
  const key = challengePrefix + node;
  const [found] = (await storage.range({ key })).kvs;
  if (found === undefined) {
    const { id: lease } = await storage.leaseGrant({ ttlSeconds: challengeTtlSeconds });
    await storage.txn({ compare: [], success: [putChallenge(key, { ...instance, answers: 0 }, lease)], failure: [] });
    return "contested";
  }
  const { id, answers } = decodeRecord(duplicateNodeChallengeSchema, found);
  if (id !== instance.id) return "contested";
  await renew(storage, found.lease);
  return answers >= answersMin ? "refused" : "contested";
}

async function answerChallenge(storage: Storage, { node, instance }: Heartbeat): Promise<HeartbeatOutcome> {
  const key = challengePrefix + node;
  const [found] = (await storage.range({ key, serializable: true })).kvs;
  if (found === undefined) return { type: "taken" };
  const asked = decodeRecord(duplicateNodeChallengeSchema, found);
  if (asked.id === instance.id) return { type: "taken" };
  if (asked.answers >= answersMin) return { type: "taken", cloneAddress: asked.address };
  await storage.txn({
    compare: [{ key, target: "modRevision", result: "=", value: found.modRevision }],
    success: [putChallenge(key, { ...asked, answers: asked.answers + 1 }, found.lease)],
    failure: [],
  });
  return { type: "taken" };
}

const putChallenge = (key: string, record: Challenge, lease: number): Op => ({
  type: "put",
  key,
  value: encodeRecord(record),
  lease,
});

async function renew(storage: Storage, lease: number): Promise<boolean> {
  try {
    await storage.leaseKeepAlive(lease);
    return true;
  } catch (error) {
    if (error instanceof StorageError && error.type === "LeaseNotFound") return false;
    throw error;
  }
}

/** Watches the heartbeat keys of all nodes, for the controllers on the leader. */
export class LiveNodes {
  /** Resolves after the initial list. */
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

  /** Calls `onChange` when a node's key appears or disappears. Returns a function that unsubscribes. */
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
      this.#world.log.debug("failed to watch node heartbeats; retrying", { error });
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
