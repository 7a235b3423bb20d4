/**
 * Lets extenders choose a pod's node or its victims. The cluster can change during the calls, so the choice is
 * revalidated before it takes effect.
 */
import type { Pod } from "#api/types/core.v1.ts";
import type { BindingCycle } from "../cycle/binding-cycle.ts";
import { namespacedPodName, type SchedulerContext } from "../cycle/context.ts";
import type { FailureHandler } from "../cycle/failure-handler.ts";
import type { SchedulingDecision, UnschedulablePod } from "../decision/decision.ts";
import { preemptionFailed, fitErrorMessage } from "../decision/messages.ts";
import { preemptionCandidatesFor } from "../plain/preempt.ts";
import { pickBestPreemption } from "../preemption/preemption.ts";
import type { QueuedPod } from "../queue/scheduling-queue.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { ExtenderClients, FindVictim } from "./extender-clients.ts";

type Context = Pick<SchedulerContext, "world" | "cluster" | "queue" | "loop" | "engines" | "counts" | "currentPod"> & {
  readonly clients: ExtenderClients;
  readonly binding: BindingCycle;
  readonly failures: FailureHandler;
};

/** Extenders choose from at most this many preemptions. */
const preemptionsMax = 100;
const noCandidates = preemptionFailed("no candidate node for preemption");

export class ExtenderCycle {
  readonly #context: Context;
  /** UIDs of pods with an extender call in progress. */
  readonly #pending = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
  }

  has(uid: string): boolean {
    return this.#pending.has(uid);
  }

  isNeeded(info: PodInfo, decision: SchedulingDecision): boolean {
    const { clients } = this.#context;
    if (decision.type === "bind") return clients.isInterestedIn(info);
    return decision.preemption !== undefined && clients.choosePreemptionsFor(info);
  }

  run(next: QueuedPod, decision: SchedulingDecision): void {
    const cycle = decision.type === "bind" ? this.#chooseNode(next) : this.#choosePreemption(next, decision);
    this.#context.loop.track(cycle);
  }

  async #chooseNode(next: QueuedPod): Promise<void> {
    const { world, cluster, queue, engines, clients, binding, failures } = this.#context;
    const { info } = next;
    const engine = engines.engineOf(info.pod);
    const nodeOf = (name: string) => cluster.node(name)?.node;
    const choice = await this.#ask(info, () => clients.choose(info, engine.candidates(info), nodeOf));
    const pending = this.#stillPending(info);
    if (!pending) return;
    if (!choice) return queue.putFailed(next, world.clock.monotonicMs());
    const { nodeName, reasons } = choice;
    if (nodeName === undefined) {
      const message = fitErrorMessage(cluster.nodes.length, reasons);
      const refusedBy = new Set(engines.snapshotOf(info.pod).plugins.map((each) => each.name));
      return failures.handle(next, { type: "unschedulable", message, refusedBy });
    }
    const node = cluster.node(nodeName);
    const latest = cluster.podInfo(pending);
    const fits = (on: NodeInfo) => cluster.withoutNomination(info, () => engine.fits(info, on));
    if (node && latest.template === info.template && fits(node)) binding.run(next, binding.reserve(info, node));
    else queue.add(latest);
  }

  async #choosePreemption(next: QueuedPod, refused: UnschedulablePod): Promise<void> {
    const { world, cluster, queue, engines, clients, failures } = this.#context;
    const { info } = next;
    const findVictim: FindVictim = (nodeName, uid) => cluster.node(nodeName)?.pods.find((each) => each.uid === uid);
    const preemptions = preemptionCandidatesFor(info, engines.snapshotOf(info.pod)).slice(0, preemptionsMax);
    const remaining = await this.#ask(info, () => clients.filterPreemptions(info, preemptions, findVictim));
    const pending = this.#stillPending(info);
    if (!pending) return;
    const preemption = pickBestPreemption(remaining ?? [], 0);
    const isOutdated = preemption?.victims.some((each) => !findVictim(preemption.nodeName, each.uid));
    if (!remaining || isOutdated) {
      return queue.putFailed({ ...next, info: cluster.podInfo(pending) }, world.clock.monotonicMs());
    }
    const { preemption: _, message, ...others } = refused;
    failures.handle(
      next,
      preemption ? { ...refused, preemption } : { ...others, message: `${message} ${noCandidates}` },
    );
  }

  /** Returns undefined if a non-ignorable extender fails. */
  async #ask<T>({ uid, pod }: PodInfo, ask: () => Promise<T>): Promise<T | undefined> {
    const { world, counts } = this.#context;
    this.#pending.add(uid);
    try {
      return await ask();
    } catch (error) {
      counts.errors += 1;
      world.log.warn("failed to call scheduler extenders", { pod: namespacedPodName(pod), error });
      return undefined;
    } finally {
      this.#pending.delete(uid);
    }
  }

  /** Returns the latest version of the pod if it still needs a node. */
  #stillPending(info: PodInfo): Pod | undefined {
    const { loop, engines, currentPod } = this.#context;
    const pod = currentPod(info);
    return pod && !loop.isStopped && !pod.spec?.nodeName && engines.has(pod) ? pod : undefined;
  }
}
