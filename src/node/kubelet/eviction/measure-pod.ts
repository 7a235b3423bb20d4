/** Measures a pod's resource usage, including everything that its containers can write to the node's disk. */
import type { Pod } from "#api/types/core.v1.ts";
import { type ContainerUsage, type DiskSpace, type Runtime, RuntimeError } from "#node/runtime/index.ts";
import { terminationMessageFile } from "../containers/termination-message.ts";
import type { KubeletHost } from "../host.ts";
import { generatedPathsOf } from "../layout/volume-paths.ts";
import type { RuntimeCache } from "../pod/runtime-cache.ts";
import type { VolumeManager } from "../volumes/volume-manager.ts";
import { exceededStorageLimit } from "./storage-limits.ts";
import type { PodUsage } from "./usage.ts";

export interface PodUsageMeterOptions {
  readonly runtime: Pick<Runtime, "containerDiskUsage">;
  readonly runtimeCache: RuntimeCache;
  readonly host: Pick<KubeletHost, "diskUsage" | "deletedFileUsage" | "writtenBytes">;
  readonly podDirectory: (podUid: string) => string;
  readonly volumes: Pick<VolumeManager, "emptyDirsOnDisk" | "contentDirectoriesOf">;
}

export type PodUsageQuery =
  /** Disk usage is measured by walking files. See `containerDiskUsage` for `pauseMs`. */
  | { readonly type: "disks"; readonly pauseMs: number; readonly isUnderPressure?: boolean }
  /** `running` is keyed by container ID. */
  | { readonly type: "memoryAndProcesses"; readonly running: ReadonlyMap<string, ContainerUsage> };

/** Rejects with a RangeError if the pod has too many files to be measured, or has nested them too deeply. */
export type MeasurePodUsage = (pod: Pod, what: PodUsageQuery) => Promise<PodUsage>;

/** Applies to each writable layer and volume. */
const entriesMax = 5_000_000;
const nothing: DiskSpace = { bytes: 0, inodes: 0 };
const plus = (a: DiskSpace, b: DiskSpace): DiskSpace => ({ bytes: a.bytes + b.bytes, inodes: a.inodes + b.inodes });

export function createPodUsageMeter({
  runtime,
  runtimeCache,
  host,
  volumes,
  podDirectory,
}: PodUsageMeterOptions): MeasurePodUsage {
  return async (pod, what) => {
    const uid = pod.metadata.uid;
    const { containers } = await runtimeCache.pod(uid);
    // The instances of a container are summed, because exited ones still use disk space.
    const uses = new Map(
      containers.map(({ name }) => [
        name,
        { name, memoryBytes: 0, processes: 0, layer: nothing, logs: nothing, largestInstanceBytes: 0 },
      ]),
    );
    const usage = { containers: [...uses.values()], volumes: new Map<string, DiskSpace>(), shared: nothing };
    if (what.type === "memoryAndProcesses") {
      for (const { id, name } of containers) {
        uses.get(name)!.memoryBytes += what.running.get(id)?.memory.workingSetBytes ?? 0;
        uses.get(name)!.processes += what.running.get(id)?.threads ?? 0;
      }
      return usage;
    }

    const walk = { pauseMs: what.pauseMs, entriesMax };
    const generated = generatedPathsOf(podDirectory(uid));
    // The kubelet writes content volumes, so they count toward no limit, but evicting the pod frees them.
    const sharedPaths = new Set([generated.hosts, ...(what.isUnderPressure ? volumes.contentDirectoriesOf(pod) : [])]);
    const instanceBytes = new Map<string, number>();
    const chargeInstance = (id: string, use: { largestInstanceBytes: number }, bytes: number): void => {
      instanceBytes.set(id, (instanceBytes.get(id) ?? 0) + bytes);
      use.largestInstanceBytes = Math.max(use.largestInstanceBytes, instanceBytes.get(id)!);
    };
    for (const { id, name, attempt } of containers) {
      const disk = await runtime.containerDiskUsage(id, walk).catch(ignoreRemoved);
      if (disk === undefined) continue;
      const use = uses.get(name)!;
      const message = await host.diskUsage(terminationMessageFile(podDirectory(uid), name, attempt), walk);
      use.layer = plus(use.layer, disk.layer);
      use.logs = [disk.logs, message].reduce(plus, use.logs);
      chargeInstance(id, use, disk.layer.bytes + disk.logs.bytes + message.bytes);
      for (const path of disk.addedMounts ?? []) sharedPaths.add(path);
    }
    for (const path of sharedPaths) usage.shared = plus(usage.shared, await host.diskUsage(path, walk));
    const emptyDirs = volumes.emptyDirsOnDisk(pod);
    for (const { name, path } of emptyDirs) usage.volumes.set(name, await host.diskUsage(path, walk));
    // The pod will be evicted anyway, and must not be able to delay that with its descriptors.
    if (exceededStorageLimit(pod, usage) !== undefined) return usage;
    const deleted = await host.deletedFileUsage(uid, { pauseMs: what.pauseMs, includesVolumes: what.isUnderPressure });
    for (const { containerId, mountRoot, bytes } of deleted) {
      const file = { bytes, inodes: 1 };
      const volume = emptyDirs.find(({ path }) => `${mountRoot}/`.includes(`${path.slice(path.indexOf(uid))}/`));
      const use = uses.get(containers.find(({ id }) => id === containerId)?.name ?? "");
      if (volume) usage.volumes.set(volume.name, plus(usage.volumes.get(volume.name)!, file));
      else if (use) {
        use.layer = plus(use.layer, file);
        chargeInstance(containerId!, use, bytes);
      } else usage.shared = plus(usage.shared, file);
    }
    return what.isUnderPressure ? { ...usage, writtenBytes: await host.writtenBytes(uid) } : usage;
  };
}

function ignoreRemoved(error: unknown): undefined {
  if (!(error instanceof RuntimeError && error.type === "NotFound")) throw error;
}
