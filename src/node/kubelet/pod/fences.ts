/**
 * Fences of pods that must never run twice. A fence is a deadline at which the runtime stops the pod, even if the
 * kubelet is gone. Each heartbeat that the API server has taken extends it.
 *
 * After a fence has ended, or may have, the kubelet reads the pod from the API before it extends the fence again: the
 * node controller marks the pod for deletion before it lets the pod be replaced.
 */
import { fenceAfterMs, isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Logger } from "#lib/base/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Runtime, SandboxStatus } from "#node/runtime/index.ts";

export interface FencesOptions {
  readonly log: Logger;
  readonly client: Client;
  readonly runtime: Runtime;
  readonly pods: () => Iterable<Pod>;
  readonly sandboxes: (podUid: string) => Promise<readonly SandboxStatus[]>;
}

export class Fences {
  readonly #options: FencesOptions;
  /** `#heartbeatMs` says when the last heartbeat that was taken had been sent. */
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  /** `#ends` maps a sandbox id to a time before which its fence cannot have ended. */
  readonly #ends = new Map<string, number>();
  readonly #busy = new Set<string>();

  constructor(options: FencesOptions) {
    this.#options = options;
  }

  get areInUse(): boolean {
    return Iterator.from(this.#options.pods()).some((pod) => fenceAfterMs(pod) !== undefined);
  }

  holds(sandboxId: string): boolean {
    const endMs = this.#ends.get(sandboxId);
    return endMs !== undefined && endMs > this.#options.runtime.fenceClockMs();
  }

  /** Call `heartbeat` when a heartbeat is sent, and the result when the API server has taken it. */
  heartbeat(): () => void {
    const { runtime, log } = this.#options;
    const sentMs = runtime.fenceClockMs();
    return () => {
      this.#heartbeatMs = sentMs;
      void this.#extendAll().catch((error: unknown) => log.warn("fences were not extended", { error }));
    };
  }

  /**
   * Extends the fence of a new sandbox, which then need not wait for the next heartbeat. Does nothing for a pod without
   * a fence. Never rejects.
   */
  async extend(pod: Pod, sandboxId: string): Promise<void> {
    const { runtime, log } = this.#options;
    const afterMs = fenceAfterMs(pod);
    if (afterMs === undefined || this.#busy.has(sandboxId)) return;
    this.#busy.add(sandboxId);
    try {
      // Computed before the pod is read: a heartbeat that is taken later proves nothing about the pod as it was read.
      const endMs = this.#heartbeatMs + afterMs;
      if (!this.holds(sandboxId) && !(await this.#mayRun(pod))) return;
      if (endMs <= runtime.fenceClockMs()) return;
      await runtime.extendFence(sandboxId, endMs);
      this.#ends.set(sandboxId, endMs);
    } catch (error) {
      log.warn("the fence of a pod was not extended", { pod: pod.metadata.name, error });
    } finally {
      this.#busy.delete(sandboxId);
    }
  }

  async #mayRun({ metadata: { name, namespace, uid } }: Pod): Promise<boolean> {
    try {
      const { metadata } = await this.#options.client.get(resourceReferences.pods, { name: name!, namespace });
      return metadata.uid === uid && metadata.deletionTimestamp === undefined;
    } catch (error) {
      if (isReason(error, "NotFound")) return false;
      throw error;
    }
  }

  async #extendAll(): Promise<void> {
    const ready = new Set<string>();
    for (const pod of this.#options.pods()) {
      if (fenceAfterMs(pod) === undefined) continue;
      for (const { id, state } of await this.#options.sandboxes(pod.metadata.uid!)) {
        if (state !== "ready") continue;
        ready.add(id);
        void this.extend(pod, id);
      }
    }
    for (const id of this.#ends.keys()) if (!ready.has(id) && !this.#busy.has(id)) this.#ends.delete(id);
  }
}
