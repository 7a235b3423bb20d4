/** The leader's state for one VolumeReplication. Each step runs its cycles, sets its fence, and returns its status. */
import { isNodeReady } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { formerStandbyFieldsOf, formerStandbysOf, type ReplicationCondition } from "../api/index.ts";
import { readLineage } from "./absent-standbys.ts";
import { isCurrent, laggingConditionOf, statusOf } from "./conditions.ts";
import { pollMs, type ReplicationStep, type ReplicationView, type ReplicatorContext } from "./context.ts";
import { copiesSetsSeparately, Cycles } from "./cycles.ts";
import { FailoverStarter, probeFormerStandbys, probeStandby } from "./failover.ts";
import { Fence, isFenced } from "./fence.ts";
import { otherHolderOf, type ReplicationGroup, unionOf } from "../api/group.ts";
import { newestFor } from "../api/newest-copy.ts";
import { isResponding, topologyBlockerOf } from "./plan.ts";
import { releaseUncopied } from "./rescue.ts";
import { type Refusals, refusalsOf, StandbyChooser } from "./standby-chooser.ts";

export class Replicator {
  readonly #context: ReplicatorContext;
  readonly #name: string;
  readonly #chooser: StandbyChooser;
  readonly #fence: Fence;
  readonly #failover: FailoverStarter;
  #cycles: Cycles | undefined;
  #boots = "";

  constructor(context: ReplicatorContext, name: string) {
    this.#context = context;
    this.#name = name;
    this.#chooser = new StandbyChooser(context);
    this.#fence = new Fence(context);
    this.#failover = new FailoverStarter(context, this.#chooser);
  }

