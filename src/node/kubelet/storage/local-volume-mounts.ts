/** Sets up local volumes for pods. A new volume's directory is created when its first pod starts, and is never recreated. */
import pLimit from "p-limit";
import {
  describeHolder,
  isLocalVolume,
  isLocalVolumeUsed,
  isMountOnlyPod,
  isReplicatedDirectory,
  firstUidOf,
  isSuperseded,
  localDirectoryOf,
  localVolumeNodeOf,
  mountRestrictionsOf,
  storageBytes,
  volumeRecordOf,
} from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { type World } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { DirectoryUsage } from "./directory-usage.ts";
import type { VolumePathGuard } from "./identity/path-guard.ts";
import type { VolumeInventory } from "./inventory.ts";
import { localPathOf } from "./local-directories.ts";
import type { VolumeLabels } from "./volume-labels.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";
import type { VolumePool } from "./volume-pool.ts";
import type { VolumeUsers } from "./volume-users.ts";

export interface LocalVolumeMountsOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly nodeName: string;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly inventory: Pick<VolumeInventory, "refresh">;
  readonly pool: Pick<VolumePool, "open" | "fit">;
  readonly paths: Pick<VolumePathGuard, "admit">;
  readonly isOffline?: () => boolean;
  readonly labels: VolumeLabels;
  readonly users: VolumeUsers;
}

export class LocalVolumeMounts implements VolumePlugin {
  /** Rejects, or waits, to keep a pod from starting on a replicated volume. Set by the extension that replicates it. */
  admitReplicated: ((pod: Pod, volume: PersistentVolume, signal: AbortSignal) => Promise<void>) | undefined;
  readonly #options: LocalVolumeMountsOptions;
  readonly #countingTurn = pLimit(1);

  constructor(options: LocalVolumeMountsOptions) {
    this.#options = options;
  }

  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined {
    return request.persistent && isLocalVolume(request.persistent) ? this.#setUp(request) : undefined;
  }

  async #setUp({ pod, persistent, readOnly, signal }: VolumeRequest): Promise<ReadyVolume> {
    const { world, host, events, nodeName, inventory, pool, paths, labels, users } = this.#options;
    const volume = persistent!;
    const name = JSON.stringify(volume.metadata.name);
    if (volume.spec.volumeMode === "Block") throw new Error("local volumes cannot have volumeMode Block");
    const [restriction] = mountRestrictionsOf(volume.spec.mountOptions);
    if (restriction) throw new Error(`local volumes do not support the mount option ${restriction}`);
    const record = volumeRecordOf(volume);
    if (record.holder) throw new Error(`volume ${name} ${describeHolder(record.holder)}`);
    const owner = localVolumeNodeOf(volume);
    if (owner !== "" && owner !== nodeName) throw new Error(`volume ${name} is on node ${owner}`);
    const path = localPathOf(this.#options.directory, "localVolumes", localDirectoryOf(volume));
    if (isReplicatedDirectory(localDirectoryOf(volume))) {
      await pool.open();
      await this.admitReplicated?.(pod, volume, signal);
    }
    if (isSuperseded(record, firstUidOf(volume), await labels.read(path)))
      throw new Error(`volume ${name} ${describeHolder({ kind: "conflict" })}`);
    if (!isMountOnlyPod(pod)) users.throwIfLocked(path);
    await paths.admit(pod, path);
    let sizeBytes = 0;
    const prepare = async (latest: PersistentVolume) => {
      sizeBytes = storageBytes(latest.spec.capacity);
      const mayCreate = !isLocalVolumeUsed(latest) && !this.#options.isOffline?.();
      const state = await host.storage.prepareLocal(path, { sizeBytes, mayCreate });
      if (state === undefined) {
        void inventory.refresh();
        throw new Error(
          `the files of volume ${name} are missing on this node (${path}); run "agent status" for next steps`,
        );
      }
      await this.#label(path, pod, volume, sizeBytes);
      if (isReplicatedDirectory(localDirectoryOf(volume))) await pool.fit();
      void inventory.refresh();
      return state;
    };
    const { isNew, unlimited } = await prepare(volume);
    if (isNew && unlimited !== undefined) {
      events.pod(pod, "Normal", "VolumeSizeNotEnforced", `The size of volume ${name} is not enforced: ${unlimited}`);
    }
    const expand = async (latest: PersistentVolume) => {
      await prepare(latest);
    };
    const directory = new DirectoryUsage({ world, host, path, turn: this.#countingTurn });
    return {
      path,
      readOnly,
      appliesFsGroup: true,
      isInDataDirectory: true,
      usage: () => directory.read(sizeBytes),
      expand,
    };
  }

  /** Ignores errors, such as a full disk, because the pod can start without the label, unless that says to delete its files. */
  async #label(path: string, { metadata }: Pod, volume: PersistentVolume, capacityBytes: number): Promise<void> {
    const { labels, world } = this.#options;
    const volumeUid = firstUidOf(volume);
    try {
      await labels.change(path, (old) => ({
        claim: `${metadata.namespace}/${volume.spec.claimRef!.name}`,
        capacityBytes,
        volumeUid,
        // A restore of the cluster takes the record back, but not the files.
        epoch: [...volumeRecordOf(volume).epochs, old.volumeUid === volumeUid ? old.epoch : undefined]
          .filter((each) => each !== undefined)
          .toSorted()
          .at(-1),
      }));
    } catch (error) {
      if ((await labels.read(path)).deletedAt !== undefined) throw error;
      world.log.debug("failed to write a volume label", { path, error });
    }
  }
}
