/** Keeps copies of other nodes' replicated volumes, and turns them into volume directories. */
import { clusterIdHeader } from "#api/kubun/index.ts";
import { KeyedLock, raceTimeout } from "#lib/base/index.ts";
import type { KubeletExtensionContext, VolumeMetadata } from "#node/kubelet/public.ts";
import {
  generationOf,
  isAncestor,
  type Lineage,
  type PromoteRequest,
  type StandbyState,
  type SyncRequest,
} from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import type { ReceivedSnapshot } from "./manifest.ts";
import { Replica } from "./replica.ts";
import { SnapshotTree } from "./snapshot-tree.ts";

/** How long a request waits for its transfers. */
const waitMs = 5_000;
const clusterIdMsMax = 10_000;

export class Standby {
  readonly tree: SnapshotTree;
  readonly #kubelet: KubeletExtensionContext;
  readonly #host: ReplicationHost;
  readonly #locks = new KeyedLock();
  readonly #replicas = new Map<string, Replica>();
  /** The latest request of each replication, for a leader that polls. */
  readonly #syncs = new Map<string, { readonly id: string; readonly done: Promise<void> }>();
  /** The replications whose last cycle failed because the pool could not be opened. */
  readonly #withoutPool = new Set<string>();

  constructor(kubelet: KubeletExtensionContext, host: ReplicationHost) {
    this.#kubelet = kubelet;
    this.#host = host;
    this.tree = new SnapshotTree(kubelet, host, "received");
  }

