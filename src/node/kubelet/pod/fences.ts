/**
 * Fencing for pods that must never run twice. A fence is a deadline at which the runtime stops the pod, even if the
 * kubelet is gone. Every heartbeat that the API server accepts extends the fence.
 *
 * If a fence has expired, or may have expired, the kubelet re-reads the pod from the API before extending the fence.
 * This check is sufficient because the node controller marks a pod for deletion before it allows a replacement pod.
 */
import { fenceTimeoutMsOf, isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Logger } from "#lib/base/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Runtime, SandboxStatus } from "#node/runtime/index.ts";

export interface PodFencingOptions {
  readonly log: Logger;
  readonly client: Client;
  readonly runtime: Runtime;
  readonly pods: () => Iterable<Pod>;
  readonly sandboxes: (podUid: string) => Promise<readonly SandboxStatus[]>;
}

export class PodFencing {
  readonly #options: PodFencingOptions;
  /** Send time of the last accepted heartbeat. */
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  /** The earliest time at which each fence can expire, by sandbox ID. */
  readonly #ends = new Map<string, number>();
  readonly #busy = new Set<string>();

  constructor(options: PodFencingOptions) {
    this.#options = options;
  }

  get areInUse(): boolean {
    return Iterator.from(this.#options.pods()).some((pod) => fenceTimeoutMsOf(pod) !== undefined);
  }

  holds(sandboxId: string): boolean {
    const endMs = this.#ends.get(sandboxId);
    return endMs !== undefined && endMs > this.#options.runtime.fenceClockMs();
  }

  /**
   * Call this when a heartbeat is sent, and call the returned function once the API server has accepted the heartbeat.
   */
  heartbeat(): () => void {
    const { runtime, log } = this.#options;
    const sentMs = runtime.fenceClockMs();
    return () => {
      this.#heartbeatMs = sentMs;
      void this.#extendAll().catch((error: unknown) => log.warn("failed to extend pod fences", { error }));
    };
  }

  /**
   * Extends a sandbox's fence, so that a new sandbox need not wait for the next heartbeat. Does nothing for an unfenced
   * pod. Never rejects.
   */
  async extend(pod: Pod, sandboxId: string): Promise<void> {
    const { runtime, log } = this.#options;
    const afterMs = fenceTimeoutMsOf(pod);
    if (afterMs === undefined || this.#busy.has(sandboxId)) return;
    this.#busy.add(sandboxId);
    try {
      // Compute this before reading the pod: a later heartbeat says nothing about the version that was read.
      const endMs = this.#heartbeatMs + afterMs;
      if (!this.holds(sandboxId) && !(await this.#mayRun(pod))) return;
      if (endMs <= runtime.fenceClockMs()) return;
      await runtime.extendFence(sandboxId, endMs);
      this.#ends.set(sandboxId, endMs);
    } catch (error) {
      log.warn("failed to extend a pod's fence", { pod: pod.metadata.name, error });
    } finally {
      this.#busy.delete(sandboxId);
    }
  }

  async #mayRun({ metadata: { name, namespace, uid } }: Pod): Promise<boolean> {
    try {
      const { metadata } = await this.#options.client.get(resourceReferences.pods, { name, namespace });
      return metadata.uid === uid && metadata.deletionTimestamp === undefined;
    } catch (error) {
      if (isReason(error, "NotFound")) return false;
      throw error;
    }
  }

  async #extendAll(): Promise<void> {
    const ready = new Set<string>();
    for (const pod of this.#options.pods()) {
      if (fenceTimeoutMsOf(pod) === undefined) continue;
      for (const { id, state } of await this.#options.sandboxes(pod.metadata.uid)) {
        if (state !== "ready") continue;
        ready.add(id);
        void this.extend(pod, id);
      }
    }
    for (const id of this.#ends.keys()) if (!ready.has(id) && !this.#busy.has(id)) this.#ends.delete(id);
  }
}
