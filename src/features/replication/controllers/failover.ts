/** Decides whether volumes leave their primary, and records that in the status. `promotion.ts` carries it out. */
import { formatTime, isConditionTrue, isNodeReady, newVolumeDirectoryName } from "#api/index.ts";
import { hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { formerStandbyFieldsOf, formerStandbysOf, type Promotion } from "../api/index.ts";
import { statusOf } from "./conditions.ts";
import {
  describeFailure,
  pollMs,
  type ReplicationStep,
  type ReplicationView,
  type ReplicatorContext,
} from "./context.ts";
import { Cycles } from "./cycles.ts";
import { isFenced } from "./fence.ts";
import { type Member, otherHolderOf, type ReplicationGroup, unionOf } from "../api/group.ts";
import { newestFor } from "../api/newest-copy.ts";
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
    const waiting = (messageOf: (set: ReplicationGroup) => string | undefined, requeueAfterMs = pollMs) => {
      const conditions = statusOf(sets, (set) => ({
        phase: "Waiting",
        message: messageOf(set),
        copyTime: cycles?.state ? cycles.copyOf(set)?.copyTime : status?.copyTime,
      }));
      return { status: { ...conditions, standby: cycles?.standby }, requeueAfterMs };
    };
    if (cycles === undefined) return waiting(() => "the volumes have no standby");
    cycles.cancel();
    // The primary may be healthy. A transfer that finished later would replace the copy, and cancel the failover.
    const failure = await probeStandby(this.#context, cycles, { stopsTransfer: spec.promote === true });
    // The new standby cannot finish its first copy without the primary.
    const isUseless = failure ? !nodes.get(cycles.standby) : !spec.promote && !sets.some((set) => cycles.copyOf(set));
    const former = isUseless ? await probeFormerStandbys(this.#context, view) : [];
    const fallback = sets.map((set) => newestFor(set, former)).find(Boolean);
    if (fallback) return { status: { phase: "Waiting", standby: fallback.standby }, requeueAfterMs: 0 };
    if (failure) return waiting(() => failure);
    const { poolFault } = cycles.state!;
    if (poolFault !== undefined) return waiting(() => `${cycles.standby}: ${describeFailure(poolFault)}`);
    if (spec.promote) {
      const isNamed = ({ volume }: Member) => spec.promoteVolumes?.includes(volume.metadata.name) ?? true;
      const wanted = sets.filter(({ members }) => members.some(isNamed));
      const sources = [cycles, ...(await probeFormerStandbys(this.#context, view))];
      return this.#beginWithNewest(view, sources, wanted) ?? waiting(() => "the standby has no copy of the volumes");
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
    const isDue = (set: ReplicationGroup): boolean => decisions.get(set)!.type === "start";
    for (const [set, node] of await this.#findNewerCopies(view, cycles, sets.filter(isDue)))
      decisions.set(set, { type: "refuse", reason: `${node} has a newer copy` });
    const due = sets.filter(isDue);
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
    const former = await probeFormerStandbys(this.#context, view);
    // The volume is deleted after its failover, so a copy that turned up later could not be kept.
    const named = formerStandbysOf(view.replication.status).filter((each) => this.#context.nodes.get(each));
    if (!named.every((each) => [cycles, ...former].some(({ standby }) => standby === each))) return undefined;
    const step = this.#beginWithNewest(view, [cycles, ...former], lost);
    if (step) cycles.cancel();
    return step;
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
    const failing = sets.filter((set) =>
      shouldHandOver({ ...fault, holder: otherHolderOf(set), pods: set.pods, copy: cycles.copyOf(set) }),
    );
    const newer = await this.#findNewerCopies(view, cycles, failing);
    const due = failing.filter((set) => !newer.has(set));
    if (due.length === 0) return undefined;
    cycles.cancel();
    return this.#begin(view, cycles, due, { manual: true, handover: true });
  }

  /** Returns the sets of which a former standby has a newer copy, each with that node. */
  async #findNewerCopies(
    view: ReplicationView,
    cycles: Cycles,
    sets: readonly ReplicationGroup[],
  ): Promise<ReadonlyMap<ReplicationGroup, string>> {
    const former = sets.length > 0 ? await probeFormerStandbys(this.#context, view) : [];
    const newest = sets.map((set) => [set, (newestFor(set, [cycles, ...former]) ?? cycles).standby] as const);
    return new Map(newest.filter(([, node]) => node !== cycles.standby));
  }

  /** A failover has one target, so it leaves out the sets whose newest copy is elsewhere. Returns undefined if none has a copy. */
  #beginWithNewest(
    view: ReplicationView,
    sources: readonly Cycles[],
    wanted: readonly ReplicationGroup[],
  ): ReplicationStep | undefined {
    const bySource = Map.groupBy(wanted, (set) => newestFor(set, sources));
    const source = sources.find((each) => bySource.has(each));
    return source && this.#begin(view, source, bySource.get(source)!, { manual: true });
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
    const { status } = view.replication;
    const staying = [...new Set([status!.standby!, ...formerStandbysOf(status)])].filter((each) =>
      each === standby ? hasOtherCopies : this.#context.nodes.get(each),
    );
    return {
      status: {
        phase: "FailingOver",
        standby,
        ...formerStandbyFieldsOf(staying),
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

/** Returns those that respond, and whose pool works. */
export async function probeFormerStandbys(
  context: ReplicatorContext,
  { replication: { metadata, status } }: ReplicationView,
): Promise<readonly Cycles[]> {
  const former = formerStandbysOf(status)
    .filter((each) => each !== status!.standby)
    .map((each) => new Cycles(context, metadata.name, each));
  await Promise.all(former.map((each) => probeStandby(context, each)));
  return former.filter(({ state, standby }) => state && state.poolFault === undefined && context.nodes.get(standby));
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
