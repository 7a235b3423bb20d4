/**
 * Keeps copies of other nodes' replicated volumes. A manifest names the snapshots that form a copy, and is replaced only
 * after all new snapshots are on disk. An interrupted transfer therefore leaves the previous copy intact.
 */
import * as v from "valibot";
import { clusterIdHeader } from "#api/kubun/index.ts";
import { equalJson, formatBytes, KeyedLock, raceTimeout } from "#lib/base/index.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { type KubeletExtensionContext, PoolFullError } from "#node/kubelet/public.ts";
import {
  generationOf,
  type PromoteRequest,
  type StandbyState,
  type SyncRequest,
  volumeSnapshotSchema,
} from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import { SendStreamChecker } from "./send-stream.ts";
import { SnapshotTree } from "./snapshot-tree.ts";

const manifestSchema = v.object({
  copyTime: v.string(),
  snapshots: v.array(
    v.object({
      ...volumeSnapshotSchema.entries,
      /** An upper bound. */
      sizeBytes: v.number(),
      /** The cluster that has last confirmed the snapshot. */
      clusterId: v.optional(v.string()),
      /** For the directories that are made from the snapshot. */
      label: v.optional(v.object({ claim: v.string(), capacityBytes: v.number() })),
      /** The last such directory. A canceled failover deletes it again. */
      promotedTo: v.optional(v.string()),
    }),
  ),
});
type Manifest = Infer<typeof manifestSchema>;
type ReceivedSnapshot = Manifest["snapshots"][number];

interface Sync {
  readonly id: string;
  readonly abort: AbortController;
  readonly done: Promise<void>;
  isRunning: boolean;
}

/** How long a request waits for the transfer, before the leader has to poll. */
const waitMs = 10_000;
/** A transfer ends if the primary sends nothing for this long. */
const silenceMsMax = 120_000;
/** The pool's free space is checked once for each of these. */
const reserveStepBytes = 32 * 2 ** 20;
/** A piece of the stream can take a hundred times its size on disk. */
const checkStepBytes = 2 ** 18;
/** After this many failed transfers in a row, one omits the parent, which may be the cause. */
const incrementalAttempts = 5;

/** Nothing enforces a claim's size on the primary, so a copy may be larger than its claim. */
const sizeLimitOf = (capacityBytes: number): number => 2 * capacityBytes + 64 * 2 ** 20;

export class Standby {
  readonly tree: SnapshotTree;
  readonly #kubelet: KubeletExtensionContext;
  readonly #host: ReplicationHost;
  readonly #locks = new KeyedLock();
  readonly #syncs = new Map<string, Sync>();
  /** The latest complete cycle of each replication. It is not on disk, so that an idle volume causes no writes. */
  readonly #confirmed = new Map<string, { readonly manifest: Manifest; readonly capturedMs: number }>();
  readonly #failures = new Map<string, number>();
  /** The replications whose last transfer failed because of this node, and not because of their primary. */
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

