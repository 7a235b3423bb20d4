/** A standby's copy of one replication. Each set of volumes is transferred, and fails, by itself. */
import pLimit from "p-limit";
import { errorMessage, raceTimeout } from "#lib/base/index.ts";
import { type KubeletExtensionContext, PoolFullError } from "#node/kubelet/public.ts";
import type { StandbyCopy, StandbyState, SyncRequest } from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import { Manifest, type ReceivedSnapshot } from "./manifest.ts";
import { Receiver } from "./receiver.ts";
import { CopyTooLargeError } from "./send-stream.ts";
import type { SnapshotTree } from "./snapshot-tree.ts";

type Volume = SyncRequest["volumes"][number];
/** A successor of a damaged snapshot shares the damaged blocks, unless it is sent in full. */
type CheckedSnapshot = ReceivedSnapshot & { readonly isDamaged?: true };

export interface Cycle extends SyncRequest {
  readonly clusterId: string;
  /** By this node's monotonic clock. */
  readonly capturedMs: number;
}

interface Transfer {
  readonly directories: readonly string[];
  readonly abort: AbortController;
  /** Never rejects. */
  readonly done: Promise<void>;
}

interface Failure {
  readonly error: unknown;
  /** The failures in a row that the parent may have caused. */
  readonly count: number;
  /** Until then, a copy that did not fit is tried again only if its claim has grown. */
  readonly retryAtMs: number;
  readonly capacityBytes: number;
}

/** After this many failed transfers in a row, one omits the parent, which may be the cause. */
const incrementalAttempts = 5;
/** A copy that does not fit keeps the disks busy for at most a tenth of the time. */
const backOffFactor = 9;
const backOffMsMax = 10 * 60_000;
/** The exact damage is unknown while a scrub runs, and the other copies must not wait for that. */
const damageMsMax = 2_000;

export class Replica {
  readonly manifest: Manifest;
  readonly #kubelet: KubeletExtensionContext;
  readonly #tree: SnapshotTree;
  readonly #name: string;
  readonly #receiver: Receiver;
  readonly #transfers = new Set<Transfer>();
  readonly #failures = new Map<string, Failure>();
  /** Full transfers can take hours, so they have their own turns. Receivers that run together share the pool's transactions. */
  readonly #turns = { full: pLimit(4), incremental: pLimit(8) };

  constructor(kubelet: KubeletExtensionContext, host: ReplicationHost, tree: SnapshotTree, name: string) {
    this.#kubelet = kubelet;
    this.#tree = tree;
    this.#name = name;
    this.manifest = new Manifest(kubelet.host, host, tree.pathOf(name));
    this.#receiver = new Receiver(kubelet, host, tree);
  }

