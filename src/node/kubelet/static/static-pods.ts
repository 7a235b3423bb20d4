/**
 * Runs static pods from manifest files, with or without an API server. Their status is kept in memory, and copied to
 * their mirror pods.
 */
import { formatTime, keyOf, semanticallyEqual } from "#api/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { graceSecondsOf, configSourceAnnotation } from "../pod/pod-spec.ts";
import type { PodWorkers } from "../pod/pod-workers.ts";
import type { RuntimeCache } from "../pod/runtime-cache.ts";
import { mergeConditions } from "../pod/status-writer.ts";
import { ManifestDirectory, type ManifestDirectoryOptions } from "./manifest-directory.ts";
import type { MirrorPods } from "./mirror-pods.ts";

export interface StaticPodsOptions extends Omit<ManifestDirectoryOptions, "onRead"> {
  readonly workers: PodWorkers;
  readonly runtimeCache: RuntimeCache;
  readonly mirrors: MirrorPods;
}

export class StaticPods {
  readonly #options: StaticPodsOptions;
  readonly #manifests: ManifestDirectory;
  /** The pods defined by the files, by `namespace/name`. */
  #wanted: ReadonlyMap<string, Pod> = new Map();
  /** The pods that have a worker, with their status, by UID. */
  readonly #running = new Map<string, Pod>();

  constructor(options: StaticPodsOptions) {
    this.#options = options;
    this.#manifests = new ManifestDirectory({
      ...options,
      onRead: (pods) => {
        this.#wanted = pods;
        this.#reconcile();
      },
    });
  }

  get pods(): readonly Pod[] {
    return [...this.#running.values()];
  }

  async start(): Promise<void> {
    const { runtimeCache } = this.#options;
    // Files may have changed while the kubelet was down. These pods have no containers until their file is found.
    for (const uid of await runtimeCache.uids()) {
      const [sandbox] = (await runtimeCache.pod(uid)).sandboxes;
      if (sandbox?.annotations[configSourceAnnotation] !== "file") continue;
      const { podName: name, podNamespace: namespace, annotations } = sandbox;
      this.#running.set(uid, { metadata: { uid, name, namespace, annotations }, spec: { containers: [] } });
    }
    await this.#manifests.start();
  }

  stop(): void {
    this.#manifests.stop();
  }

  /** Handles a new status from the pod's worker. */
  report({ metadata }: Pod, status: PodStatus): void {
    const pod = this.#running.get(metadata.uid);
    if (!pod) return;
    const { mirrors } = this.#options;
    // Readiness gates are conditions that other clients write to the mirror pod.
    const next = { ...pod, status: mergeConditions(status, mirrors.of(pod)?.status ?? pod.status) };
    mirrors.setStatus(pod, status);
    this.#update(next);
  }

  /** Handles a fully removed pod. Another pod with the same name may then start. */
  removed(uid: string): void {
    if (this.#running.delete(uid)) this.#reconcile();
  }

  #reconcile(): void {
    const { workers, mirrors } = this.#options;
    for (const [uid, pod] of this.#running) {
      const wanted = this.#wanted.get(keyOf(pod));
      if (wanted?.metadata.uid !== uid) this.#end(pod);
      else if (!workers.get(uid)) this.#running.delete(uid);
    }
    const taken = new Set(this.pods.map(keyOf));
    for (const [key, pod] of this.#wanted) if (!taken.has(key)) this.#update(pod);
    mirrors.sync();
  }

  #end(pod: Pod): void {
    const { world, workers } = this.#options;
    if (pod.metadata.deletionTimestamp) return;
    const deletionTimestamp = formatTime(world.clock.now() + graceSecondsOf(pod) * 1000);
    this.#update({ ...pod, metadata: { ...pod.metadata, deletionTimestamp } });
    void workers.get(pod.metadata.uid)!.down.then(() => workers.remove(pod.metadata.uid));
  }

  #update(pod: Pod): void {
    if (semanticallyEqual(pod, this.#running.get(pod.metadata.uid))) return;
    this.#running.set(pod.metadata.uid, pod);
    this.#options.workers.accept(pod);
  }
}
