/** Chooses the standby of one VolumeReplication, and replaces it when it has become useless. */
import { isNodeReady, supportsReplicatedVolumes } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { standbyRoutes, type StandbyState, type VolumeReplicationStatus } from "../api/index.ts";
import type { ReplicationView, ReplicatorContext } from "./context.ts";
import { directoriesOf, podsToPlace, type ReplicationGroup, unionOf } from "../api/group.ts";
import { standbyRestrictionsOf } from "./placement.ts";

/** A standby is replaced once it has been unusable for this long. A reboot is shorter, and saves a full transfer. */
const replaceAfterMs = 120_000;
/** A pool that cannot be written does not come back with a reboot's delay. */
const replaceFaultyAfterMs = 30_000;
/** Each question to the scheduler lists the whole cluster, so a no is reused for this long, and a yes for longer. */
const searchMs = 30_000;
const fitMs = 5 * 60_000;

/** The sets that a node must not get a copy of, each with the reason. */
export type Refusals = ReadonlyMap<ReplicationGroup, string>;

export function refusalsOf({ group, sets, policy }: ReplicationView): (node: Node) => Refusals {
  const restrictionsOf = standbyRestrictionsOf(group);
  return (node) => {
    if (!policy.allows(node))
      return new Map(sets.map((set) => [set, `a StorageClass does not allow ${node.metadata.name}`]));
    const reasons = restrictionsOf(node);
    return new Map(
      sets.flatMap((set) => {
        const reason = directoriesOf(set)
          .map((each) => reasons.get(each))
          .find(Boolean);
        return reason === undefined ? [] : [[set, reason] as const];
      }),
    );
  };
}

export class StandbyChooser {
  readonly #context: ReplicatorContext;
  #unusable: { readonly standby: string | undefined; readonly sinceMs: number } | undefined;
  #placement: { readonly question: string; readonly misfit: string | undefined; readonly atMs: number } | undefined;
  #searchedMs = Number.NEGATIVE_INFINITY;

  constructor(context: ReplicatorContext) {
    this.#context = context;
  }

  async chooseFirst(view: ReplicationView): Promise<VolumeReplicationStatus> {
    const unprotected = (message: string): VolumeReplicationStatus => ({ phase: "Unprotected", message });
    const [other] = this.#othersFor(view);
    if (other === undefined)
      return unprotected("no other ready node has btrfs; add or uncordon one, or install btrfs-progs");
    const standby = await this.#choose(view, { mustFit: false, refusedMax: view.sets.length - 1 });
    if (standby !== undefined) return { phase: "Seeding", standby, failover: "Manual" };
    const [reason = `the pool of ${other.metadata.name} cannot be written`] = refusalsOf(view)(other).values();
    return unprotected(`no node can be the standby: ${reason}`);
  }

  /** Returns a node that may hold more sets than the standby, or one where the pods fit if it has been unusable for long. */
  async replace(
    view: ReplicationView,
    of: { readonly isUnusable: boolean; readonly hasPoolFault: boolean; readonly refusals: Refusals },
  ): Promise<string | undefined> {
    const nowMs = this.#nowMs();
    const { standby } = view.replication.status!;
    if (!of.isUnusable) this.#unusable = undefined;
    else if (this.#unusable?.standby !== standby) this.#unusable = { standby, sinceMs: nowMs };
    if (of.refusals.size > 0) {
      const better = await this.#choose(view, { mustFit: false, refusedMax: of.refusals.size - 1 });
      if (better !== undefined) return better;
    }
    const isDue =
      nowMs - (this.#unusable?.sinceMs ?? nowMs) >= (of.hasPoolFault ? replaceFaultyAfterMs : replaceAfterMs);
    if (!isDue || nowMs - this.#searchedMs < searchMs) return undefined;
    this.#searchedMs = nowMs;
    return this.#choose(view, { mustFit: !of.hasPoolFault, refusedMax: view.sets.length - 1 });
  }

  /** Returns why the pods could not start on the standby. An answer is reused until the pods or the node change. */
  async misfitOf(view: ReplicationView, group: ReplicationGroup, ageMsMax = fitMs): Promise<string | undefined> {
    const standby = view.replication.status!.standby!;
    const node = this.#context.nodes.get(standby);
    const question = JSON.stringify([standby, node?.spec, group.pods.map(({ metadata }) => metadata.uid)]);
    const ageMs = this.#nowMs() - (this.#placement?.atMs ?? 0);
    const isOutdated = ageMs >= ageMsMax || (ageMs >= searchMs && this.#placement?.misfit !== undefined);
    if (this.#placement?.question !== question || isOutdated) {
      const choice = await this.#place(view, group, [standby]);
      const misfit = "reason" in choice ? `the pods do not fit on ${standby}: ${choice.reason}` : undefined;
      this.#placement = { question, misfit, atMs: this.#nowMs() };
    }
    return this.#placement.misfit;
  }

  /** Returns undefined if the node does not respond. */
  stateOn(nodeName: string, { replication }: ReplicationView): Promise<StandbyState | undefined> {
    const { name } = replication.metadata;
    return callKubelet(this.#context, nodeName, standbyRoutes.state, { name }).catch(() => undefined);
  }

  /** Without `mustFit`, a node that lacks room for the pods will do, because a copy there is better than none. */
  async #choose(view: ReplicationView, of: { readonly mustFit: boolean; readonly refusedMax: number }) {
    const refusalsOn = refusalsOf(view);
    let others = this.#othersFor(view)
      .map((node) => ({ name: node.metadata.name, refusals: refusalsOn(node) }))
      .filter(({ refusals }) => refusals.size <= of.refusedMax)
      .toSorted((a, b) => a.refusals.size - b.refusals.size);
    while (others.length > 0) {
      const { refusals } = others[0]!;
      const candidates = others.flatMap((each) => (each.refusals.size === refusals.size ? each.name : []));
      const choice = await this.#place(view, unionOf(view.sets.filter((set) => !refusals.has(set))), candidates);
      const chosen = "nodeName" in choice ? choice.nodeName : of.mustFit ? undefined : candidates[0];
      if (chosen === undefined || !(await this.stateOn(chosen, view))?.poolFault) return chosen;
      others = others.filter(({ name }) => name !== chosen);
    }
    return undefined;
  }

  /** Returns the ready nodes with btrfs that are not cordoned, except the primary and the current standby. */
  #othersFor({ replication: { spec, status } }: ReplicationView): readonly Node[] {
    return [...this.#context.nodes.list()]
      .filter((node) => isNodeReady(node) && supportsReplicatedVolumes(node) && !node.spec?.unschedulable)
      .filter(({ metadata: { name } }) => name !== spec.nodeName && name !== status?.standby);
  }

  async #place(
    { replication }: ReplicationView,
    group: ReplicationGroup,
    candidates: readonly string[],
  ): Promise<{ readonly nodeName: string } | { readonly reason: string }> {
    const { chooseNodeForVolumes } = this.#context.options;
    if (chooseNodeForVolumes === undefined) return { nodeName: candidates[0]! };
    return chooseNodeForVolumes({
      volumeNames: group.members.map(({ volume }) => volume.metadata.name),
      pods: podsToPlace(group),
      sourceNodeName: replication.spec.nodeName,
      targetNodeName: undefined,
      candidates,
    });
  }

  #nowMs(): number {
    return this.#context.world.clock.monotonicMs();
  }
}