  async state(): Promise<StandbyState> {
    // A transfer that ends while the manifest is read must count as running, or the primary would delete its snapshot.
    const receiving = [...this.#transfers].flatMap(({ directories }) => directories);
    const snapshots = (await this.snapshots()).map((each) => {
      const { directory, generation, copyTime, isDamaged } = each;
      const capturedMs = this.manifest.capturedMsOf(each);
      const ageMs = capturedMs === undefined ? undefined : this.#nowMs() - capturedMs;
      return { directory, generation, copyTime, ageMs, isDamaged };
    });
    return {
      isReceiving: receiving.length > 0,
      receiving,
      hasPoolFailed: this.#failures.values().some(({ error }) => error instanceof PoolFullError),
      failures: Array.from(this.#failures, ([directory, { error }]) => ({ directory, message: errorMessage(error) })),
      copy: snapshots.length > 0 ? copyOf(snapshots) : undefined,
    };
  }

  /** Returns the listed snapshots that exist, because those are what a failover needs. */
  async snapshots(): Promise<readonly CheckedSnapshot[]> {
    const { version } = this.manifest;
    const listed = await this.manifest.read();
    const { pool, world } = this.#kubelet;
    const result = pool.fault === undefined ? pool.findDamaged() : Promise.resolve(pool.damaged);
    const damaged = await raceTimeout(world.clock, damageMsMax, { result, late: pool.damaged });
    const present: CheckedSnapshot[] = [];
    for (const each of listed) {
      const isDamaged = damaged.includes(this.#tree.pathOf(this.#name, each.directory, each.generation));
      if (await this.#tree.has(this.#name, each)) present.push({ ...each, ...(isDamaged && { isDamaged }) });
    }
    return present.length < listed.length && version !== this.manifest.version ? this.snapshots() : present;
  }

  /** Aborts the transfers, except those of `kept` directories, and waits for their end. */
  async stop(kept: readonly string[] = []): Promise<void> {
    const stopped = [...this.#transfers].filter(({ directories }) => directories.some((each) => !kept.includes(each)));
    for (const { abort } of stopped) abort.abort();
    await Promise.all(stopped.map(({ done }) => done));
  }

  /** Deletes the copies of all other directories. */
  async keepOnly(directories: readonly string[]): Promise<void> {
    for (const each of this.#failures.keys()) if (!directories.includes(each)) this.#failures.delete(each);
    await this.manifest.change((listed) => listed.filter(({ directory }) => directories.includes(directory)));
    for (const each of await this.#tree.directoriesOf(this.#name))
      if (!directories.includes(each)) await this.#tree.keepOnly(this.#name, each, []);
  }

  /** The directories must have no transfer yet. Rejects if the set has failed, which `state` also reports. */
  update(cycle: Cycle, volumes: readonly Volume[], listed: readonly CheckedSnapshot[]): Promise<void> {
    const abort = new AbortController();
    const result = this.#update(cycle, volumes, listed, abort).finally(() => this.#transfers.delete(transfer));
    const transfer = { directories: volumes.map((each) => each.directory), abort, done: result.catch(() => undefined) };
    this.#transfers.add(transfer);
    return result;
  }

  async #update(cycle: Cycle, volumes: readonly Volume[], listed: readonly CheckedSnapshot[], abort: AbortController) {
    const { clusterId, copyTime, capturedMs } = cycle;
    const parentOf = ({ directory }: Volume) => listed.find((each) => each.directory === directory);
    for (const { directory, capacityBytes } of volumes) {
      const failure = this.#failures.get(directory);
      if (failure?.capacityBytes === capacityBytes && this.#nowMs() < failure.retryAtMs) throw failure.error;
    }
    const changed = volumes.filter((each) => parentOf(each)?.generation !== each.generation);
    const prune = async (kept: readonly ReceivedSnapshot[]): Promise<void> => {
      for (const { directory } of changed) await this.#tree.keepOnly(this.#name, directory, kept);
    };
    try {
      await prune(listed);
      const snapshots: ReceivedSnapshot[] = [];
      for (const volume of volumes) {
        const { claim, capacityBytes, volumeUid } = volume;
        const parent = parentOf(volume);
        const { isDamaged: _, ...snapshot }: Omit<CheckedSnapshot, "copyTime"> = changed.includes(volume)
          ? await this.#receive(cycle, volume, parent, abort)
          : parent!;
        this.#failures.delete(volume.directory);
        snapshots.push({ ...snapshot, copyTime, clusterId, volumeUid, label: { claim, capacityBytes } });
      }
      abort.signal.throwIfAborted();
      await this.manifest.confirm(snapshots, capturedMs).catch((error: unknown) => {
        for (const { directory, capacityBytes } of volumes)
          this.#failures.set(directory, { error, count: 0, retryAtMs: 0, capacityBytes });
        throw error;
      });
    } finally {
      // A write that has failed may have replaced the manifest anyway.
      if (changed.length > 0) await prune(await this.manifest.read());
    }
  }

  #receive(cycle: Cycle, volume: Volume, previous: CheckedSnapshot | undefined, abort: AbortController) {
    const { directory, generation, capacityBytes } = volume;
    const { count = 0 } = this.#failures.get(directory) ?? {};
    const isIncremental = previous !== undefined && !previous.isDamaged && (count + 1) % (incrementalAttempts + 1) > 0;
    return this.#turns[isIncremental ? "incremental" : "full"](async () => {
      abort.signal.throwIfAborted();
      const startMs = this.#nowMs();
      try {
        const sizeBytes = await this.#receiver.receive({ ...cycle, volume, previous, isIncremental }, abort);
        return { directory, generation, sizeBytes };
      } catch (error) {
        const lacksRoom = error instanceof PoolFullError || error instanceof CopyTooLargeError;
        const waitMs = lacksRoom ? Math.min(backOffFactor * (this.#nowMs() - startMs), backOffMsMax) : 0;
        const next = { count: count + (lacksRoom || abort.signal.aborted ? 0 : 1), retryAtMs: this.#nowMs() + waitMs };
        const isStopped = abort.signal.aborted && (abort.signal.reason as Error).name === "AbortError";
        if (!isStopped) this.#failures.set(directory, { error, capacityBytes, ...next });
        throw error;
      }
    });
  }

  #nowMs(): number {
    return this.#kubelet.world.clock.monotonicMs();
  }
}

function copyOf(snapshots: StandbyCopy["snapshots"]): StandbyCopy {
  const ageMs = Math.max(...snapshots.map((each) => each.ageMs ?? Infinity));
  const copyTime = snapshots.map((each) => each.copyTime!).toSorted()[0]!;
  return { snapshots, copyTime, ageMs: Number.isFinite(ageMs) ? ageMs : undefined };
}