  /** Returns the age of each copy that was confirmed since this kubelet started. */
  *ages(): Iterable<readonly [name: string, ageMs: number]> {
    for (const [name, { capturedMs }] of this.#confirmed) yield [name, this.#nowMs() - capturedMs];
  }

  async state(name: string): Promise<StandbyState> {
    const confirmed = this.#confirmed.get(name);
    const manifest = confirmed?.manifest ?? (await this.#readManifest(name));
    const isReceiving = this.#syncs.get(name)?.isRunning ?? false;
    const hasPoolFailed = this.#withoutPool.has(name);
    if (manifest === undefined) return { isReceiving, hasPoolFailed };
    // The snapshots are what a failover needs, so the record alone does not count.
    const snapshots = [];
    for (const { directory, generation } of manifest.snapshots)
      if (await this.tree.has(name, { directory, generation })) snapshots.push({ directory, generation });
    const ageMs = confirmed && this.#nowMs() - confirmed.capturedMs;
    return { isReceiving, hasPoolFailed, copy: { snapshots, copyTime: manifest.copyTime, ageMs } };
  }

  /** Returns false if the transfer has not finished yet and the caller should poll again. */
  async sync(request: SyncRequest): Promise<boolean> {
    const known = this.#syncs.get(request.name);
    const { done } = known?.id === request.id ? known : this.#begin(request);
    return raceTimeout(this.#kubelet.world.clock, waitMs, { result: done.then(() => true), late: false });
  }

  stopTransfer(name: string): Promise<StandbyState> {
    return this.#afterTransfer(name, () => this.state(name));
  }

  promote({ name, volumes }: PromoteRequest, signal: AbortSignal): Promise<void> {
    return this.#afterTransfer(name, async () => {
      const snapshots = (await this.state(name)).copy?.snapshots;
      if (volumes.some(({ sourceDirectory, generation }) => generationOf(snapshots, sourceDirectory) !== generation))
        throw new Error("the copy has changed since the failover began");
      for (const volume of volumes) await this.#createDirectory(name, volume, signal);

      const manifest = (await this.#readManifest(name))!;
      const targets = new Map(volumes.map((each) => [each.sourceDirectory, each.targetDirectory]));
      const promoted = manifest.snapshots.map((each) => ({
        ...each,
        promotedTo: targets.get(each.directory) ?? each.promotedTo,
      }));
      await this.#writeManifest(name, { ...manifest, snapshots: promoted });
    });
  }

  remove(name: string): Promise<void> {
    return this.#afterTransfer(name, async () => {
      const { snapshots = [] } = (await this.#readManifest(name)) ?? {};
      if (snapshots.length > 0) await this.#keepForgotten(name, snapshots, await this.#readClusterId());
      for (const each of [this.#syncs, this.#confirmed, this.#failures, this.#withoutPool]) each.delete(name);
      await this.tree.remove(name);
    });
  }

  stop(): void {
    for (const { abort } of this.#syncs.values()) abort.abort();
  }

  async #createDirectory(name: string, volume: PromoteRequest["volumes"][number], signal: AbortSignal): Promise<void> {
    const { sourceDirectory, targetDirectory, generation, capacityBytes } = volume;
    const { snapshots, copyTime } = (await this.#readManifest(name))!;
    const { label } = snapshots.find(({ directory }) => directory === sourceDirectory)!;
    const write = (path: string) => this.#host.clone(this.tree.pathOf(name, sourceDirectory, generation), path);
    const request = { write, inner: "volume", capacityBytes, sizeBytes: 0, label: label && { ...label, copyTime } };
    await this.#kubelet.localVolumes.fill(targetDirectory, request, signal);
  }

  /**
   * A restored or recovered cluster has a new ID, and does not know the copies that were made after its backup. They may
   * be the last ones, so each becomes a directory that `agent status` reports as unknown. Idempotent.
   */
  async #keepForgotten(name: string, unused: readonly ReceivedSnapshot[], clusterId: string): Promise<void> {
    for (const snapshot of unused.filter((each) => (each.clusterId ?? clusterId) !== clusterId)) {
      if (!(await this.tree.has(name, snapshot))) continue;
      const { directory: sourceDirectory, generation, promotedTo } = snapshot;
      if (promotedTo !== undefined && (await this.#kubelet.localVolumes.has(promotedTo))) continue;
      const targetDirectory = `${sourceDirectory}.${generation.slice(0, 8)}`;
      const volume = { sourceDirectory, targetDirectory, generation, capacityBytes: 0 };
      await this.#createDirectory(name, volume, new AbortController().signal);
    }
  }

  async #readClusterId(): Promise<string> {
    const { world, client } = this.#kubelet;
    const response = await raceTimeout(world.clock, waitMs, { result: client.raw("/livez"), late: undefined });
    if (response === undefined) throw new Error("the API server has not returned its cluster ID");
    await response.bytes();
    return response.headers.get(clusterIdHeader) ?? "";
  }

  /** Aborts the transfer in progress, and runs `action` once it has ended. */
  #afterTransfer<T>(name: string, action: () => Promise<T>): Promise<T> {
    this.#syncs.get(name)?.abort.abort();
    return this.#locks.run(name, action);
  }

  #begin(request: SyncRequest): Sync {
    const { name, id, ageMs } = request;
    const abort = new AbortController();
    const capturedMs = this.#nowMs() - ageMs;
    const done = this.#afterTransfer(name, () => this.#update(request, capturedMs, abort));
    const sync: Sync = { id, abort, done, isRunning: true };
    void Promise.allSettled([done]).then(() => (sync.isRunning = false));
    this.#syncs.set(name, sync);
    return sync;
  }

  async #update(request: SyncRequest, capturedMs: number, abort: AbortController): Promise<void> {
    const { name, volumes, copyTime } = request;
    await this.#kubelet.pool.open().catch((error: unknown) => {
      this.#withoutPool.add(name);
      throw error;
    });
    const clusterId = await this.#readClusterId();
    let manifest = await this.#readManifest(name);
    try {
      await this.tree.keepOnly(name, manifest?.snapshots ?? []);
      const snapshots: ReceivedSnapshot[] = [];
      for (const volume of volumes) {
        const listed = manifest?.snapshots.find(({ directory }) => directory === volume.directory);
        const parent = listed && (await this.tree.has(name, listed)) ? listed : undefined;
        const isCurrent = parent?.generation === volume.generation;
        const snapshot = isCurrent ? parent : await this.#receive(request, volume, parent, abort);
        snapshots.push({ ...snapshot, clusterId, label: { claim: volume.claim, capacityBytes: volume.capacityBytes } });
      }

      const dropped = manifest?.snapshots.filter(({ directory }) => generationOf(snapshots, directory) === undefined);
      await this.#keepForgotten(name, dropped ?? [], clusterId);
      abort.signal.throwIfAborted();
      if (!equalJson(snapshots, manifest?.snapshots)) {
        this.#confirmed.delete(name);
        await this.#writeManifest(name, { copyTime, snapshots });
      }
      this.#confirmed.set(name, { manifest: { copyTime, snapshots }, capturedMs });
      this.#failures.delete(name);
      this.#withoutPool.delete(name);
    } catch (error) {
      if (error instanceof PoolFullError) this.#withoutPool.add(name);
      else this.#withoutPool.delete(name);
      throw error;
    } finally {
      // A write that has failed may have replaced the manifest anyway.
      manifest = await this.#readManifest(name);
      await this.tree.keepOnly(name, manifest?.snapshots ?? []);
    }
  }

  async #receive(
    { name, primary }: SyncRequest,
    { directory, generation, capacityBytes }: SyncRequest["volumes"][number],
    previous: ReceivedSnapshot | undefined,
    abort: AbortController,
  ): Promise<ReceivedSnapshot> {
    const { reachPeer, pool } = this.#kubelet;
    if (reachPeer === undefined) throw new Error("this node cannot fetch volumes from other nodes");
    const failures = this.#failures.get(name) ?? 0;
    const parent = (failures + 1) % (incrementalAttempts + 1) === 0 ? undefined : previous;
    const bytesMax = sizeLimitOf(capacityBytes);
    const checker = new SendStreamChecker(generation, bytesMax);
    await pool.reserve(0);
    await this.#host.ensureSubvolume(this.tree.pathOf(name, directory));

    using silence = this.#watchSilence(primary.nodeName, abort);
    const peer = await reachPeer({ ...primary, directory });
    const request = { name, directory, generation, parent: parent?.generation };
    const chunks = await this.#host.fetchStream(peer, request, abort.signal);
    try {
      const checked = this.#check(chunks, checker, silence.restart);
      await this.#host.receive(this.tree.pathOf(name, directory), checked, abort.signal);
    } catch (error) {
      if (!(error instanceof PoolFullError) && !abort.signal.aborted) this.#failures.set(name, failures + 1);
      throw error;
    }

    // The primary can build on the previous snapshot even if it was not asked to.
    let sizeBytes = (previous?.sizeBytes ?? 0) + checker.chargedBytes;
    if (sizeBytes > bytesMax)
      sizeBytes = await this.#host.measure(this.tree.pathOf(name, directory, generation), abort.signal);
    if (sizeBytes > bytesMax)
      throw new Error(`${directory} holds more than ${formatBytes(bytesMax)}; increase the size of the claim`);
    return { directory, generation, sizeBytes };
  }

  async *#check(chunks: AsyncIterable<Uint8Array>, checker: SendStreamChecker, onData: () => void) {
    let reservedBytes = 0;
    for await (const chunk of chunks) {
      onData();
      for (let offset = 0; offset < chunk.length; offset += checkStepBytes) {
        const checked = checker.push(chunk.subarray(offset, offset + checkStepBytes));
        if (checker.chargedBytes - reservedBytes >= reserveStepBytes) {
          await this.#kubelet.pool.reserve(0);
          reservedBytes = checker.chargedBytes;
        }
        yield checked;
      }
    }
    checker.end();
  }

  #watchSilence(nodeName: string, abort: AbortController) {
    const { clock } = this.#kubelet.world;
    const giveUp = () => abort.abort(new Error(`node ${nodeName} has sent nothing for ${silenceMsMax / 1000} s`));
    let cancel = clock.after(silenceMsMax, giveUp);
    const restart = (): void => {
      cancel();
      cancel = clock.after(silenceMsMax, giveUp);
    };
    return { restart, [Symbol.dispose]: () => cancel() };
  }

  /** A damaged manifest counts as no copy, so the next cycle sends everything. */
  async #readManifest(name: string): Promise<Manifest | undefined> {
    const bytes = await this.#kubelet.host.readFile(this.#manifestPathOf(name));
    return bytes && tryDecodeJson(manifestSchema, bytes);
  }

  #writeManifest(name: string, manifest: Manifest): Promise<void> {
    return this.#kubelet.host.writeFile(this.#manifestPathOf(name), JSON.stringify(manifest), 0o600);
  }

  #manifestPathOf(name: string): string {
    return this.tree.pathOf(name, ".manifest.json");
  }

  #nowMs(): number {
    return this.#kubelet.world.clock.monotonicMs();
  }
}
