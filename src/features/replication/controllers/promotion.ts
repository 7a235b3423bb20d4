/**
 * Carries out a failover that is recorded in a VolumeReplication. Every step is idempotent, so a new leader resumes it.
 *
 * ```
 * block the volumes ─► mark their pods for deletion ─► check the fence ─► create the new directories ─► commit
 *                                                  ─► switch the volumes ─► remove the pods ─► report the rewind
 * ```
 *
 * A primary that lifts its fence first withdraws its mark and then reads the pods. This code first marks the pods and
 * then reads the mark. At least one of them therefore sees the other's write, and the pods never run on both nodes.
 *
 * In a handover, the primary responds. So the pods stop before the new directories are created, and a last cycle runs.
 */
import { changeVolume, resourceReferences, switchVolumes, undefinedIfNotFound, wakePods } from "#api/client/index.ts";
import {
  formatTime,
  holdVolume,
  isFenceable,
  isReason,
  localVolumeInventories,
  releaseVolume,
  singleWriterVolumesOf,
  usesVolume,
  type VolumeCommit,
  VolumeConflictError,
  type VolumeLookup,
  volumeRecordOf,
} from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { deleteObject, evictPod, type HeartbeatTracker, discardUnusedDirectory } from "#control/controllers/public.ts";
import { raceTimeout } from "#lib/base/index.ts";
import {
  formerStandbyFieldsOf,
  formerStandbysOf,
  type PromotedVolume,
  type Promotion,
  standbyRoutes,
  type VolumeReplication,
  volumeReplications,
  type VolumeReplicationStatus,
  withGeneration,
} from "../api/index.ts";
import { describeFailure, type NodeContext } from "./context.ts";
import { fencedDirectoriesOf, type ReplicationGroup } from "../api/group.ts";
import { runFinalCycle } from "./handover.ts";
import { fenceExpiryOf } from "./plan.ts";

const { nodes: nodeResource, persistentVolumes: volumeResource, pods: podResource } = resourceReferences;

const discardMsMax = 5_000;
/** Not a reason to cancel, but to come back. */
const pending = Symbol("pending");
const holder = { kind: "failover" } as const;

export interface PromoterContext extends NodeContext {
  readonly heartbeats: HeartbeatTracker;
  readonly storage: VolumeLookup;
}

/** Reads from the API server instead of informers, because safety depends on the order of its reads and writes. */
export class Promoter {
  readonly #context: PromoterContext;
  #replication: VolumeReplication;

  private constructor(context: PromoterContext, replication: VolumeReplication) {
    this.#context = context;
    this.#replication = replication;
  }

  /** Finishes or cancels the failover, if there is one. Otherwise unblocks the `blocked` volumes. */
  static async resume(
    context: PromoterContext,
    name: string,
    { group, blocked }: { readonly group: ReplicationGroup; readonly blocked: readonly PersistentVolume[] },
  ): Promise<void> {
    const replication = await undefinedIfNotFound(context.client.get(volumeReplications, { name }));
    if (replication?.status?.promotion) {
      const promoter = new Promoter(context, replication);
      return promoter.#run(group).catch((error: unknown) => promoter.#reportStall(error));
    }
    const { client, world } = context;
    const unblock = async (volume: PersistentVolume) =>
      wakePods(
        client,
        await changeVolume(client, volume, (record) => releaseVolume(record, holder)),
        world.random.uuid(),
      );
    await Promise.all(blocked.map(unblock));
  }

