/** The leader's state for one VolumeReplication: its standby, cycles and fence, and whether to begin a failover. */
import type { Informer } from "#api/client/index.ts";
import {
  formatTime,
  isNodeReady,
  type LocalVolumeInventory,
  newVolumeDirectoryName,
  supportsReplicatedVolumes,
} from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { ControllerContext, HeartbeatTracker } from "#control/controllers/public.ts";
import {
  generationOf,
  primaryRoutes,
  type StandbyCopy,
  type VolumeReplication,
  type VolumeReplicationStatus,
} from "../api/index.ts";
import { Cycles, describeFailure } from "./cycles.ts";
import { captureSetsOf, fencedDirectoriesOf, type Member, type ReplicationGroup, podsToPlace } from "./group.ts";
import { standbyRestrictionOf } from "./placement.ts";
import { decideFailover, isResponding, type ReplicationPolicy, topologyBlockerOf } from "./plan.ts";

export interface ReplicatorContext extends Pick<ControllerContext, "world" | "client" | "options"> {
  readonly nodes: Informer<Node>;
  readonly inventories: Informer<LocalVolumeInventory>;
  readonly heartbeats: HeartbeatTracker;
  readonly enqueue: (name: string) => void;
}

export interface ReplicationView {
  readonly replication: VolumeReplication;
  readonly group: ReplicationGroup;
  readonly policy: ReplicationPolicy;
  /** The standbys whose copy must not be overwritten yet, each with the reason. */
  readonly unchecked: ReadonlyMap<string, string>;
}

export interface ReplicationStep {
  /** Undefined while this leader knows too little to change the status. */
  readonly status?: VolumeReplicationStatus | undefined;
  readonly requeueAfterMs: number;
}

/** A standby is replaced once it has been unusable for this long. A reboot is shorter, and saves a full transfer. */
const replaceAfterMs = 120_000;
/** Each question to the scheduler lists the whole cluster, so a no is reused for this long, and a yes for longer. */
const searchMs = 30_000;
const fitMs = 5 * 60_000;
const waitingPollMs = 2_000;
/** A failover that was canceled is not repeated sooner. */
const retryMs = 10_000;

export class Replicator {
  readonly #context: ReplicatorContext;
  readonly #name: string;
  #cycles: Cycles | undefined;
  #boots = "";
  #unusableSinceMs: number | undefined;
  #placement: { readonly question: string; readonly misfit: string | undefined; readonly atMs: number } | undefined;
  #fence: { readonly request: string; readonly atMs: number; readonly error?: string | undefined } | undefined;
  #searchedMs = Number.NEGATIVE_INFINITY;
  #promotedMs = Number.NEGATIVE_INFINITY;

  constructor(context: ReplicatorContext, name: string) {
    this.#context = context;
    this.#name = name;
  }

  async step(view: ReplicationView): Promise<ReplicationStep> {
    const { spec, status } = view.replication;
    if (this.#cycles?.standby !== status?.standby) {
      this.stop();
      this.#cycles = status?.standby === undefined ? undefined : new Cycles(this.#context, this.#name, status.standby);
      this.#unusableSinceMs = undefined;
    }
    const primary = this.#context.nodes.get(spec.nodeName);
    return isResponding(primary) && !spec.promote
      ? this.#replicate(view, primary)
      : this.#considerFailover(view, primary);
  }

  stop(): void {
    this.#cycles?.cancel();
  }

