/**
 * Hooks through which a feature extends the kubelet: background work, extra routes, extra metrics, and a check before a pod mounts host
 * paths.
 */
import type { Hono, MiddlewareHandler } from "hono";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { KubeletDependencies } from "./base.ts";
import type { RuntimePod } from "./pod/runtime-cache.ts";
import type { NodeSubresource } from "./server/access/kubelet-auth.ts";
import type { PeerRouteEnv } from "./server/local-volume-routes.ts";
import type { StatsProvider, StatsProviderOptions } from "./stats/stats-provider.ts";
import type { VolumePathGuard } from "./storage/identity/path-guard.ts";
import type { LocalVolumes } from "./storage/local-volumes.ts";

export interface KubeletExtension {
  /** Starts background work. Called once, before `routes` and before any pod is synced. */
  start?(kubelet: KubeletExtensionContext): void;
  /** Called after the kubelet's own parts have stopped. Must not reject. */
  stop?(): Promise<void>;
  problems?(): readonly ComponentProblem[];
  /** Returns extra routes for port 10250. Called once. Each route must authorize its caller, usually with `needs`. */
  routes?(kubelet: KubeletExtensionContext, needs: RequireAccess): Hono<PeerRouteEnv>;
  /** Returns extra metrics for `/metrics`, in the Prometheus text format. */
  metrics?(): Promise<string>;
  /** Rejects to keep a pod from mounting these host paths. The kubelet reports the error in an Event, and retries. */
  admitHostPaths?(kubelet: KubeletDependencies, paths: readonly string[], signal: AbortSignal): Promise<void>;
}

/** Returns a middleware that admits callers with access to any of these subresources of the Node. */
export type RequireAccess = (subresources: readonly NodeSubresource[]) => MiddlewareHandler<PeerRouteEnv>;

export interface KubeletExtensionContext extends KubeletDependencies {
  readonly pods: () => readonly Pod[];
  readonly runtimePod: (podUid: string) => Promise<RuntimePod>;
  readonly localVolumes: LocalVolumes;
  readonly paths: Pick<VolumePathGuard, "check" | "accept" | "distrust">;
  /** Returns the path of a pod's PersistentVolumeClaim or NFS share, or undefined unless it is mounted. */
  readonly mountPathOf: (pod: Pod, volumeName: string) => string | undefined;
  readonly sampleUsage: StatsProvider["sample"];
  readonly measureClaims: StatsProviderOptions["claimsOf"];
  /** Resolves once the kubelet has received its pods from the API server. */
  readonly started: Promise<void>;
}
