/** The kubelet part that protects the node when memory, disk space or PIDs run low. */
import { resourceReferences } from "#api/client/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import type { KubeletOptions } from "../options.ts";
import { isContainerLive } from "../pod/plan.ts";
import type { PodSubsystem } from "../pod/subsystem.ts";
import type { SpaceRelief } from "../storage/volume-space.ts";
import type { VolumeSubsystem } from "../volumes/subsystem.ts";
import { defaultEvictionPolicy, defaultImageGcPolicy } from "./defaults.ts";
import { DiskConsumers } from "./disk-consumers.ts";
import { EvictionManager } from "./eviction-manager.ts";
import { ImageGcManager } from "./image-gc-manager.ts";
import { KeptLayerCollector } from "./kept-layers.ts";
import { createPodUsageMeter } from "./measure-pod.ts";
import { StorageLimitMonitor } from "./storage-limit-monitor.ts";
import { withAllocatableMemory } from "./thresholds.ts";

export interface EvictionSubsystem extends Disposable {
  /** Starts monitoring node pressure. Resolves once the node's conditions are known. */
  watchPressure(): Promise<void>;
  /** Starts collecting images and kept layers. Call it only after the kubelet has created a PodWorker for every pod. */
  watchImages(): Promise<void>;
  /** Starts enforcing ephemeral storage limits, and the sizes of claims. Idempotent. */
  watchStorage(): void;
  removeUnusedImages(): Promise<void>;
  /** Adds what fills the disk to a problem about disk space. */
  readonly withDiskConsumers: (problem: ComponentProblem) => ComponentProblem;
  problems(): readonly ComponentProblem[];
}

export interface EvictionSubsystemOptions {
  readonly node: Pick<NodeSubsystem, "enforcer" | "follow" | "refresh" | "watched">;
  readonly pods: Pick<PodSubsystem, "workers" | "runtimeCache" | "list">;
  readonly volumes: Pick<VolumeSubsystem, "volumes" | "listDirectories" | "space">;
  readonly settings: Pick<
    KubeletOptions,
    "eviction" | "extensions" | "imageGarbageCollection" | "otherDirectories" | "sharedImages"
  >;
}

/** A hung disk must not hold up evictions for memory. */
const reclaimMsMax = 60_000;

export function createEvictionSubsystem(
  { world, client, runtime, host, events, metrics, nodeName, directory, podDirectory }: KubeletDependencies,
  {
    node,
    pods: { workers, runtimeCache, list },
    volumes: { volumes, listDirectories, space },
    settings,
  }: EvictionSubsystemOptions,
): EvictionSubsystem {
  const measurePod = createPodUsageMeter({ runtime, runtimeCache, host, volumes, podDirectory });
  const evictable = () => workers.evictable;
  const storageWatch = new StorageLimitMonitor({ world, measurePod, pods: evictable });
  const imageCollector = new ImageGcManager({
    world,
    runtime,
    events,
    directory,
    policy: settings.imageGarbageCollection ?? defaultImageGcPolicy,
    pods: () => evictable().map(({ pod }) => pod),
    isNeeded: async (image) => (await settings.sharedImages?.isNeeded(image)) ?? false,
    onRemoved: node.refresh,
  });
  const layerCollector =
    runtime.keptLayers &&
    new KeptLayerCollector({
      world,
      events,
      layers: runtime.keptLayers,
      pods: () => list().map((pod) => ({ ...pod, status: workers.get(pod.metadata.uid)?.status ?? pod.status })),
      cachedNode: node.watched,
      readNode: () => client.get(resourceReferences.nodes, { name: nodeName }).catch(() => undefined),
    });
  /** A failure must not prevent the eviction that follows. */
  const reclaimLayers = async (work: Promise<void> | undefined): Promise<void> => {
    const result = work?.catch((error: unknown) => world.log.warn("failed to remove a writable layer", { error }));
    if (result) await raceTimeout(world.clock, reclaimMsMax, { result, late: undefined });
  };
  const policy = settings.eviction ?? defaultEvictionPolicy;
  for (const { signal } of policy.thresholds) metrics.countEvictions(signal, 0);
  const eviction = new EvictionManager({
    world,
    runtime: { nodeStats: () => node.enforcer.nodeStats(), usage: () => runtime.usage() },
    events,
    directory,
    measurePod,
    measureVolumes: () => consumers.measureVolumes(),
    pods: evictable,
    policy: { ...policy, thresholds: withAllocatableMemory(policy.thresholds) },
    async reclaimPods() {
      await workers.reclaimDisk();
      await reclaimLayers(layerCollector?.removeEvicted());
    },
    reclaimKeptFiles: (isRelieved) => reclaimLayers(layerCollector?.reclaim(isRelieved)),
    reclaimImages: () => imageCollector.removeUnused(),
    async reclaimRetainedData(isRelieved) {
      for (const each of settings.extensions ?? []) {
        const result = each.reclaimDisk?.(isRelieved);
        if (result) await raceTimeout(world.clock, reclaimMsMax, { result, late: undefined });
      }
      await raceTimeout(world.clock, reclaimMsMax, { result: space.reclaim(isRelieved), late: undefined });
    },
    onConditionsChanged: node.refresh,
    onEviction: (signal) => metrics.countEvictions(signal, 1),
  });
  const consumers = new DiskConsumers({
    world,
    runtime,
    host,
    directory,
    measurePod,
    listDirectories,
    otherDirectories: settings.otherDirectories ?? [],
    pods: () => evictable().map(({ pod }) => pod),
    onChange: node.refresh,
  });
  node.follow({ pressure: () => eviction.conditions, explainDiskPressure: (text) => consumers.explain(text) });
  /** Even the shortest grace period lets a fast writer fill a disk. */
  const killPod: SpaceRelief["killPod"] = async ({ metadata: { uid } }, message) => {
    const failure = { message: `The pod was stopped: ${message}`, graceSeconds: 0, isDisruption: false };
    void evictable()
      .find(({ pod }) => pod.metadata.uid === uid)
      ?.evict(failure);
    const { containers } = await runtimeCache.pod(uid);
    await Promise.allSettled(containers.filter(isContainerLive).map(({ id }) => runtime.stopContainer(id, 0)));
  };
  let isStorageWatched = false;
  return {
    watchPressure: () => eviction.start(),
    problems: () =>
      [eviction.problem, imageCollector.problem, layerCollector?.problem].filter((each) => each !== undefined),
    withDiskConsumers: (problem) =>
      problem.code === "DiskNearlyFull" || problem.code === "DiskFillingUp"
        ? { ...problem, detail: consumers.explain(problem.detail ?? "") }
        : problem,
    removeUnusedImages: () => imageCollector.removeUnused(),
    watchImages() {
      layerCollector?.start();
      return imageCollector.start();
    },
    watchStorage() {
      if (isStorageWatched) return;
      isStorageWatched = true;
      storageWatch.start();
      space.start({ killPod, removeUnusedImages: () => imageCollector.removeUnused() });
    },
    [Symbol.dispose]() {
      for (const each of [eviction, storageWatch, imageCollector, layerCollector, consumers]) each?.stop();
    },
  };
}