  get #promotion(): Promotion {
    return this.#replication.status!.promotion!;
  }

  get #standby(): string {
    return this.#replication.status!.standby!;
  }

  async #run(group: ReplicationGroup): Promise<void> {
    const { client } = this.#context;
    const { metadata, spec } = this.#replication;
    if (spec.promote) {
      const patch = {
        metadata: { resourceVersion: metadata.resourceVersion },
        spec: { promote: null, promoteVolumes: null },
      };
      this.#replication = await client.patch(volumeReplications, { name: metadata.name }, patch, { type: "merge" });
    }
    const refusal = this.#promotion.committed ? undefined : await this.#prepare(group);
    if (refusal === pending) return;
    if (refusal === undefined) await this.#finish();
    const { volumes } = this.#promotion;
    const message = refusal && `the failover was canceled: ${refusal}`;
    const spent = refusal === undefined && afterFailover(this.#replication.status!, volumes);
    await this.#writeStatus({ phase: "Waiting", promotion: undefined, message, promotionError: message, ...spent });
    // Only that write proves that no other leader has committed the failover meanwhile.
    if (refusal !== undefined) await this.#discardDirectories(volumes);
  }

  /** Tells `agent status` why the failover does not finish, and rejects. */
  async #reportStall(error: unknown): Promise<never> {
    const message = describeFailure(error);
    const { promotion, message: old } = this.#replication.status!;
    if (promotion && message !== old && !isReason(error, "Conflict"))
      await Promise.allSettled([this.#writeStatus({ message })]);
    throw error;
  }

  /** Returns why the failover cannot go ahead, or commits it. */
  async #prepare(group: ReplicationGroup): Promise<string | typeof pending | undefined> {
    const { client, world } = this.#context;
    const { name } = this.#replication.metadata;
    const { nodeName } = this.#replication.spec;
    const holds = (await this.#volumes()).map(({ volume, from }) =>
      changeVolume(client, volume, (record) => holdVolume(record, holder, from)),
    );
    const volumes: PersistentVolume[] = [];
    for (const result of await Promise.allSettled(holds)) {
      if (result.status === "fulfilled") volumes.push(result.value);
      else if (result.reason instanceof VolumeConflictError) return result.reason.message;
      else throw result.reason;
    }

    // A pod that is missing from this list will see the blocked volumes, and will not mount them.
    const { stoppedPods, handover, finalCycle } = this.#promotion;
    const pods = (await this.#podsOnPrimary(volumes)).filter(
      ({ metadata }) => stoppedPods?.includes(metadata.uid) ?? true,
    );
    if (handover && !stoppedPods) await this.#advance({ stoppedPods: pods.map(({ metadata }) => metadata.uid) });
    const message = `The pod's volumes fail over from node ${nodeName} to ${this.#standby}`;
    const disruption = { reason: "VolumeFailover", message, nowMs: world.clock.now() };
    // The namespace's quota or policies can refuse the pod's condition, which only explains the deletion.
    const evict = (pod: Pod) => evictPod(client, pod, disruption).catch(() => deleteObject(client, podResource, pod));
    await Promise.all(pods.filter(({ metadata }) => !metadata.deletionTimestamp).map(evict));
    const isFenced = await this.#hasFenceExpired(pods);
    if (!isFenced && !this.#promotion.manual) return `${nodeName} has returned or has lifted its fence`;

    try {
      if (handover && finalCycle === undefined) {
        const outcome = await runFinalCycle(this.#context, this.#replication, { group, pods, isFenced });
        if (outcome === undefined) return pending;
        await this.#advance(outcome);
      }
      const request = { name, volumes: [...this.#promotion.volumes] };
      await callKubelet(this.#context, this.#standby, standbyRoutes.promote, request);
    } catch (error) {
      return `${this.#standby}: ${describeFailure(error)}`;
    }
    await this.#advance({ committed: true, fenced: isFenced });
    return undefined;
  }

  async #hasFenceExpired(pods: readonly Pod[]): Promise<boolean> {
    const { client, heartbeats } = this.#context;
    const primary = { name: this.#replication.spec.nodeName };
    const fenced = fencedDirectoriesOf(await undefinedIfNotFound(client.get(localVolumeInventories, primary)));
    const node = await undefinedIfNotFound(client.get(nodeResource, primary));
    if (!node || !this.#promotion.volumes.every(({ sourceDirectory }) => fenced.has(sourceDirectory))) return false;
    return heartbeats.silenceOf(node).silentForMs >= fenceExpiryOf(pods) && heartbeats.isStillSilent(node);
  }

  async #finish(): Promise<void> {
    const { client, world, storage } = this.#context;
    const { spec, status } = this.#replication;
    const { manual: isManual, handover: isHandover, finalCycle, fenced: isFenced } = this.#promotion;
    const nowMs = world.clock.now();
    const dataTime = formatTime(nowMs);
    const keptOf = ({ copyTime = status!.copyTime, idle: isIdle }: PromotedVolume): VolumeCommit["kept"] => {
      if (finalCycle === "Succeeded") return { mayBeNewer: false, cause: "failover", dataTime };
      const cause = isManual && !isHandover ? "restore" : isIdle ? "idle-failover" : "failover";
      return { mayBeNewer: true, cause, dataTime, rewoundTo: copyTime, isUnreported: true };
    };
    // Once a volume was released, something else may have taken it.
    const switches = (await this.#volumes()).filter(({ volume, from, to }) => {
      const record = volumeRecordOf(volume);
      return (
        [from, to].includes(record.current) && [undefined, holder.kind].some((kind) => kind === record.holder?.kind)
      );
    });
    const isLost = (pod: Pod) => isFenced === true && singleWriterVolumesOf(pod, storage).every(isFenceable);
    await switchVolumes(
      client,
      holder,
      switches.map(({ promoted, ...each }) => ({ ...each, nowMs, kept: keptOf(promoted) })),
      isLost,
    );
    world.log.warn("replicated volumes failed over", { ...spec, standby: this.#standby, copyTime: status!.copyTime });
  }

  /** Returns the volumes that still exist. */
  async #volumes() {
    const read = async (promoted: PromotedVolume) => {
      const { name, sourceDirectory, targetDirectory } = promoted;
      const volume = await undefinedIfNotFound(this.#context.client.get(volumeResource, { name }));
      const from = `${this.#replication.spec.nodeName}/${sourceDirectory}`;
      return volume ? [{ promoted, volume, from, to: `${this.#standby}/${targetDirectory}` }] : [];
    };
    return (await Promise.all(this.#promotion.volumes.map(read))).flat();
  }

  /** No pod has seen these directories. If one remains, its node reports it as unknown. */
  async #discardDirectories(volumes: Promotion["volumes"]): Promise<void> {
    const remove = ({ targetDirectory: directory }: PromotedVolume) =>
      discardUnusedDirectory(this.#context, { nodeName: this.#standby, kind: "localVolumes", directory });
    const result = Promise.allSettled(volumes.map(remove));
    await raceTimeout(this.#context.world.clock, discardMsMax, { result, late: undefined });
  }

  async #podsOnPrimary(volumes: readonly PersistentVolume[]): Promise<readonly Pod[]> {
    const { namespace, nodeName } = this.#replication.spec;
    const fieldSelector = `spec.nodeName=${nodeName}`;
    const { items } = await this.#context.client.list(podResource, { namespace, fieldSelector });
    return items.filter((pod) => volumes.some((volume) => usesVolume(pod, volume)));
  }

  #advance(change: Partial<Promotion>): Promise<void> {
    return this.#writeStatus({ promotion: { ...this.#promotion, ...change } });
  }

  async #writeStatus(change: Partial<VolumeReplicationStatus>): Promise<void> {
    const next = { ...this.#replication, status: { ...this.#replication.status!, ...change } };
    this.#replication = await this.#context.client.update(volumeReplications, next, { subresource: "status" });
  }
}

/** The copy has become the volumes themselves. Any other node's copy of them has yet to be compared with it. */
function afterFailover(
  status: VolumeReplicationStatus,
  volumes: readonly PromotedVolume[],
): Partial<VolumeReplicationStatus> {
  const { checkedDirectories = [], promotedVolumes = [], absentStandbys, lineage } = status;
  const staying = formerStandbysOf(status);
  const hasOtherNodes = staying.some((each) => each !== status.standby);
  const generations = volumes.map(({ generation }) => generation);
  return {
    standby: staying[0],
    ...formerStandbyFieldsOf(staying.slice(1)),
    ...(hasOtherNodes
      ? { promotedVolumes: [...promotedVolumes, ...volumes] }
      : { checkedDirectories: [...checkedDirectories, ...volumes.map(({ sourceDirectory }) => sourceDirectory)] }),
    // The standby checks its spent copy against the lineage too.
    lineage: absentStandbys || hasOtherNodes ? lineage && generations.reduce(withGeneration, lineage) : undefined,
    copyTime: undefined,
  };
}
