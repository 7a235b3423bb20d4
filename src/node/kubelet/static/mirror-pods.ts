/**
 * Maintains the mirror pods that represent static pods in the API. Mirror pods are read-only views. A deleted or
 * outdated mirror pod is recreated, and a mirror pod without a static pod is deleted.
 */
import { isMirrorPod, isReason, keyOf, mirrorAnnotation } from "#api/index.ts";
import { type Client, type Informer, resourceReferences } from "#api/client/index.ts";
import type { Node, Pod, PodStatus } from "#api/types/core.v1.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import { isTerminalPhase } from "../pod/pod-spec.ts";
import type { StatusWriter } from "../pod/status-writer.ts";
import { mirrorPodOf } from "./manifest.ts";

export interface MirrorPodsOptions {
  readonly world: World;
  readonly client: Client;
  readonly pods: Informer<Pod>;
  readonly statuses: StatusWriter;
  readonly staticPods: () => readonly Pod[];
  /** Returns undefined until the Node is registered and `pods` has synced. */
  readonly node: () => Node | undefined;
}

const retryMs = 2_000;

export class MirrorPods {
  readonly #options: MirrorPodsOptions;
  /** UIDs of the static and mirror pods for which a request was sent recently. */
  readonly #busy = new Map<string, Cancel>();
  #isStopped = false;

  constructor(options: MirrorPodsOptions) {
    this.#options = options;
  }

  /** Returns the current mirror pod of a static pod. */
  of(pod: Pod): Pod | undefined {
    const mirror = this.#options.pods.get(keyOf(pod));
    if (mirror?.metadata.annotations?.[mirrorAnnotation] !== pod.metadata.uid) return undefined;
    // A pod object can never leave a terminal phase. A static pod runs again after a reboot, and then needs a new
    // mirror pod.
    const isOver = isTerminalPhase(mirror.status?.phase) && !isTerminalPhase(pod.status?.phase);
    return isOver || mirror.metadata.deletionTimestamp ? undefined : mirror;
  }

  setStatus(pod: Pod, status: PodStatus): void {
    const mirror = this.of({ ...pod, status });
    if (!mirror) return;
    const { startTime = status.startTime } = mirror.status ?? {};
    this.#options.statuses.set(mirror, { ...status, startTime, observedGeneration: mirror.metadata.generation });
  }

  /** Call this whenever a static pod or a mirror pod changes. */
  sync(): void {
    const { client, pods, staticPods } = this.#options;
    const node = this.#options.node();
    if (!node || this.#isStopped) return;
    const byKey = new Map(staticPods().map((pod) => [keyOf(pod), pod]));
    for (const mirror of pods.list()) {
      const pod = byKey.get(keyOf(mirror));
      if (!isMirrorPod(mirror) || (pod && this.of(pod))) continue;
      const { name = "", namespace, uid = "" } = mirror.metadata;
      const options = { gracePeriodSeconds: 0, preconditions: { uid } };
      this.#request(mirror, () => client.delete(resourceReferences.pods, { name, namespace }, options));
    }
    for (const [key, pod] of byKey) {
      if (pods.get(key) || pod.metadata.deletionTimestamp) continue;
      this.#request(pod, () => client.create(resourceReferences.pods, mirrorPodOf(pod, node)));
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#busy.values()) cancel();
  }

  /** Sends at most one request per pod every `retryMs`, even if some client keeps deleting the mirror pod. */
  #request(pod: Pod, send: () => Promise<unknown>): void {
    const { world } = this.#options;
    const id = pod.metadata.uid;
    if (this.#busy.has(id)) return;
    const again = () => {
      this.#busy.delete(id);
      this.sync();
    };
    this.#busy.set(id, world.clock.after(retryMs, again));
    send().catch((error: unknown) => {
      if (!isReason(error, "Conflict")) world.log.warn("failed to write a mirror pod", { pod: keyOf(pod), error });
    });
  }
}
