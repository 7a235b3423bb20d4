/** Decides whether volumes leave their primary, and records that in the status. `promotion.ts` carries it out. */
import { formatTime, isConditionTrue, isNodeReady, newVolumeDirectoryName } from "#api/index.ts";
import { hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Promotion } from "../api/index.ts";
import { statusOf } from "./conditions.ts";
import {
  describeFailure,
  pollMs,
  type ReplicationStep,
  type ReplicationView,
  type ReplicatorContext,
} from "./context.ts";
import type { Cycles } from "./cycles.ts";
import { isFenced } from "./fence.ts";
import { type Member, otherHolderOf, type ReplicationGroup, unionOf } from "../api/group.ts";
import { decideFailover, shouldHandOver } from "./plan.ts";
import { setsToRescue } from "./rescue.ts";
import type { StandbyChooser } from "./standby-chooser.ts";

/** A failover that was canceled is not repeated sooner. A handover stops pods that may still serve reads, so it waits longer. */
const retryMs = 10_000;
const handoverRetryMs = 60_000;

export class FailoverStarter {
  readonly #context: ReplicatorContext;
  readonly #chooser: StandbyChooser;
  #begunMs = Number.NEGATIVE_INFINITY;
  #faultSinceMs: number | undefined;

  constructor(context: ReplicatorContext, chooser: StandbyChooser) {
    this.#context = context;
    this.#chooser = chooser;
  }