  async #replicate(view: ReplicationView, primary: Node): Promise<ReplicationStep> {
    const { group, policy } = view;
    const cycles = this.#cycles;
    if (cycles === undefined) {
      await this.#setFence(view, false);
      return { status: await this.#chooseFirstStandby(view), requeueAfterMs: waitingPollMs };
    }

    const { standby } = cycles;
    const enqueue = () => this.#context.enqueue(this.#name);
    const standbyNode = this.#context.nodes.get(standby);
    // A call to a machine that has lost power would wait for its timeout, long after the machine is back.
    const boots = [primary, standbyNode].map((node) => node?.status?.nodeInfo?.bootID).join();
    if (boots !== this.#boots) cycles.cancel();
    this.#boots = boots;
    // Volumes join the group, and pods and nodes change, so this is checked before each cycle.
    const refusal = standbyNode ? refusalOf(view)(standbyNode) : `the standby ${standby} was deleted`;
    const pause = refusal ?? view.unchecked.get(standby);
    if (pause !== undefined) {
      cycles.cancel();
      await this.#probe(cycles);
    }
    const requeueAfterMs = pause ? policy.intervalMs : cycles.runIfDue(primary, group, policy.intervalMs, enqueue);
    if (!cycles.isKnown && pause === undefined) return { requeueAfterMs };

    // The new standby cannot get its first copy from a primary that has lost the files.
    const former = this.#context.nodes.get(view.replication.status?.formerStandby ?? "");
    if (cycles.failure?.isOfPrimary && !cycles.copy && former && isNodeReady(former) && !refusalOf(view)(former))
      return { status: { phase: "Unprotected", standby: former.metadata.name, failover: "Manual" }, requeueAfterMs: 0 };

    const isStandbyReady = isNodeReady(standbyNode);
    const failure =
      refusal ?? (isStandbyReady ? (pause ?? cycles.failure?.message) : `the standby ${standby} is not ready`);
    const misfit = refusal ?? (isStandbyReady ? await this.#misfitOn(standby, view, fitMs) : undefined);
    const isUnusable = !isStandbyReady || pause !== undefined || cycles.failure?.isOfStandby || misfit !== undefined;
    const replacement = await this.#replace(view, { isUnusable, isRefused: refusal !== undefined });
    const copy = completeCopyOf(cycles.copy, group.members);
    const isCurrent = copy?.ageMs !== undefined && copy.ageMs <= policy.maxLagMs && replacement === undefined;
    const blocker =
      policy.error ??
      topologyBlockerOf(primary, [...this.#context.nodes.list()]) ??
      (isStandbyReady ? misfit : failure);
    const isFenced = await this.#setFence(view, isCurrent && blocker === undefined);

    const failover = isFenced && isCurrent ? "Automatic" : "Manual";
    const status: VolumeReplicationStatus = replacement
      ? { phase: "Seeding", standby: replacement, failover }
      : isCurrent && isStandbyReady
        ? { phase: "Current", standby, failover, message: blocker ?? (isFenced ? undefined : this.#fence?.error) }
        : copy
          ? { phase: "Behind", standby, failover, message: failure, copyTime: copy.copyTime }
          : { phase: failure === undefined ? "Seeding" : "Unprotected", standby, failover, message: failure };
    const formerStandby = isCurrent ? undefined : (view.replication.status?.formerStandby ?? (replacement && standby));
    return {
      status: { ...status, formerStandby: formerStandby === status.standby ? undefined : formerStandby },
      requeueAfterMs: this.#fence?.error ? Math.min(requeueAfterMs, waitingPollMs) : requeueAfterMs,
    };
  }

  async #chooseFirstStandby(view: ReplicationView): Promise<VolumeReplicationStatus | undefined> {
    const unprotected = (message: string): VolumeReplicationStatus => ({ phase: "Unprotected", message });
    const others = this.#othersFor(view);
    if (others.length === 0)
      return unprotected("no other ready node has btrfs; add or uncordon one, or install btrfs-progs");
    const standby = await this.#choose(view, { mustFit: false });
    if (standby === undefined) return unprotected(`no node can be the standby: ${refusalOf(view)(others[0]!)}`);
    return { phase: "Seeding", standby, failover: "Manual" };
  }

  /** Returns a new standby if the current one is refused, or has been unusable for long and the pods fit elsewhere. */
  async #replace(view: ReplicationView, of: Readonly<Record<"isUnusable" | "isRefused", boolean>>) {
    const nowMs = this.#nowMs();
    this.#unusableSinceMs = of.isUnusable ? (this.#unusableSinceMs ?? nowMs) : undefined;
    const isDue = nowMs - (this.#unusableSinceMs ?? nowMs) >= replaceAfterMs && nowMs - this.#searchedMs >= searchMs;
    if (!isDue && !of.isRefused) return undefined;
    this.#searchedMs = nowMs;
    return this.#choose(view, { mustFit: !of.isRefused });
  }

  /** Without `mustFit`, a node that lacks room for the pods will do, because a copy there is better than none. */
  async #choose(view: ReplicationView, { mustFit }: { readonly mustFit: boolean }): Promise<string | undefined> {
    const refuses = refusalOf(view);
    const candidates = this.#othersFor(view).flatMap((node) => (refuses(node) ? [] : [node.metadata.name]));
    if (candidates.length === 0) return undefined;
    const choice = await this.#place(podsToPlace(view.group), view, candidates);
    return "nodeName" in choice ? choice.nodeName : mustFit ? undefined : candidates[0];
  }

  /** Returns the ready nodes with btrfs that are not cordoned, except the primary and the current standby. */
  #othersFor({ replication: { spec, status } }: ReplicationView): readonly Node[] {
    return [...this.#context.nodes.list()]
      .filter((node) => isNodeReady(node) && supportsReplicatedVolumes(node) && !node.spec?.unschedulable)
      .filter(({ metadata: { name } }) => name !== spec.nodeName && name !== status?.standby);
  }

  /** Returns why the pods could not start on the standby. An answer is reused until the pods or the node change. */
  async #misfitOn(standby: string, view: ReplicationView, ageMsMax: number): Promise<string | undefined> {
    const node = this.#context.nodes.get(standby);
    const question = JSON.stringify([standby, node?.spec, view.group.pods.map(({ metadata }) => metadata.uid)]);
    const ageMs = this.#nowMs() - (this.#placement?.atMs ?? 0);
    const isOutdated = ageMs >= ageMsMax || (ageMs >= searchMs && this.#placement?.misfit !== undefined);
    if (this.#placement?.question !== question || isOutdated) {
      const choice = await this.#place(podsToPlace(view.group), view, [standby]);
      const misfit = "reason" in choice ? `the pods do not fit on ${standby}: ${choice.reason}` : undefined;
      this.#placement = { question, misfit, atMs: this.#nowMs() };
    }
    return this.#placement.misfit;
  }

  async #place(
    pods: readonly Pod[],
    { replication, group: { members } }: ReplicationView,
    candidates: readonly string[],
  ): Promise<{ readonly nodeName: string } | { readonly reason: string }> {
    const { chooseNodeForVolumes } = this.#context.options;
    if (chooseNodeForVolumes === undefined) return { nodeName: candidates[0]! };
    return chooseNodeForVolumes({
      volumeNames: members.map(({ volume }) => volume.metadata.name),
      pods,
      sourceNodeName: replication.spec.nodeName,
      targetNodeName: undefined,
      candidates,
    });
  }

  /** Returns whether the primary has confirmed the fence. Repeats the request, because the kubelet may have restarted. */
  async #setFence({ replication, group, policy }: ReplicationView, isWanted: boolean): Promise<boolean> {
    const volumes = (isWanted ? group.members : []).map(({ volume, directory }) => ({
      claim: volume.spec.claimRef!.name!,
      directory,
    }));
    const request = JSON.stringify(volumes);
    if (
      this.#fence?.request !== request ||
      this.#fence.error ||
      this.#nowMs() - this.#fence.atMs >= policy.intervalMs
    ) {
      const call = callKubelet(this.#context, replication.spec.nodeName, primaryRoutes.fence, {
        name: this.#name,
        volumes,
      });
      const error = await call.then(
        () => undefined,
        (cause: unknown) => `the node has not confirmed its fence: ${describeFailure(cause)}`,
      );
      this.#fence = { request, atMs: this.#nowMs(), error };
    }
    return isWanted && this.#isFenced(replication, group);
  }

  #isFenced({ spec }: VolumeReplication, { members }: ReplicationGroup): boolean {
    const fenced = fencedDirectoriesOf(this.#context.inventories.get(spec.nodeName));
    return members.every(({ directory }) => fenced.has(directory));
  }

  async #considerFailover(view: ReplicationView, primary: Node | undefined): Promise<ReplicationStep> {
    const { replication, group, policy } = view;
    const cycles = this.#cycles;
    const formerStandby = replication.status?.formerStandby;
    const waiting = (message: string | undefined, requeueAfterMs = waitingPollMs): ReplicationStep => {
      const copyTime = cycles?.isKnown ? cycles.copy?.copyTime : replication.status?.copyTime;
      return {
        status: { phase: "Waiting", standby: cycles?.standby, formerStandby, message, copyTime },
        requeueAfterMs,
      };
    };
    if (cycles === undefined) return waiting("the volumes have no standby");
    cycles.cancel();
    // The primary may be healthy. A transfer that finished later would replace the copy, and cancel the failover.
    const failure = await this.#probe(cycles, { stopsTransfer: replication.spec.promote === true });
    // The new standby cannot finish its first copy without the primary.
    if (!failure && !cycles.copy && isNodeReady(this.#context.nodes.get(formerStandby ?? "")))
      return { status: { phase: "Waiting", standby: formerStandby }, requeueAfterMs: 0 };
    if (failure) return waiting(failure);

    if (replication.spec.promote) {
      const members = promotableMembersOf(group, cycles.copy);
      return members.length > 0
        ? this.#begin(group, { members, manual: true })
        : waiting("the standby has no copy of the volumes");
    }
    const decision = decideFailover({
      primary,
      silentForMs: primary ? this.#context.heartbeats.silenceOf(primary).silentForMs : 0,
      isFenced: this.#isFenced(replication, group),
      isMoving: group.isMoving,
      pods: group.pods,
      copy: completeCopyOf(cycles.copy, group.members),
      maxLagMs: policy.maxLagMs,
    });
    if (decision.type === "refuse") return waiting(decision.reason);
    if (decision.type === "wait") return waiting(undefined, Math.min(decision.ms, waitingPollMs));
    if (this.#nowMs() - this.#promotedMs < retryMs) return { requeueAfterMs: waitingPollMs };
    // The primary may return with all writes, which is better than a copy on which the pods cannot start.
    const misfit = await this.#misfitOn(cycles.standby, view, retryMs);
    return misfit === undefined ? this.#begin(group, { members: group.members, manual: false }) : waiting(misfit);
  }

  /** Returns why the standby's state is unknown. */
  async #probe(cycles: Cycles, { stopsTransfer = false } = {}): Promise<string | undefined> {
    const { standby } = cycles;
    if (!isNodeReady(this.#context.nodes.get(standby))) return `the standby ${standby} is not ready`;
    return cycles.probe({ stopsTransfer }).then(
      () => undefined,
      (error: unknown) => `${standby}: ${describeFailure(error)}`,
    );
  }

  #begin(
    group: ReplicationGroup,
    { members, manual }: { members: readonly Member[]; manual: boolean },
  ): ReplicationStep {
    const { standby, copy } = this.#cycles!;
    const { clock, random } = this.#context.world;
    const unique = random.uuid().slice(0, 8);
    const volumes = members.map(({ volume, directory, capacityBytes }) => ({
      name: volume.metadata.name,
      sourceDirectory: directory,
      targetDirectory: newVolumeDirectoryName(volume, unique),
      generation: generationOf(copy!.snapshots, directory)!,
      capacityBytes,
    }));
    this.#promotedMs = this.#nowMs();
    // A standby must not claim writes from the future.
    const copyTime = [copy!.copyTime, formatTime(clock.now())].toSorted()[0];
    const hasOtherCopies = group.members.some(
      (each) => !members.includes(each) && generationOf(copy!.snapshots, each.directory),
    );
    const formerStandby = hasOtherCopies ? standby : undefined;
    return {
      status: { phase: "FailingOver", standby, formerStandby, copyTime, promotion: { volumes, manual } },
      requeueAfterMs: 0,
    };
  }

  #nowMs(): number {
    return this.#context.world.clock.monotonicMs();
  }
}

/** Returns a function that says why a node must not get a copy, if so. */
function refusalOf({ group, policy }: ReplicationView): (node: Node) => string | undefined {
  const restrictionOf = standbyRestrictionOf(group);
  return (node) => (policy.allows(node) ? restrictionOf(node) : `a StorageClass does not allow ${node.metadata.name}`);
}

const completeCopyOf = (copy: StandbyCopy | undefined, members: readonly Member[]): StandbyCopy | undefined =>
  members.every(({ directory }) => generationOf(copy?.snapshots, directory)) ? copy : undefined;

/** A pod's volumes fail over together, or not at all. */
function promotableMembersOf(group: ReplicationGroup, copy: StandbyCopy | undefined): readonly Member[] {
  const sets = captureSetsOf(group).filter((set) => set.every((directory) => generationOf(copy?.snapshots, directory)));
  return group.members.filter(({ directory }) => sets.flat().includes(directory));
}
