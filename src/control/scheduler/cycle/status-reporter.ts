/** Records pod Events and writes the PodScheduled condition, using upstream's reasons and messages. */
import { createEventRecorder, resourceReferences, type Client } from "#api/client/index.ts";
import { findCondition, formatTime, isReason, setCondition } from "#api/index.ts";
import type { Pod, PodCondition } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";

export interface UnschedulableReport {
  readonly type: "unschedulable" | "gated";
  readonly message: string;
  readonly scheduler: string;
  /** The pod's new nominated node. Empty clears the nomination, and undefined leaves it unchanged. */
  readonly nominatedNodeName: string | undefined;
}

interface PendingReport {
  /** The report to write after the current one. */
  next: { readonly pod: Pod; readonly report: UnschedulableReport } | undefined;
  done: Promise<void>;
}

export class StatusReporter {
  readonly #client: Client;
  readonly #world: World;
  readonly #recorders: ReadonlyMap<string, ReturnType<typeof createEventRecorder>>;
  /** Keyed by pod UID. */
  readonly #pending = new Map<string, PendingReport>();

  /** `schedulers` lists the scheduler names to use as Event sources. */
  constructor(options: { readonly client: Client; readonly world: World; readonly schedulers: readonly string[] }) {
    const { client, world, schedulers } = options;
    this.#client = client;
    this.#world = world;
    this.#recorders = new Map(
      schedulers.map((name) => [name, createEventRecorder({ client, world, component: name })]),
    );
  }

  bound(pod: Pod, { nodeName, scheduler }: { readonly nodeName: string; readonly scheduler: string }): void {
    const { namespace, name } = pod.metadata;
    this.#recorders.get(scheduler)!.event(pod, {
      type: "Normal",
      reason: "Scheduled",
      message: `Successfully assigned ${namespace}/${name} to ${nodeName}`,
      action: "Binding",
    });
  }

  preempted(
    victim: Pod,
    { by, nodeName, scheduler }: { readonly by: Pod; readonly nodeName: string; readonly scheduler: string },
  ): void {
    this.#recorders.get(scheduler)!.event(victim, {
      type: "Normal",
      reason: "Preempted",
      message: `Preempted by pod ${by.metadata.uid} on node ${nodeName}`,
      action: "Preempting",
    });
  }

  /**
   * Reports why the pod is unschedulable, and resolves once the write has succeeded or failed. Reports queued for the
   * same pod are coalesced into the latest.
   */
  refused(pod: Pod, report: UnschedulableReport): Promise<void> {
    const { uid = "" } = pod.metadata;
    const known = this.#pending.get(uid);
    if (known) {
      const nominatedNodeName = report.nominatedNodeName ?? known.next?.report.nominatedNodeName;
      known.next = { pod, report: { ...report, nominatedNodeName } };
      return known.done;
    }
    const pending: PendingReport = { next: { pod, report }, done: Promise.resolve() };
    this.#pending.set(uid, pending);
    pending.done = this.#writeReports(uid, pending);
    return pending.done;
  }

  /** Drops any queued report for the pod, and resolves once the write in progress has finished. */
  cancel({ metadata: { uid = "" } }: Pod): Promise<void> | undefined {
    const known = this.#pending.get(uid);
    if (known) known.next = undefined;
    return known?.done;
  }

  /** Clears the pod's nominated node. Never rejects. */
  async unnominated(pod: Pod): Promise<void> {
    const { name, namespace, uid } = pod.metadata;
    const patch = { metadata: { uid }, status: { nominatedNodeName: null } };
    const options = { type: "strategic", subresource: "status" } as const;
    await this.#client
      .patch(resourceReferences.pods, { name, namespace }, patch, options)
      .catch((error: unknown) => this.#onError(error));
  }

  stop(): void {
    for (const recorder of this.#recorders.values()) recorder.stop();
  }

  /** Writes sequentially so that an older report cannot overwrite a newer one. */
  async #writeReports(uid: string, pending: PendingReport): Promise<void> {
    for (let current = pending.next; current; current = pending.next) {
      pending.next = undefined;
      const { pod, report } = current;
      if (report.type === "unschedulable") {
        const event = { type: "Warning", reason: "FailedScheduling", action: "Scheduling" } as const;
        this.#recorders.get(report.scheduler)!.event(pod, { ...event, message: report.message });
      }
      await this.#writeStatus(pod, report).catch((error: unknown) => this.#onError(error));
    }
    this.#pending.delete(uid);
  }

  async #writeStatus(pod: Pod, { type, message, nominatedNodeName }: UnschedulableReport): Promise<void> {
    const reason = type === "gated" ? "SchedulingGated" : "Unschedulable";
    const observedGeneration = pod.metadata.generation;
    const condition: PodCondition = { type: "PodScheduled", status: "False", reason, message, observedGeneration };
    const known = findCondition(pod.status?.conditions, "PodScheduled");
    const isSame = known?.status === "False" && known.reason === reason && known.message === message;
    const isNominated = nominatedNodeName === undefined || nominatedNodeName === (pod.status?.nominatedNodeName ?? "");
    if (isSame && isNominated) return;
    const { name, namespace, uid } = pod.metadata;
    const conditions = setCondition(pod.status?.conditions, condition, formatTime(this.#world.clock.now()));
    // Conditions merge by type, so this preserves other components' conditions.
    const own = conditions.filter((each) => each.type === "PodScheduled");
    const nomination = isNominated ? {} : { nominatedNodeName: nominatedNodeName || null };
    const patch = { metadata: { uid }, status: { conditions: own, ...nomination } };
    const target = { name, namespace };
    await this.#client.patch(resourceReferences.pods, target, patch, { type: "strategic", subresource: "status" });
  }

  /** Does not retry, because the next scheduling attempt reports again. */
  #onError(error: unknown): void {
    if (isReason(error, "NotFound", "Conflict")) return;
    this.#world.log.warn("failed to update the status of an unschedulable pod", { error });
  }
}
