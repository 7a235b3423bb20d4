/**
 * The phases of a volume move (docs/internals/volumes.md#the-order-of-a-move). Each method does the remaining work of
 * its phase and returns the next status. All are idempotent, so a new leader resumes where the previous one stopped.
 *
 * ```
 * Pending       chooses the target node
 * Copying       copies the volumes while their pods run
 * Switching     points the volumes at the new directories (not yet mountable), evicts the pods, copies the rest
 * Finishing     lets pods mount the new directories, and deletes the old ones
 * RollingBack   points the volumes back at the old directories, and deletes the new ones
 * ```
 *
 * Before Finishing, no pod mounts a new directory and no old directory is deleted, so the move can still be undone.
 */
import { changeVolume, type Client, resourceReferences, wakePods } from "#api/client/index.ts";
import {
  commitVolume,
  describeHolder,
  isHeldBy,
  releaseVolume,
  VolumeConflictError,
  type VolumeHolder,
  volumeHolderOf,
  volumeRecordOf,
  volumeGroupOf,
  isLocalVolume,
  isLocalVolumeUsed,
  isNodeReady,
  isReason,
  isReplicatedVolume,
  isVolumeAt,
  keyOf,
  kubeletEndpointOf,
  kubeletPortDefault,
  localDirectoryOf,
  localVolumeNodeOf,
  type VolumeTransferRequest,
  type MovingVolume,
  newVolumeDirectoryName,
  storageBytes,
  supportsReplicatedVolumes,
  usesVolume,
  type VolumeMove,
  type VolumeMoveStatus,
} from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { ChooseNodeForVolumes } from "../controller.ts";
import { type NodeCaller, removeVolumeFromNode } from "../local-volumes/node-disks.ts";
import { discardUnusedDirectory } from "../volume-record/discard.ts";
import { PermanentError } from "../shared/phases.ts";
import { deleteObject, undefinedIfNotFound } from "../shared/writes.ts";
import { volumeMoveBlockerOf } from "./plan.ts";

const { nodes: nodeResource, persistentVolumes: volumeResource, pods: podResource } = resourceReferences;

/** Passes made while the pods run. The second copies what changed during the first, which keeps the downtime short. */
const livePasses = 2;

/** Reads from the API server instead of informers, because data safety depends on the order of its reads and writes. */
export class VolumeMover {
  readonly #caller: NodeCaller;
  readonly #client: Client;
  readonly #move: VolumeMove;
  readonly #holder: VolumeHolder;
  readonly #status: VolumeMoveStatus;

  constructor(caller: NodeCaller, move: VolumeMove) {
    this.#caller = caller;
    this.#client = caller.client;
    this.#move = move;
    this.#holder = { kind: "move", name: move.metadata.name };
    this.#status = { phase: "Pending", ...move.status, message: undefined };
  }

