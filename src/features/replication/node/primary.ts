/** Takes snapshots of this node's replicated volumes, and sends them to their standby. */
import { KeyedLock } from "#lib/base/index.ts";
import { type KubeletExtensionContext, RequestError } from "#node/kubelet/public.ts";
import {
  type CaptureRequest,
  generationOf,
  parseReplicationName,
  type StreamRequest,
  type VolumeSnapshot,
} from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import { SnapshotTree } from "./snapshot-tree.ts";

interface Capture {
  readonly standby: string;
  readonly snapshots: readonly VolumeSnapshot[];
}

export class Primary {
  readonly tree: SnapshotTree;
  readonly #kubelet: KubeletExtensionContext;
  readonly #host: ReplicationHost;
  readonly #locks = new KeyedLock();
  /** The latest capture of each replication. */
  readonly #captures = new Map<string, Capture>();
  /** Each replication has at most one transfer, however many its standby requests. */
  readonly #transfers = new Map<string, AbortController>();

  constructor(kubelet: KubeletExtensionContext, host: ReplicationHost) {
    this.#kubelet = kubelet;
    this.#host = host;
    this.tree = new SnapshotTree(kubelet, host, "sent");
  }

  /** Returns the replications of which this node has snapshots. */
  names(): Promise<readonly string[]> {
    return this.tree.names();
  }

  capture({ name, standby, sets, parents }: CaptureRequest, signal: AbortSignal): Promise<VolumeSnapshot[]> {
    return this.#locks.run(name, async () => {
      await this.#kubelet.pool.open();
      const previous = this.#captures.get(name)?.snapshots ?? [];
      this.#transfers.get(name)?.abort();
      await this.tree.keepOnly(name, [...parents, ...previous]);

      const snapshots: VolumeSnapshot[] = [];
      for (const directories of sets) {
        const latest = previous.filter(({ directory }) => directories.includes(directory));
        const isIdle = latest.length === directories.length && !(await this.#hasChanged(name, latest));
        snapshots.push(...(isIdle ? latest : await this.#snapshot(name, directories, signal)));
      }
      this.#captures.set(name, { standby, snapshots });
      return snapshots;
    });
  }

  async stream(
    { name, directory, generation, parent }: StreamRequest,
    actsFor: (nodeName: string) => boolean,
    signal: AbortSignal,
  ) {
    const capture = this.#captures.get(name);
    if (!capture || !actsFor(capture.standby) || generationOf(capture.snapshots, directory) !== generation)
      throw new RequestError(403, "Forbidden: the client is not the standby for this snapshot");
    const transfer = new AbortController();
    this.#transfers.get(name)?.abort();
    this.#transfers.set(name, transfer);

    const hasParent = parent !== undefined && (await this.tree.has(name, { directory, generation: parent }));
    return new Response(
      this.#host.send(this.tree.pathOf(name, directory, generation), {
        parent: hasParent ? this.tree.pathOf(name, directory, parent) : undefined,
        signal: AbortSignal.any([signal, transfer.signal]),
        onError: (error) => this.#kubelet.world.log.warn("failed to send a volume snapshot", { directory, error }),
      }),
    );
  }

  /** Lifts the fence and deletes the snapshots. The volumes remain. */
  remove(name: string): Promise<void> {
    return this.#locks.run(name, async () => {
      await this.#kubelet.volumeFences.set(parseReplicationName(name).namespace, []);
      this.#transfers.get(name)?.abort();
      this.#transfers.delete(name);
      this.#captures.delete(name);
      await this.tree.remove(name);
    });
  }

  async #hasChanged(name: string, snapshots: readonly VolumeSnapshot[]): Promise<boolean> {
    const { localVolumes } = this.#kubelet;
    for (const { directory, generation } of snapshots) {
      await localVolumes.check(directory);
      const volume = localVolumes.pathOf("localVolumes", directory);
      if (await this.#host.hasChanged(volume, this.tree.pathOf(name, directory, generation))) return true;
    }
    return false;
  }

  /** The snapshots begin under temporary names, so that a kubelet that has crashed in between thaws the pods. */
  async #snapshot(name: string, directories: readonly string[], signal: AbortSignal): Promise<VolumeSnapshot[]> {
    const { localVolumes, world } = this.#kubelet;
    const generation = world.random.uuid().replaceAll("-", "").slice(-16);
    const targets = directories.map((each) => ({ name: each, to: localVolumes.temporaryPathOf(each, "replication") }));
    for (const { to } of targets) await this.#host.destroy(to);
    await localVolumes.snapshotTogether(targets, signal);

    for (const { name: directory, to } of targets) {
      await this.#host.ensureSubvolume(this.tree.pathOf(name, directory));
      await this.#host.seal(to, this.tree.pathOf(name, directory, generation));
    }
    return directories.map((directory) => ({ directory, generation }));
  }
}
