/**
 * Runs pods from the offline cache in offline mode. The cache may be incomplete, so pods that are missing from the
 * cache are left untouched.
 */
import { type Client, clientForPod, type Informer, resourceReferences } from "#api/client/index.ts";
import { isConditionTrue, isMirrorPod, keyOf, podSummary } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod, PodStatus } from "#api/types/core.v1.ts";
import type { LocalPod, OfflineCache } from "#node/offline-mode/index.ts";
import { offlineHoldReason } from "./offline-plan.ts";
import { claimNameOf, isTerminalPhase, specOf } from "./pod-spec.ts";
import type { PodWorkers } from "./pod-workers.ts";
import type { RuntimeCache } from "./runtime-cache.ts";

export interface OfflinePodsOptions {
  readonly cache: OfflineCache;
  readonly client: Client;
  readonly nodeName: string;
  readonly boundPods: Informer<Pod>;
  readonly workers: PodWorkers;
  readonly runtimeCache: RuntimeCache;
}

const { nodes, persistentVolumeClaims, persistentVolumes } = resourceReferences;

export class OfflinePods {
  readonly #options: OfflinePodsOptions;
  /** Why each held-back pod has no worker, by pod UID. */
  readonly #held = new Map<string, string>();

  constructor(options: OfflinePodsOptions) {
    this.#options = options;
    options.boundPods.subscribe(({ type, object }) => {
      if (type === "deleted") this.#held.delete(object.metadata.uid);
      if (type === "deleted" || isOver(object)) void options.cache.end(object.metadata.uid);
    });
  }

  /**
   * Records finished pods in the cache. A pod that the kubelet itself failed, as during a shutdown, is recorded only
   * once the API server knows about the failure.
   */
  observe({ metadata }: Pod, { phase, reason }: PodStatus): void {
    if (isTerminalPhase(phase) && !reason) void this.#options.cache.end(metadata.uid);
  }

  /** Starts a worker for each pod that may run. `boundPods` must have synced. */
  async start(): Promise<void> {
    const { cache, nodeName: name, boundPods, workers, runtimeCache } = this.#options;
    const node = cache.objectsOf(nodes).find(({ metadata }) => metadata.name === name) ?? { metadata: { name } };
    const claims = new Map(cache.objectsOf(persistentVolumeClaims).map((claim) => [keyOf(claim), claim]));
    const pods = [...boundPods.list()].filter((pod) => !isMirrorPod(pod));
    for (const pod of pods) {
      const uid = pod.metadata.uid;
      const volumes = await this.#volumesOf(pod, claims);
      const isRunning = (await runtimeCache.pod(uid)).sandboxes[0]?.state === "ready";
      const why = offlineHoldReason({ pod, node, volumes, isRunning, hasEnded: isOver(pod) || cache.hasEnded(uid) });
      if (why !== undefined) this.#held.set(uid, why);
    }
    await workers.restore(pods.filter(({ metadata }) => !this.#held.has(metadata.uid)));
  }

  /** Returns the current local state of the pods. */
  list(): readonly LocalPod[] {
    const { boundPods, workers } = this.#options;
    const held = [...boundPods.list()].flatMap((pod): LocalPod[] => {
      const why = workers.get(pod.metadata.uid) || isOver(pod) ? undefined : this.#held.get(pod.metadata.uid);
      return why ? [{ name: keyOf(pod), status: `Not started: ${why}`, isReady: false, addresses: [] }] : [];
    });
    const running = workers.pods.flatMap((pod): LocalPod[] => {
      const status = workers.get(pod.metadata.uid)!.status;
      if (status === undefined || isTerminalPhase(pod.status?.phase)) return [];
      const isReady = isConditionTrue(status.conditions, "Ready");
      const addresses = isTerminalPhase(status.phase) ? [] : (status.podIPs ?? []).map(({ ip }) => ip);
      return [{ name: keyOf(pod), status: podSummary({ ...pod, status }).status, isReady, addresses }];
    });
    return [...running, ...held];
  }

  async #volumesOf(pod: Pod, claims: ReadonlyMap<string, PersistentVolumeClaim>) {
    const client = clientForPod(this.#options.client, pod.metadata.uid);
    const volumes = new Map<string, PersistentVolume | undefined>();
    for (const claim of (specOf(pod).volumes ?? []).flatMap((volume) => claimNameOf(pod, volume) ?? [])) {
      const name = claims.get(`${pod.metadata.namespace}/${claim}`)?.spec?.volumeName;
      volumes.set(claim, name ? await client.get(persistentVolumes, { name }).catch(() => undefined) : undefined);
    }
    return volumes;
  }
}

const isOver = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp !== undefined || isTerminalPhase(status?.phase);