  async step(view: ReplicationView): Promise<ReplicationStep> {
    const { spec, status: old } = view.replication;
    if (this.#cycles?.standby !== old?.standby) {
      this.stop();
      this.#cycles = old?.standby === undefined ? undefined : new Cycles(this.#context, this.#name, old.standby);
    }
    const primary = this.#context.nodes.get(spec.nodeName);
    await releaseUncopied(this.#context, view);
    const rescue = this.#cycles && (await this.#failover.considerRescue(view, this.#cycles));
    const { status, requeueAfterMs } =
      rescue ??
      (await (isResponding(primary) && !spec.promote
        ? this.#replicate(view, primary)
        : this.#failover.consider(view, this.#cycles)));
    if (status === undefined) return { requeueAfterMs };
    const isReplaced = old?.standby !== undefined && status.standby !== old.standby;
    const lineage = status.lineage ?? (isReplaced ? (await this.#endCycles(view))?.lineage : old?.lineage);
    // Until every volume is current, any node that has been the standby may have the newest copy of one.
    const former = [...new Set([...formerStandbysOf(old), old?.standby ?? []].flat())].filter(
      (each) => status.phase !== "Current" && each !== status.standby && this.#context.nodes.get(each),
    );
    return { status: { ...formerStandbyFieldsOf(former), ...status, lineage }, requeueAfterMs };
  }

  stop(): void {
    this.#cycles?.cancel();
  }

  /** Returns the lineage that the standby can check its copy against once it is replaced, or undefined if that is unknown. */
  async #endCycles({ replication }: ReplicationView): ReturnType<typeof readLineage> {
    this.stop();
    const { state, failure, standby } = this.#cycles!;
    const isEmpty = state !== undefined && !state.copy && !state.isReceiving && !failure?.isOfStandby;
    const hasNothingToCheck = isEmpty || !this.#context.nodes.get(standby);
    return (await readLineage(this.#context, replication)) ?? (hasNothingToCheck ? replication.status : undefined);
  }

  async #replicate(view: ReplicationView, primary: Node): Promise<ReplicationStep> {
    const { sets, policy } = view;
    const cycles = this.#cycles;
    if (cycles === undefined) {
      await this.#fence.set(view, unionOf([]));
      return { status: await this.#chooser.chooseFirst(view), requeueAfterMs: pollMs };
    }

    const { standby } = cycles;
    const standbyNode = this.#context.nodes.get(standby);
    // Volumes join the group, and pods and nodes change, so this is checked before each cycle.
    const refusals: Refusals = standbyNode
      ? refusalsOf(view)(standbyNode)
      : new Map(sets.map((set) => [set, `the standby ${standby} was deleted`]));
    const allowed = sets.filter((set) => !refusals.has(set));
    const pause = view.unchecked.get(standby);
    const isPaused = pause !== undefined || allowed.length === 0;
    const requeueAfterMs = await this.#runCycles(view, cycles, { primary, refusals, isPaused });
    if (!cycles.isKnown && !isPaused) return { requeueAfterMs };
    const former = await this.#findBetterFormerStandby(view, cycles);
    if (former) return { status: { phase: "Unprotected", standby: former, failover: "Manual" }, requeueAfterMs: 0 };

    const hasPoolFault = cycles.state?.poolFault !== undefined;
    const notReady = isNodeReady(standbyNode) ? undefined : `the standby ${standby} is not ready`;
    const misfit = notReady ?? (allowed.length > 0 ? await this.#chooser.misfitOf(view, unionOf(allowed)) : undefined);
    const isUnusable =
      isPaused || misfit !== undefined || (cycles.failure?.isOfStandby ?? cycles.state?.hasPoolFailed ?? false);
    const canTakeOver = !misfit && !hasPoolFault && !isPaused && [primary, standbyNode].every(copiesSetsSeparately);
    const usable = { primary, sets: canTakeOver ? allowed : [] };
    const handover = await this.#failover.considerHandover(view, cycles, usable);
    if (handover) return handover;

    const replacement = await this.#chooser.replace(view, { isUnusable, hasPoolFault, refusals });
    const known = replacement === undefined ? undefined : await this.#endCycles(view);
    if (known) {
      await this.#fence.set(view, unionOf([]));
      const status = { phase: "Seeding", standby: replacement, failover: "Manual" } as const;
      return { status: { ...status, lineage: known.lineage }, requeueAfterMs };
    }

    const current = sets.filter((set) => !hasPoolFault && isCurrent(cycles.copyOf(set), policy.maxLagMs));
    const blocker = policy.error ?? topologyBlockerOf(primary, [...this.#context.nodes.list()]) ?? misfit;
    const wanted = blocker === undefined ? current.filter((set) => allowed.includes(set)) : [];
    const fenceError = await this.#fence.set(view, unionOf(wanted));
    const conditionOf = (set: ReplicationGroup): ReplicationCondition => {
      const failure = refusals.get(set) ?? notReady ?? pause ?? cycles.failureOf(set);
      if (notReady || !current.includes(set)) return laggingConditionOf(cycles.copyOf(set), failure);
      if (wanted.includes(set) && isFenced(this.#context, view, set))
        return { phase: "Current", failover: "Automatic" };
      return { phase: "Current", failover: "Manual", message: refusals.get(set) ?? blocker ?? fenceError };
    };
    return {
      status: { ...statusOf(sets, conditionOf), standby },
      requeueAfterMs: (fenceError ?? cycles.poolFault) ? Math.min(requeueAfterMs, pollMs) : requeueAfterMs,
    };
  }

  /** Returns the time until the next cycle. */
  async #runCycles(
    { sets, policy }: ReplicationView,
    cycles: Cycles,
    of: { readonly primary: Node; readonly refusals: Refusals; readonly isPaused: boolean },
  ): Promise<number> {
    const { primary, refusals, isPaused } = of;
    const { nodes, enqueue } = this.#context;
    // A call to a machine that has lost power would wait for its timeout, long after the machine is back.
    const boots = [primary, nodes.get(cycles.standby)].map((node) => node?.status?.nodeInfo?.bootID).join();
    if (boots !== this.#boots || isPaused) cycles.cancel();
    this.#boots = boots;
    if (isPaused) {
      await probeStandby(this.#context, cycles);
      return policy.intervalMs;
    }
    const skipped = sets.filter((set) => refusals.has(set) || otherHolderOf(set)?.kind === "conflict");
    return cycles.runIfDue({ primary, sets, skipped }, policy.intervalMs, () => enqueue(this.#name));
  }

  /** The new standby cannot get its first copy from a primary that has lost the files, or cannot take snapshots. */
  async #findBetterFormerStandby(view: ReplicationView, cycles: Cycles): Promise<string | undefined> {
    const stranded = view.sets.filter((set) => cycles.lacksSource(set));
    if (stranded.length === 0 || stranded.some((set) => cycles.copyOf(set))) return undefined;
    const refusalsOn = refusalsOf(view);
    const former = await probeFormerStandbys(this.#context, view);
    const allowedFor = (set: ReplicationGroup): readonly Cycles[] =>
      former.filter(({ standby }) => !refusalsOn(this.#context.nodes.get(standby)!).has(set));
    return stranded.map((set) => newestFor(set, allowedFor(set))).find(Boolean)?.standby;
  }
}
