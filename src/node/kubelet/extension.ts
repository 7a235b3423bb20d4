/**
 * Hooks through which a feature extends the kubelet: background work, extra routes and metrics, and steps in a pod's life.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { KubeletDependencies } from "./base.ts";
import type { ContainerRun } from "./containers/pod-logs.ts";
import type { RuntimePod } from "./pod/runtime-cache.ts";
import type { VolumeFences } from "./pod/volume-fences.ts";
import type { KubeletRouter } from "./server/router.ts";
import type { StatsProvider, StatsProviderOptions } from "./stats/stats-provider.ts";
import type { VolumePathGuard } from "./storage/identity/path-guard.ts";
import type { LocalVolumes } from "./storage/local-volumes.ts";
import type { ResolvePeer } from "./storage/storage-host.ts";
import type { SharedVolumePool } from "./storage/volume-pool.ts";

export interface KubeletExtension {
  /** Starts background work. Called once, before `routes` and before any pod is synced. */
  start?(kubelet: KubeletExtensionContext): void;
  /** Called after the kubelet's own parts have stopped. Must not reject. */
  stop?(): Promise<void>;
  problems?(): readonly ComponentProblem[];
  /** Returns additions to `status.declaredFeatures` of the Node. Called for each status update. */
  declaredFeatures?(): readonly string[];
  /** Adds routes to port 10250. Called once. */
  routes?(kubelet: KubeletExtensionContext, router: KubeletRouter): void;
  /** Returns extra metrics for `/metrics`, in the Prometheus text format. */
  metrics?(): Promise<string>;
  /** Rejects to keep a pod from mounting these host paths. The kubelet reports the error in an Event, and retries. */
  admitHostPaths?(kubelet: KubeletDependencies, paths: readonly string[], signal: AbortSignal): Promise<void>;
  /** Returns annotations for a new sandbox. Unlike the pod, they are still known if the node misses its deletion. */
  sandboxAnnotations?(pod: Pod): Readonly<Record<string, string>>;
  /**
   * Called before a container and its log are removed, and again if the removal is interrupted. Must not reject, and
   * must resolve in bounded time.
   */
  beforeContainerRemoval?(run: ContainerRun): Promise<void>;
  /** Frees expendable data under disk pressure, before any pod is evicted. Must not reject. */
  reclaimDisk?(isRelieved: () => Promise<boolean>): Promise<void>;
}

export interface KubeletExtensionContext extends KubeletDependencies {
  readonly pods: () => readonly Pod[];
  readonly runtimePod: (podUid: string) => Promise<RuntimePod>;
  /** Returns all containers that the runtime still has, including those of deleted pods. */
  readonly containerRuns: () => Promise<readonly ContainerRun[]>;
  readonly localVolumes: LocalVolumes;
  readonly pool: SharedVolumePool;
  /** Call it only after `started`. */
  readonly volumeFences: Pick<VolumeFences, "set">;
  readonly reachPeer: ResolvePeer | undefined;
  readonly paths: Pick<VolumePathGuard, "check" | "accept" | "distrust">;
  /** Returns the path of a pod's PersistentVolumeClaim or NFS share, or undefined unless it is mounted. */
  readonly mountPathOf: (pod: Pod, volumeName: string) => string | undefined;
  readonly sampleUsage: StatsProvider["sample"];
  readonly measureClaims: StatsProviderOptions["claimsOf"];
  /** Resolves once the kubelet has received its pods from the API server. */
  readonly started: Promise<void>;
}