  /** For a primary that does not respond, or a user's request. */
  async consider(view: ReplicationView, cycles: Cycles | undefined): Promise<ReplicationStep> {
    const { nodes, heartbeats } = this.#context;
    const { replication, sets, policy } = view;
    const { spec, status } = replication;
    const formerStandby = status?.formerStandby;
    const waiting = (messageOf: (set: ReplicationGroup) => string | undefined, requeueAfterMs = pollMs) => {
      const conditions = statusOf(sets, (set) => ({
        phase: "Waiting",
        message: messageOf(set),
        copyTime: cycles?.state ? cycles.copyOf(set)?.copyTime : status?.copyTime,
      }));
      return { status: { ...conditions, standby: cycles?.standby, formerStandby }, requeueAfterMs };
    };
    if (cycles === undefined) return waiting(() => "the volumes have no standby");
    cycles.cancel();
    // The primary may be healthy. A transfer that finished later would replace the copy, and cancel the failover.
    const failure = await probeStandby(this.#context, cycles, { stopsTransfer: spec.promote === true });
    const copied = sets.filter((set) => cycles.copyOf(set));
    // The new standby cannot finish its first copy without the primary.
    const isUseless = failure ? !nodes.get(cycles.standby) : copied.length === 0;
    if (isUseless && isNodeReady(nodes.get(formerStandby ?? "")))
      return { status: { phase: "Waiting", standby: formerStandby }, requeueAfterMs: 0 };
    if (failure) return waiting(() => failure);
    const { poolFault } = cycles.state!;
    if (poolFault !== undefined) return waiting(() => `${cycles.standby}: ${describeFailure(poolFault)}`);
    if (spec.promote) {
      const isNamed = ({ volume }: Member) => spec.promoteVolumes?.includes(volume.metadata.name) ?? true;
      const wanted = copied.filter(({ members }) => members.some(isNamed));
      return wanted.length > 0
        ? this.#begin(view, cycles, wanted, { manual: true })
        : waiting(() => "the standby has no copy of the volumes");
    }

    const primary = nodes.get(spec.nodeName);
    const silentForMs = primary ? heartbeats.silenceOf(primary).silentForMs : 0;
    const decide = (set: ReplicationGroup) =>
      decideFailover({
        primary,
        silentForMs,
        isFenced: isFenced(this.#context, view, set),
        holder: otherHolderOf(set),
        pods: set.pods,
        copy: cycles.copyOf(set),
        maxLagMs: policy.maxLagMs,
      });
    const decisions = new Map(sets.map((set) => [set, decide(set)]));
    const reasonOf = (set: ReplicationGroup) => {
      const decision = decisions.get(set)!;
      return decision.type === "refuse" ? decision.reason : undefined;
    };
    const due = sets.filter((set) => decisions.get(set)!.type === "start");
    const waitMs = Math.min(pollMs, ...decisions.values().map((each) => (each.type === "wait" ? each.ms : pollMs)));
    if (due.length === 0) return waiting(reasonOf, waitMs);
    if (this.#nowMs() - this.#begunMs < retryMs) return { requeueAfterMs: pollMs };
    // The primary may return with all writes, which is better than a copy on which the pods cannot start.
    const misfit = await this.#chooser.misfitOf(view, unionOf(due), retryMs);
    if (misfit !== undefined) return waiting((set) => reasonOf(set) ?? misfit);
    return this.#begin(view, cycles, due, { manual: false });
  }

  /**
   * Fails over the deleted claims' volumes whose files are lost, which needs no fence, because no pod can use them.
   * Returns undefined unless that begins.
   */
  async considerRescue(view: ReplicationView, cycles: Cycles): Promise<ReplicationStep | undefined> {
    const lost = setsToRescue(this.#context, view);
    if (lost.length === 0 || this.#nowMs() - this.#begunMs < retryMs) return undefined;
    if ((await probeStandby(this.#context, cycles)) ?? cycles.state!.poolFault) return undefined;
    const copied = lost.filter((set) => cycles.copyOf(set));
    if (copied.length === 0) return undefined;
    cycles.cancel();
    return this.#begin(view, cycles, copied, { manual: true });
  }

  /**
   * For a primary that responds. Returns undefined unless a handover begins.
   *
   * @param sets those that the standby could take
   */
  async considerHandover(
    view: ReplicationView,
    cycles: Cycles,
    { primary, sets }: { readonly primary: Node; readonly sets: readonly ReplicationGroup[] },
  ): Promise<ReplicationStep | undefined> {
    // No cycle runs while the standby is down, and the fault may have passed since the last one.
    if (cycles.poolFault !== undefined) await Promise.allSettled([cycles.probePrimary(primary)]);
    const nowMs = this.#nowMs();
    const hasPoolFault = cycles.poolFault !== undefined;
    const hasFault = hasPoolFault || isConditionTrue(primary.status?.conditions, "DiskPressure");
    this.#faultSinceMs = hasFault ? (this.#faultSinceMs ?? nowMs) : undefined;
    if (!hasFault || hasKeepPodsLabel(primary) || nowMs - this.#begunMs < handoverRetryMs) return undefined;
    const fault = { hasPoolFault, faultForMs: nowMs - this.#faultSinceMs!, maxLagMs: view.policy.maxLagMs };
    const due = sets.filter((set) =>
      shouldHandOver({ ...fault, holder: otherHolderOf(set), pods: set.pods, copy: cycles.copyOf(set) }),
    );
    if (due.length === 0) return undefined;
    cycles.cancel();
    return this.#begin(view, cycles, due, { manual: true, handover: true });
  }

  #begin(
    view: ReplicationView,
    cycles: Cycles,
    sets: readonly ReplicationGroup[],
    kind: Pick<Promotion, "manual" | "handover">,
  ): ReplicationStep {
    const { standby } = cycles;
    const { clock, random } = this.#context.world;
    const unique = random.uuid().slice(0, 8);
    const volumes = sets.flatMap(({ members, pods }) =>
      members.map(({ volume, directory, capacityBytes }) => {
        const { generation, copyTime } = cycles.volumeCopyOf(directory)!;
        return {
          name: volume.metadata.name,
          sourceDirectory: directory,
          targetDirectory: newVolumeDirectoryName(volume, unique),
          generation,
          capacityBytes,
          // A standby must not claim writes from the future.
          copyTime: [copyTime, formatTime(clock.now())].toSorted()[0]!,
          ...(pods.length === 0 && { idle: true }),
        };
      }),
    );
    this.#begunMs = this.#nowMs();
    const others = unionOf(view.sets.filter((set) => !sets.includes(set))).members;
    const hasOtherCopies = others.some(({ directory }) => cycles.volumeCopyOf(directory));
    const earlier = others.length > 0 ? view.replication.status?.formerStandby : undefined;
    return {
      status: {
        phase: "FailingOver",
        standby,
        formerStandby: hasOtherCopies ? standby : earlier,
        copyTime: volumes.map(({ copyTime }) => copyTime).toSorted()[0],
        promotion: { volumes, ...kind },
      },
      requeueAfterMs: 0,
    };
  }

  #nowMs(): number {
    return this.#context.world.clock.monotonicMs();
  }
}

/** Returns why the standby's state is unknown. */
export async function probeStandby(
  { nodes }: ReplicatorContext,
  cycles: Cycles,
  { stopsTransfer = false } = {},
): Promise<string | undefined> {
  const { standby } = cycles;
  if (!isNodeReady(nodes.get(standby))) return `the standby ${standby} is not ready`;
  return cycles.probe({ stopsTransfer }).then(
    () => undefined,
    (error: unknown) => `${standby}: ${describeFailure(error)}`,
  );
}
