/**
 * Handles a pod that fits on no node: requeues it, reports the reason in its status and an Event, and carries out any
 * preemption.
 */
import type { UnschedulablePod } from "../decision/decision.ts";
import { schedulerNameOf } from "../engine/profile-engines.ts";
import { podGroupKey } from "../gangs/pod-groups.ts";
import { evict, asEvictedPod } from "../preemption/evict.ts";
import { isWaitingForVictims, type Preemption } from "../preemption/preemption.ts";
import type { QueuedPod } from "../queue/scheduling-queue.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { namespacedPodName, type SchedulerContext } from "./context.ts";

type Context = Omit<SchedulerContext, "engines" | "volumes">;

export class FailureHandler {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  handle(next: QueuedPod, refused: UnschedulablePod): void {
    const { world, queue, loop, counts, metrics } = this.#context;
    if (refused.type === "unschedulable") {
      counts.unschedulable += 1;
      metrics.attemptEnded("unschedulable", next, world.clock.monotonicMs());
    }
    queue.putUnschedulable(next, refused.refusedBy, world.clock.monotonicMs());
    loop.track(this.#write(next.info, refused));
  }

  async #write(info: PodInfo, { type, message, preemption, idleClaim }: UnschedulablePod): Promise<void> {
    const { devices, reporter } = this.#context;
    const scheduler = schedulerNameOf(info.pod);
    const evictions = preemption ? this.#preempt(info, preemption) : [];
    const nominatedNodeName = preemption?.nodeName ?? this.#dropNomination(info);
    await Promise.all([
      ...evictions,
      ...(idleClaim ? [devices.deallocate(idleClaim)] : []),
      reporter.refused(info.pod, { type, message, scheduler, nominatedNodeName }),
    ]);
  }

  /**
   * A pod that cannot preempt now keeps its nominated node only while the victims of its earlier preemption are still
   * terminating. Returns the node name for the pod's status: empty if the nomination is dropped, undefined if nothing
   * changes.
   */
  #dropNomination(info: PodInfo): "" | undefined {
    const { cluster, groups, onEvents } = this.#context;
    const key = podGroupKey(info.pod);
    const members = key === undefined ? [info] : groups.members(key).map((each) => cluster.podInfo(each));
    if (!cluster.nominatedNode(info.uid) || isWaitingForVictims(members, cluster)) return undefined;
    onEvents(cluster.unnominate(info.uid));
    return "";
  }

  /**
   * Updates the cluster state synchronously, so that no later decision preempts the same pods. The API writes follow.
   */
  #preempt(info: PodInfo, { nodeName, victims }: Preemption): readonly Promise<void>[] {
    const { cluster, reporter, onEvents } = this.#context;
    const node = cluster.node(nodeName)!;
    const nominated = cluster.nominatedBefore(Number.NEGATIVE_INFINITY, node);
    cluster.nominate(info, nodeName);
    const overtaken = nominated.filter((each) => each.template.priority < info.template.priority);
    for (const each of overtaken) onEvents(cluster.unnominate(each.uid));
    return [
      ...victims.map((victim) => this.#evict(victim, info, nodeName)),
      ...overtaken.map((each) => reporter.unnominated(each.pod)),
    ];
  }

  async #evict(victim: PodInfo, preemptor: PodInfo, nodeName: string): Promise<void> {
    const { client, world, cluster, queue, loop, reporter, counts, currentPod } = this.#context;
    const scheduler = schedulerNameOf(preemptor.pod);
    const pod = asEvictedPod(victim.pod, { scheduler, nowMs: world.clock.now() });
    cluster.assumeUpdate(pod);
    try {
      await evict(client, pod);
      reporter.preempted(victim.pod, { by: preemptor.pod, nodeName, scheduler });
    } catch (error) {
      counts.errors += 1;
      world.log.warn("failed to preempt pod", { pod: namespacedPodName(victim.pod), error });
      const current = currentPod(victim);
      if (current) cluster.assumeUpdate(current);
      queue.add(preemptor);
      loop.wake();
    }
  }
}
