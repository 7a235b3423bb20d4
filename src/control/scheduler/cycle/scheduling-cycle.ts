/** Schedules one pod: picks a node, then starts the binding cycle or handles the failure. */
import type { SchedulingDecision } from "../decision/decision.ts";
import type { ExtenderCycle } from "../extenders/extender-cycle.ts";
import type { GangCycle } from "../gangs/gang-cycle.ts";
import { gangOf, gangUnschedulablePlugins } from "../gangs/pod-groups.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { QueuedPod } from "../queue/scheduling-queue.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { BindingCycle } from "./binding-cycle.ts";
import { namespacedPodName, type SchedulerContext } from "./context.ts";
import type { FailureHandler } from "./failure-handler.ts";

type Context = Pick<
  SchedulerContext,
  "world" | "cluster" | "queue" | "engines" | "groups" | "devices" | "counts" | "metrics"
> & {
  readonly binding: BindingCycle;
  readonly failures: FailureHandler;
  readonly gangs: GangCycle;
  readonly extenders: ExtenderCycle;
};

const devicesRefusal: ReadonlySet<PluginName> = new Set(["DynamicResources"]);

export class SchedulingCycle {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  run(next: QueuedPod): void {
    const { world, cluster, queue, groups, devices, binding, failures, gangs, extenders } = this.#context;
    const { info } = next;
    // The claims are about to be created and will requeue the pod, so there is no need to update its status.
    if (devices.isAwaitingClaims(info.pod)) {
      return queue.putUnschedulable(next, devicesRefusal, world.clock.monotonicMs());
    }
    const gang = gangOf(info.pod, groups);
    if (typeof gang === "object") return gangs.run(next, gang, (member) => this.decide(member));
    if (gang !== undefined)
      return failures.handle(next, { type: "gated", message: gang, refusedBy: gangUnschedulablePlugins });
    const decision = this.decide(info);
    if (!decision) queue.putFailed(next, world.clock.monotonicMs());
    else if (extenders.isNeeded(info, decision)) extenders.run(next, decision);
    else if (decision.type === "bind") binding.run(next, binding.reserve(info, cluster.node(decision.nodeName)!));
    else failures.handle(next, decision);
  }

  /** Returns undefined on error, so that one malformed pod cannot block the others. */
  decide(info: PodInfo): SchedulingDecision | undefined {
    const { world, engines, counts, metrics } = this.#context;
    const startMs = world.clock.monotonicMs();
    try {
      return engines.decide(info, { seed: Math.floor(world.random.float() * 2 ** 32) });
    } catch (error) {
      counts.errors += 1;
      world.log.error("failed to select a node for pod", { pod: namespacedPodName(info.pod), error });
      return undefined;
    } finally {
      metrics.decisionSeconds.add((world.clock.monotonicMs() - startMs) / 1000);
    }
  }
}