  async plan(chooseNode: ChooseNodeForVolumes): Promise<VolumeMoveStatus> {
    const { volumeName, sourceNodeName, targetNodeName, replicate } = this.#move.spec;
    const { items: allVolumes } = await this.#client.list(volumeResource, {});
    const volume = allVolumes.find(({ metadata }) => metadata.name === volumeName);
    if (volume === undefined || !isLocalVolume(volume)) throw new PermanentError(`${volumeName} is not a local volume`);
    if (localVolumeNodeOf(volume) !== sourceNodeName || targetNodeName === sourceNodeName)
      return { phase: "Succeeded", targetNodeName: localVolumeNodeOf(volume) };
    if (!isNodeReady(await undefinedIfNotFound(this.#client.get(nodeResource, { name: sourceNodeName })))) {
      throw new PermanentError(`the node ${sourceNodeName} is not ready, so its files cannot be read`);
    }
    const group = volumeGroupOf(volume, allVolumes, await this.#podsBeside(volume));
    const refusal = volumeMoveBlockerOf(group, this.#move);
    if (refusal !== undefined) throw new PermanentError(refusal);
    const unused = group.volumes.find((each) => !isLocalVolumeUsed(each));
    if (unused !== undefined)
      throw new PermanentError(`the node has not reported files of ${unused.metadata.name} yet`);
    const volumeNames = group.volumes.map(({ metadata }) => metadata.name);
    const candidates = replicate || group.volumes.some(isReplicatedVolume) ? await this.#nodesWithPool() : undefined;
    const choice = await chooseNode({ volumeNames, pods: group.pods, sourceNodeName, targetNodeName, candidates });
    if ("reason" in choice) {
      throw new PermanentError(
        `${targetNodeName === undefined ? "no other node can" : `the node ${targetNodeName} cannot`} take it: ${choice.reason}`,
      );
    }
    const unique = this.#move.metadata.uid.slice(0, 8);
    const volumes = group.volumes.map((each) => ({
      name: each.metadata.name,
      sourceDirectory: localDirectoryOf(each),
      targetDirectory: newVolumeDirectoryName(each, unique, replicate === true || isReplicatedVolume(each)),
    }));
    return { phase: "Copying", targetNodeName: choice.nodeName, volumes, completedPasses: 0 };
  }

  async copy(): Promise<VolumeMoveStatus> {
    const { completedPasses = 0 } = this.#status;
    const volumes = await this.#volumes();
    await this.#checkNodes();
    if (completedPasses < livePasses) {
      return (await this.#transfer(volumes, completedPasses + 1))
        ? { ...this.#status, completedPasses: completedPasses + 1 }
        : this.#status;
    }
    for (const pod of await this.#podsOnOldNode(volumes)) {
      const blocker = await this.#evict(pod, { isDry: true });
      if (blocker !== undefined) return { ...this.#status, message: blocker };
    }
    return { ...this.#status, phase: "Switching" };
  }

  async switchOver(): Promise<VolumeMoveStatus> {
    const { volumes: planned = [] } = this.#status;
    const volumes = await this.#volumes();
    await this.#checkNodes();
    const nowMs = this.#caller.world.clock.now();
    try {
      for (const [index, volume] of volumes.entries()) {
        const [from, to] = this.#locationsOf(planned[index]!);
        await changeVolume(this.#client, volume, (record) => commitVolume(record, this.#holder, { from, to, nowMs }));
      }
    } catch (error) {
      throw error instanceof VolumeConflictError ? new PermanentError(error.message) : error;
    }
    // Any pod missing from this list will see the updated volumes and will not mount them.
    const pods = await this.#podsOnOldNode(volumes);
    const refusal = volumeMoveBlockerOf({ volumes, pods }, this.#move);
    if (refusal !== undefined) throw new PermanentError(refusal);
    const blockers = await Promise.all(pods.map((pod) => this.#evict(pod, { isDry: false })));
    if (pods.length > 0)
      return { ...this.#status, message: blockers.find(Boolean) ?? `waiting for pod ${keyOf(pods[0]!)} to stop` };
    return (await this.#transfer(volumes, "last")) ? { ...this.#status, phase: "Finishing" } : this.#status;
  }

  async finish(): Promise<VolumeMoveStatus> {
    const { targetNodeName, volumes = [] } = this.#status;
    const moved: PersistentVolume[] = [];
    for (const each of volumes) {
      const volume = await this.#release(each, { isUndone: false });
      if (volume !== undefined && localVolumeNodeOf(volume) === targetNodeName) moved.push(volume);
    }
    // The scheduler may have bound a pod to the old node before it saw the change. Such a pod has never run, so it is
    // safe to delete.
    for (const pod of await this.#podsOnOldNode(moved)) await deleteObject(this.#client, podResource, pod);
    for (const { name, sourceDirectory } of volumes)
      await this.#removeDirectory(name, this.#move.spec.sourceNodeName, sourceDirectory);
    return { ...this.#status, phase: "Succeeded" };
  }

  /** Preserves the status message, which explains why the move failed. */
  async rollBack(): Promise<VolumeMoveStatus> {
    const { targetNodeName, volumes = [] } = this.#status;
    for (const each of volumes) {
      const volume = await this.#release(each, { isUndone: true });
      if (volume === undefined || localVolumeNodeOf(volume) === targetNodeName) continue;
      // These pods were waiting on the new node and never ran. Force-delete them, because that node may be down.
      const waiting = (await this.#podsBeside(volume)).filter(
        (pod) => pod.spec?.nodeName === targetNodeName && usesVolume(pod, volume),
      );
      for (const pod of waiting) await deleteObject(this.#client, podResource, pod, { gracePeriodSeconds: 0 });
    }
    for (const { name, targetDirectory } of volumes)
      await this.#removeDirectory(name, targetNodeName!, targetDirectory, { ifNeverMounted: true });
    return { ...this.#status, phase: "Failed", message: this.#move.status?.message };
  }

  /** Throws if either node is down. Its pods would never stop, and a volume that is being moved cannot fail over. */
  async #checkNodes(): Promise<void> {
    for (const name of [this.#move.spec.sourceNodeName, this.#status.targetNodeName!]) {
      if (!isNodeReady(await undefinedIfNotFound(this.#client.get(nodeResource, { name }))))
        throw new Error(`the node ${name} is not ready`);
    }
  }

  /** Returns the possible targets of a replicated volume. Throws if there is none. */
  async #nodesWithPool(): Promise<readonly string[]> {
    const { sourceNodeName, targetNodeName } = this.#move.spec;
    const names = (await this.#client.list(nodeResource, {})).items
      .filter(supportsReplicatedVolumes)
      .map(({ metadata }) => metadata.name)
      .filter((name) => name !== sourceNodeName && name === (targetNodeName ?? name));
    if (names.length > 0) return names;
    throw new PermanentError(
      `replicated volumes need btrfs; install btrfs-progs on ${targetNodeName ?? "another node"}`,
    );
  }

  /** Returns true once the pass is complete for all volumes. */
  async #transfer(volumes: readonly PersistentVolume[], pass: VolumeTransferRequest["pass"]): Promise<boolean> {
    const { targetNodeName, volumes: planned = [] } = this.#status;
    const sourceNode = await this.#client.get(nodeResource, { name: this.#move.spec.sourceNodeName });
    const source = kubeletEndpointOf(sourceNode, { defaultPort: kubeletPortDefault });
    if (source === undefined) throw new Error(`the node ${this.#move.spec.sourceNodeName} has no address yet`);
    const { nodeName: node, address, port } = source;
    const transfer = async ({ sourceDirectory, targetDirectory }: MovingVolume, index: number): Promise<boolean> => {
      const reader = { name: sourceDirectory, node: targetNodeName! };
      const { isInUse } = await callKubelet(this.#caller, node, kubeletRoutes.allowVolumeReader, reader);
      // A force-deleted pod may still be running.
      if (isInUse && pass === "last") return false;
      const sizeBytes = storageBytes(volumes[index]!.spec.capacity);
      const request = { name: targetDirectory, node, address, port, directory: sourceDirectory, sizeBytes, pass };
      return callKubelet(this.#caller, targetNodeName!, kubeletRoutes.receiveVolume, request);
    };
    return (await Promise.all(planned.map(transfer))).every(Boolean);
  }

  /** Throws a PermanentError if a volume was deleted, or if something else holds it or has changed its directory. */
  #volumes(): Promise<readonly PersistentVolume[]> {
    const read = async ({ name, sourceDirectory, targetDirectory }: MovingVolume): Promise<PersistentVolume> => {
      const volume = await undefinedIfNotFound(this.#client.get(volumeResource, { name }));
      const holder = volume && volumeHolderOf(volume);
      if (holder !== undefined && !isHeldBy({ holder }, this.#holder))
        throw new PermanentError(`the volume ${name} ${describeHolder(holder)}`);
      if (volume !== undefined && [sourceDirectory, targetDirectory].includes(localDirectoryOf(volume))) return volume;
      throw new PermanentError(`the volume ${name} was deleted, restored or failed over during the move`);
    };
    return Promise.all(this.#status.volumes!.map(read));
  }

  async #podsOnOldNode(volumes: readonly PersistentVolume[]): Promise<readonly Pod[]> {
    const { items } = await this.#client.list(podResource, {
      fieldSelector: `spec.nodeName=${this.#move.spec.sourceNodeName}`,
    });
    return items.filter((pod) => volumes.some((volume) => usesVolume(pod, volume)));
  }

  /** Returns all pods in the namespace of the volume's PVC. */
  async #podsBeside({ spec }: PersistentVolume): Promise<readonly Pod[]> {
    const namespace = spec?.claimRef?.namespace;
    return namespace === undefined ? [] : (await this.#client.list(podResource, { namespace })).items;
  }

  /** Returns a message if a disruption budget currently blocks the eviction. */
  async #evict(pod: Pod, { isDry }: { readonly isDry: boolean }): Promise<string | undefined> {
    const { name = "", namespace, uid, deletionTimestamp } = pod.metadata;
    if (deletionTimestamp) return undefined;
    const deleteOptions = { preconditions: { uid }, ...(isDry && { dryRun: ["All"] }) };
    const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace }, deleteOptions };
    try {
      await this.#client.createSubresource(podResource, { name, namespace }, "eviction", eviction);
    } catch (error) {
      if (isReason(error, "TooManyRequests")) return `a disruption budget does not allow the eviction of ${keyOf(pod)}`;
      if (!isReason(error, "NotFound", "Conflict")) throw error;
    }
    return undefined;
  }

  #locationsOf({ sourceDirectory, targetDirectory }: MovingVolume): readonly [source: string, target: string] {
    return [
      `${this.#move.spec.sourceNodeName}/${sourceDirectory}`,
      `${this.#status.targetNodeName}/${targetDirectory}`,
    ];
  }

  /** Unblocks the pods of a volume that this move holds. Returns the volume, if it exists. */
  async #release(moving: MovingVolume, { isUndone }: { readonly isUndone: boolean }) {
    const volume = await undefinedIfNotFound(this.#client.get(volumeResource, { name: moving.name }));
    if (volume === undefined) return undefined;
    const [to, from] = this.#locationsOf(moving);
    const undo = { from, to, nowMs: this.#caller.world.clock.now() };
    const released = await changeVolume(this.#client, volume, (record) => {
      const isBack = isUndone && isHeldBy(record, this.#holder);
      return releaseVolume(isBack ? commitVolume(record, this.#holder, undo) : record, this.#holder);
    });
    const { holder, current } = volumeRecordOf(released);
    if (holder === undefined && current === (isUndone ? to : from))
      await wakePods(this.#client, released, this.#move.metadata.uid);
    return released;
  }

  /**
   * Never deletes a directory that the volume currently uses, regardless of the move's status. Also skips a node that
   * is not ready, which reports the directory as unknown when it returns.
   */
  async #removeDirectory(volumeName: string, nodeName: string, directory: string, { ifNeverMounted = false } = {}) {
    const volume = await undefinedIfNotFound(this.#client.get(volumeResource, { name: volumeName }));
    if (volume !== undefined && isVolumeAt(volume, { nodeName, directory })) return;
    if (!isNodeReady(await undefinedIfNotFound(this.#client.get(nodeResource, { name: nodeName })))) return;
    const remove = ifNeverMounted ? discardUnusedDirectory : removeVolumeFromNode;
    await remove(this.#caller, { nodeName, kind: "localVolumes", directory });
  }
}
