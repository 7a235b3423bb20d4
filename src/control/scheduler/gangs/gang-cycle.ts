/** Schedules a gang's pending members together: either enough of them get a node, or none does. */
import type { BindingCycle, NodeReservation } from "../cycle/binding-cycle.ts";
import type { SchedulerContext } from "../cycle/context.ts";
import type { FailureHandler } from "../cycle/failure-handler.ts";
import type { SchedulingDecision, UnschedulablePod } from "../decision/decision.ts";
import { isWaitingForVictims, type Preemption } from "../preemption/preemption.ts";
import type { QueuedPod } from "../queue/scheduling-queue.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { preemptForGang } from "./gang-preemption.ts";
import { gangUnschedulablePlugins, podGroupKey, gangIncompleteMessage, type Gang } from "./pod-groups.ts";

type Context = Pick<SchedulerContext, "world" | "cluster" | "queue" | "groups"> & {
  readonly binding: BindingCycle;
  readonly failures: FailureHandler;
};

type Decide = (pod: PodInfo) => SchedulingDecision | undefined;

export class GangCycle {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** `first` has already been dequeued. This method dequeues the other pending members. */
  run(first: QueuedPod, { waiting, placed, minCount }: Gang, decide: Decide): void {
    const { world, cluster, queue, binding, failures } = this.#context;
    const others = waiting.flatMap(({ metadata: { uid } }) =>
      uid === first.info.uid ? [] : (queue.take(uid, first.attemptAtMs) ?? []),
    );
    const reserved: { readonly next: QueuedPod; readonly reservation: NodeReservation; readonly nominated?: string }[] =
      [];
    const refused: { readonly next: QueuedPod; readonly decision: UnschedulablePod }[] = [];
    for (const next of [first, ...others]) {
      const nominated = cluster.nominatedNode(next.info.uid)?.name;
      const decision = decide(next.info);
      if (!decision) queue.putFailed(next, world.clock.monotonicMs());
      else if (decision.type === "bind") {
        const reservation = binding.reserve(next.info, cluster.node(decision.nodeName)!);
        reserved.push({ next, reservation, ...(nominated === undefined ? {} : { nominated }) });
      } else refused.push({ next, decision });
    }
    const isEnough = placed + reserved.length >= minCount;
    for (const { next, reservation, nominated } of reserved) {
      if (isEnough) {
        binding.run(next, reservation);
        continue;
      }
      binding.unreserve(next.info, reservation);
      if (nominated !== undefined) cluster.nominate(next.info, nominated);
      refused.push({
        next,
        decision: { type: "unschedulable", message: gangIncompleteMessage, refusedBy: gangUnschedulablePlugins },
      });
    }
    const members = refused.map((each) => each.next.info);
    const preemptions = isEnough ? undefined : this.#preempt(members, minCount - placed, decide);
    for (const { next, decision } of refused) {
      const { preemption: _, ...alone } = decision;
      const preemption = preemptions?.get(next.info.uid);
      const refusedBy = new Set([...decision.refusedBy, ...gangUnschedulablePlugins]);
      failures.handle(next, { ...alone, refusedBy, ...(preemption ? { preemption } : {}) });
    }
  }

  #preempt(members: readonly PodInfo[], needed: number, decide: Decide): ReadonlyMap<string, Preemption> | undefined {
    const { cluster, groups, binding } = this.#context;
    if (isWaitingForVictims(members, cluster)) return undefined;
    const disruptedWith = (victim: PodInfo): readonly PodInfo[] => {
      const key = podGroupKey(victim.pod);
      const isTogether = key !== undefined && groups.group(key)?.spec.disruptionMode?.all !== undefined;
      return isTogether ? groups.members(key).map((each) => cluster.podInfo(each)) : [victim];
    };
    const reserve = (info: PodInfo, nodeName: string) => {
      const reservation = binding.reserve(info, cluster.node(nodeName)!);
      return () => binding.unreserve(info, reservation);
    };
    return preemptForGang({ members, needed }, { cluster, decide, reserve, disruptedWith });
  }
}