  /** Returns the replications of which this node has a copy, or has tried to get one. */
  async names(): Promise<readonly string[]> {
    return [...new Set([...(await this.tree.names()), ...this.#syncs.keys()])];
  }

  /** Returns the age of each replication's oldest copy, if it is known. */
  async ages(): Promise<readonly (readonly [name: string, ageMs: number])[]> {
    const states = Array.from(this.#replicas, async ([name, replica]) => [name, await replica.state()] as const);
    return (await Promise.all(states)).flatMap(([name, { copy }]) =>
      copy?.ageMs === undefined ? [] : [[name, copy.ageMs] as const],
    );
  }

  async state(name: string): Promise<StandbyState> {
    // Until then, the pool may be an empty mount point.
    await this.#kubelet.started;
    const poolFault = this.#kubelet.pool.fault;
    // Anyone who may read statistics chooses the name, so it gets no entry.
    const state = await (this.#replicas.get(name) ?? this.#newReplica(name)).state();
    const hasPoolFailed = state.hasPoolFailed || this.#withoutPool.has(name) || poolFault !== undefined;
    return { ...state, hasPoolFailed, poolFault };
  }

  /** Returns false if a transfer has not finished yet. */
  async sync(request: SyncRequest): Promise<boolean> {
    const { name, id } = request;
    if (this.#syncs.get(name)?.id !== id) this.#syncs.set(name, { id, done: this.#update(request) });
    const result = this.#syncs.get(name)!.done.then(() => true);
    return raceTimeout(this.#kubelet.world.clock, waitMs, { result, late: false });
  }

  stopTransfer(name: string): Promise<StandbyState> {
    return this.#afterTransfers(name, () => this.state(name));
  }

  promote({ name, volumes }: PromoteRequest, signal: AbortSignal): Promise<void> {
    return this.#afterTransfers(name, async (replica) => {
      const snapshots = await replica.snapshots();
      if (volumes.some(({ sourceDirectory, generation }) => generationOf(snapshots, sourceDirectory) !== generation))
        throw new Error("the copy has changed since the failover began");
      const create = ({ sourceDirectory, targetDirectory, capacityBytes }: PromoteRequest["volumes"][number]) => {
        const snapshot = snapshots.find(({ directory }) => directory === sourceDirectory)!;
        return this.#createDirectory(name, snapshot, { targetDirectory, capacityBytes }, signal);
      };
      for (const result of await Promise.allSettled(volumes.map(create)))
        if (result.status === "rejected") throw result.reason;

      const targets = new Map(volumes.map((each) => [each.sourceDirectory, each.targetDirectory]));
      await replica.manifest.change((listed) =>
        listed.map((each) => ({ ...each, promotedTo: targets.get(each.directory) ?? each.promotedTo })),
      );
    });
  }

  /** @param lineage the primary's, as of when another node became the standby */
  remove(name: string, lineage?: Lineage): Promise<void> {
    return this.#afterTransfers(name, async (replica) => {
      const snapshots = await replica.snapshots();
      if (snapshots.length > 0) await this.#keepForgotten(name, snapshots, await this.#readClusterId(), lineage);
      for (const each of [this.#syncs, this.#replicas, this.#withoutPool]) each.delete(name);
      await this.tree.remove(name);
    });
  }

  stop(): void {
    for (const replica of this.#replicas.values()) void replica.stop();
  }

  async #update(request: SyncRequest): Promise<void> {
    const { name, volumes, skipped = [], ageMs } = request;
    const { pool, world } = this.#kubelet;
    const capturedMs = world.clock.monotonicMs() - ageMs;
    const begin = async (replica: Replica) => {
      this.#withoutPool.add(name);
      await pool.open();
      this.#withoutPool.delete(name);
      const cycle = { ...request, capturedMs, clusterId: await this.#readClusterId() };
      const wanted = [...skipped, ...volumes.map(({ directory }) => directory)];
      const listed = await replica.snapshots();
      const dropped = listed.filter(({ directory }) => !wanted.includes(directory));
      await this.#keepForgotten(name, dropped, cycle.clusterId, request.lineage);
      await replica.keepOnly(wanted);
      const sets = [...Map.groupBy(volumes, ({ set }) => set).values()];
      return { results: Promise.allSettled(sets.map((set) => replica.update(cycle, set, listed))) };
    };
    const [first] = await (await this.#afterTransfers(name, begin, skipped)).results;
    if (first?.status === "rejected" && volumes[0]!.set === undefined) throw first.reason;
  }

  async #createDirectory(
    name: string,
    { directory, generation, label, copyTime }: ReceivedSnapshot,
    target: { readonly targetDirectory: string; readonly capacityBytes: number; readonly label?: VolumeMetadata },
    signal: AbortSignal,
  ): Promise<void> {
    const { targetDirectory, capacityBytes } = target;
    const write = (path: string) => this.#host.clone(this.tree.pathOf(name, directory, generation), path);
    const request = { write, inner: "volume", capacityBytes, sizeBytes: 0 };
    const full = label && { ...label, copyTime, ...target.label };
    await this.#kubelet.localVolumes.fill(targetDirectory, { ...request, label: full }, signal);
  }

  /**
   * Turns copies that may be the last with their writes into directories. Idempotent.
   *
   * - A restored or recovered cluster has a new ID, and does not know the copies that were made after its backup.
   *   `agent status` reports them as unknown.
   * - A primary that has gone back in time has forgotten them. Their label has an epoch that the volume's record lacks,
   *   so the leader stops its pods.
   */
  async #keepForgotten(name: string, unused: readonly ReceivedSnapshot[], clusterId: string, lineage?: Lineage) {
    for (const snapshot of unused) {
      const { directory, generation, promotedTo, volumeUid, copyTime: epoch } = snapshot;
      const isOfOtherCluster = (snapshot.clusterId ?? clusterId) !== clusterId;
      if (!isOfOtherCluster && (lineage === undefined || isAncestor(lineage, generation))) continue;
      if (promotedTo !== undefined && (await this.#kubelet.localVolumes.has(promotedTo))) continue;
      const label = isOfOtherCluster || !volumeUid ? {} : { volumeUid, epoch };
      const target = { targetDirectory: `${directory}.${generation.slice(0, 8)}`, capacityBytes: 0, label };
      await this.#createDirectory(name, snapshot, target, new AbortController().signal);
    }
  }

  async #readClusterId(): Promise<string> {
    const { world, client } = this.#kubelet;
    const response = await raceTimeout(world.clock, clusterIdMsMax, { result: client.raw("/livez"), late: undefined });
    if (response === undefined) throw new Error("the API server has not returned its cluster ID");
    await response.bytes();
    return response.headers.get(clusterIdHeader) ?? "";
  }

  /** Aborts the transfers, except those of `kept` directories, and runs `action` once they have ended. */
  #afterTransfers<T>(name: string, action: (replica: Replica) => Promise<T>, kept?: readonly string[]): Promise<T> {
    return this.#locks.run(name, async () => {
      const replica = this.#replicas.getOrInsertComputed(name, () => this.#newReplica(name));
      await replica.stop(kept);
      return action(replica);
    });
  }

  #newReplica(name: string): Replica {
    return new Replica(this.#kubelet, this.#host, this.tree, name);
  }
}
