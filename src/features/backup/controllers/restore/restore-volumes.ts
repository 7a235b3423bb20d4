/**
 * The phases of a volume restore. Each phase is idempotent, so a new leader can resume where the previous leader
 * stopped.
 *
 * - Pending: choose the node and the directories.
 * - Restoring: have the node fill the new directories, point the volumes to them, and replace the pods that use the old
 *   directories.
 *
 * A volume's old directory is never modified.
 */
import {
  describeReplacedFiles,
  undefinedIfNotFound,
  resourceReferences,
  switchVolumes,
  wakePods,
} from "#api/client/index.ts";
import {
  describeHolder,
  formatTime,
  isHeldBy,
  type VolumeHolder,
  volumeRecordOf,
  isLocalVolume,
  isNodeReady,
  isReplicatedClass,
  isReplicatedVolume,
  localDirectoryOf,
  localVolumeAnnotations,
  localVolumeNodeOf,
  type Manifest,
  newLocalVolume,
  newVolumeDirectoryName,
  storageBytes,
  usesVolume,
  volumeNodeAffinityFor,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import {
  type ChooseNodeForVolumes,
  discardUnusedDirectory,
  isOnLostNode,
  PermanentError,
} from "#control/controllers/public.ts";
import { claimOfVolume, hasChangedNamespace, restoredFromAnnotationOf } from "../../api/backup-sources.ts";
import { backupTimeOf, type LostFiles, partialRestoreCommandIn, type VolumeRestoreJob } from "../../api/backups.ts";
import type { Backup, BackedUpVolume } from "../../api/kinds/backup.ts";
import type { Restore, RestoreStatus } from "../../api/kinds/restore.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import { backupTimeoutOf, withDeadline, withSignals } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import { BackupRepositories, runKubeletJob } from "../repositories.ts";
import { describeLostFiles, readVolume, type VolumeRead } from "./restore-copies.ts";

const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;

/** A volume that `saved` is restored into. */
interface Destination {
  readonly saved: BackedUpVolume;
  /** If the claim is still waiting for its volume, the volume that will be created. */
  readonly volume: Manifest<PersistentVolume>;
  readonly exists: boolean;
}

export class VolumeRestore {
  readonly #context: BackupContext;
  readonly #restore: Restore;
  readonly #backup: Backup;

  constructor(context: BackupContext, restore: Restore, backup: Backup) {
    this.#context = context;
    this.#restore = restore;
    this.#backup = backup;
  }

  async plan(chooseNode: ChooseNodeForVolumes): Promise<RestoreStatus> {
    const { spec, metadata } = this.#restore;
    const destinations = await this.#destinations();
    const own = localVolumeNodeOf(destinations[0]!.volume);
    const ownNode = own === "" ? undefined : await undefinedIfNotFound(this.#context.client.get(nodes, { name: own }));
    if (spec.policy === "Missing" && ownNode !== undefined) {
      if (!isNodeReady(ownNode)) return { phase: "Pending", message: `waiting for the node ${own}` };
      const directories = await Array.fromAsync(destinations, async ({ volume }) =>
        localVolumeNodeOf(volume) !== own || (await this.#keepsDirectory(volume))
          ? localDirectoryOf(volume)
          : newVolumeDirectoryName(volume, metadata.uid.slice(0, 8)),
      );
      return { phase: "Restoring", node: own, directories };
    }
    const node =
      (spec.node ?? own) === own && isNodeReady(ownNode) ? own : await this.#choose(chooseNode, destinations, own);
    return {
      phase: "Restoring",
      node,
      directories: destinations.map(({ volume }) => newVolumeDirectoryName(volume, metadata.uid.slice(0, 8))),
    };
  }

  async carryOut(): Promise<RestoreStatus> {
    const { client } = this.#context;
    const { node: nodeName = "", directories = [] } = this.#restore.status!;
    const planned = await this.#destinations();
    const hasSwitched = planned.some(
      ({ volume, exists }, index) => exists && localDirectoryOf(volume) === directories[index],
    );
    if (!isNodeReady(await undefinedIfNotFound(client.get(nodes, { name: nodeName })))) {
      if (this.#restore.spec.policy === "Missing" || !hasSwitched)
        return { phase: "Pending", message: `the node ${nodeName} is not ready` };
    }
    if (await this.#isOvertaken(planned, directories)) {
      await this.#removeUnusedCopies(planned, nodeName, directories);
      return { phase: "Pending" };
    }
    const warnings = await this.#fill(planned, nodeName, directories);

    await this.#switch(await this.#destinations(), nodeName, directories);
    return {
      phase: "Succeeded",
      node: nodeName,
      directories,
      message: `the files are on ${nodeName}`,
      ...(warnings.length > 0 && { warnings }),
    };
  }

  /**
   * The kubelet keeps an existing directory, whose files are newer than the backup, and fills a missing one. A missing
   * replicated directory needs a new name, or the backup would overwrite the standby's newer copy.
   */
  async #keepsDirectory(volume: Destination["volume"]): Promise<boolean> {
    if (!isReplicatedVolume(volume)) return true;
    const nodeName = localVolumeNodeOf(volume);
    using context = withDeadline(this.#context, backupTimeoutOf(this.#backup.spec.target, `the node ${nodeName}`));
    const input = { directory: localDirectoryOf(volume) };
    return await runKubeletJob(context, { nodeName, route: backupJobRoutes.hasVolume, input });
  }

  /** An automatic restore must plan again if the user has given a volume other files, such as with a partial restore. */
  async #isOvertaken(destinations: readonly Destination[], directories: readonly string[]): Promise<boolean> {
    if (this.#restore.spec.policy !== "Missing" || !destinations[0]?.exists) return false;
    for (const [index, { volume }] of destinations.entries()) {
      if (localDirectoryOf(volume) === directories[index]) continue;
      const name = localVolumeNodeOf(volume);
      // While their node is gone, the volumes are expected to have their old directories.
      if (!(await undefinedIfNotFound(this.#context.client.get(nodes, { name })))) continue;
      if (name !== this.#restore.status!.node || (await this.#keepsDirectory(volume))) return true;
    }
    return false;
  }

  /** If damage has stopped this restore, it has switched no volume, and no pod has used the directories that it created. */
  async #removeUnusedCopies(
    destinations: readonly Destination[],
    nodeName: string,
    directories: readonly string[],
  ): Promise<void> {
    const { metadata, status } = this.#restore;
    if (partialRestoreCommandIn(status?.error) === undefined) return;
    const inUse = new Set(destinations.map(({ volume }) => localDirectoryOf(volume)));
    const unused = directories.filter((each) => each.endsWith(`.${metadata.uid.slice(0, 8)}`) && !inUse.has(each));
    for (const directory of unused)
      await discardUnusedDirectory(this.#context, { nodeName, kind: "localVolumes", directory });
  }

  async #choose(chooseNode: ChooseNodeForVolumes, destinations: readonly Destination[], from: string): Promise<string> {
    const { node, policy } = this.#restore.spec;
    // Host paths from a deleted node are restored on the leader, so volumes of the same pods must go there too.
    const followsHostPath = this.#backup.status!.volumes!.some(
      ({ hostPath, group }) => hostPath?.movable && group === destinations[0]!.saved.group,
    );
    const to = node ?? (policy === "Missing" && followsHostPath ? this.#context.engine.nodeName : undefined);
    const present = destinations.filter(({ exists }) => exists);
    // The scheduler rejects any pod with an unbound claim, so evaluate such pods without their claims.
    const users = (await this.#podsOf(destinations)).map((pod) =>
      present.length === destinations.length ? pod : withoutClaims(pod),
    );
    const choice = await chooseNode({
      volumeNames: present.map(({ volume }) => volume.metadata.name),
      pods: users,
      sourceNodeName: from,
      targetNodeName: to,
    });
    if ("nodeName" in choice) return choice.nodeName;
    throw new Error(`${to === undefined ? "no node can" : `the node ${to} cannot`} take the volume: ${choice.reason}`);
  }

  /** Returns the warnings of a partial restore. */
  async #fill(
    destinations: readonly Destination[],
    nodeName: string,
    directories: readonly string[],
  ): Promise<readonly string[]> {
    const restore = this.#restore;
    const warnings: string[] = [];
    using repositories = await BackupRepositories.of(this.#context, this.#backup);
    for (const [index, { saved, volume }] of destinations.entries()) {
      const sizes = { capacityBytes: storageBytes(volume.spec.capacity), sizeBytes: saved.sizeBytes };
      const read: VolumeRead<LostFiles | true>["read"] = async (name, snapshotId, onDamage) => {
        const repository = await repositories.forNode(name, nodeName, "read");
        const job: VolumeRestoreJob = { repository, snapshotId, onDamage, directory: directories[index]!, ...sizes };
        using context = withDeadline(this.#context, backupTimeoutOf(this.#backup.spec.target, `the node ${nodeName}`));
        const { lost } = repositories.monitorOf(name.location);
        return await runKubeletJob(withSignals(context, lost), {
          nodeName,
          route: backupJobRoutes.restore,
          input: job,
        });
      };
      const outcome = await readVolume(`the volume ${saved.name}`, {
        restore,
        saved,
        read,
        command: this.#commandFor(saved, volume),
      });
      if (restore.spec.partial)
        warnings.push(...describeLostFiles(saved, outcome === true ? undefined : outcome, destinations.length));
    }
    return warnings;
  }

  #commandFor({ claim }: BackedUpVolume, volume: Destination["volume"]): readonly string[] {
    const { backupName } = this.#restore.spec;
    const destination = claimOfVolume(volume);
    if (destination === claim) return ["volume", "restore", claim, "--backup", backupName];
    const [namespace = "", name = ""] = claim.split("/");
    return ["backup", "restore", backupName, "-n", namespace, "--claim", name, "--as", destination];
  }

  async #switch(destinations: readonly Destination[], nodeName: string, directories: readonly string[]): Promise<void> {
    const { client, world } = this.#context;
    const nowMs = world.clock.now();
    const switches = [];
    for (const [index, { saved, volume, exists }] of destinations.entries()) {
      const annotations = {
        [localVolumeAnnotations.used]: formatTime(nowMs),
        ...restoredFromAnnotationOf(volume, { backup: this.#backup, saved }),
      };
      if (!exists) {
        const all = {
          ...volume.metadata.annotations,
          ...annotations,
          [localVolumeAnnotations.directory]: directories[index]!,
        };
        await client.create(volumes, {
          metadata: { ...volume.metadata, annotations: all },
          spec: { ...volume.spec, nodeAffinity: volumeNodeAffinityFor(nodeName) },
        });
        continue;
      }
      const live = volume as PersistentVolume;
      const record = volumeRecordOf(live);
      const to = `${nodeName}/${directories[index]}`;
      if (record.current === to && record.holder === undefined) {
        await wakePods(client, live, this.#restore.metadata.uid);
        continue;
      }
      const rewoundTo = formatTime(Date.parse(backupTimeOf(this.#backup)));
      const replaced = await describeReplacedFiles(client, live, { nowMs, rewoundTo });
      // `Missing` is part of a cluster restore, which takes the claims themselves back to the backup.
      const kept = this.#restore.spec.policy === "Missing" ? { mayBeNewer: replaced.mayBeNewer } : replaced;
      switches.push({ volume: live, from: record.current, to, nowMs, kept, annotations });
    }
    await switchVolumes(client, this.#holder, switches, (pod) => isOnLostNode(client, pod));
  }

  get #holder(): VolumeHolder {
    return { kind: "restore", name: this.#restore.metadata.name };
  }

  async #podsOf(destinations: readonly Destination[]): Promise<readonly Pod[]> {
    const namespaces = new Set(destinations.flatMap(({ volume }) => volume.spec.claimRef?.namespace ?? []));
    const lists = await Promise.all(
      Array.from(namespaces, (namespace) => this.#context.client.list(pods, { namespace })),
    );
    const bound = destinations.filter(({ volume }) => volume.status?.phase !== "Released");
    return lists.flatMap(({ items }) => items).filter((pod) => bound.some(({ volume }) => usesVolume(pod, volume)));
  }

  #destinations(): Promise<readonly Destination[]> {
    const read = async ({
      source,
      volumeName,
      claimUid,
    }: NonNullable<Restore["spec"]["volumes"]>[number]): Promise<Destination> => {
      const saved = this.#backup.status!.volumes?.find(({ name }) => name === source);
      if (saved === undefined) throw new PermanentError(`the backup does not contain the volume ${source}`);
      const existing = await undefinedIfNotFound(this.#context.client.get(volumes, { name: volumeName }));
      const volume = existing ?? (await this.#newVolume(volumeName, claimUid, saved));
      if (claimUid === undefined ? hasChangedNamespace(saved, volume) : volume.spec.claimRef?.uid !== claimUid)
        throw new PermanentError(`the volume ${volumeName} belongs to another claim; restore to a new claim with --as`);
      if (!isLocalVolume(volume)) throw new PermanentError(`${volumeName} is not a local volume`);
      const { holder } = volumeRecordOf(volume);
      // Only a user may choose between two copies.
      const isChoice = holder?.kind === "conflict" && this.#restore.spec.policy !== "Missing";
      if (holder !== undefined && !isChoice && !isHeldBy({ holder }, this.#holder))
        throw new Error(`the volume ${volumeName} ${describeHolder(holder)}`);
      return { saved, volume, exists: existing !== undefined };
    };
    return Promise.all(this.#restore.spec.volumes!.map(read));
  }

  /** Requires exactly one claim to reference the volume. A second claim could be a tenant trying to steal the files. */
  async #newVolume(
    name: string,
    claimUid: string | undefined,
    saved: BackedUpVolume,
  ): Promise<Manifest<PersistentVolume>> {
    const { client } = this.#context;
    const naming = (await client.list(claims, {})).items.filter(
      ({ metadata: { uid }, spec }) => spec?.volumeName === name && (claimUid ?? uid) === uid,
    );
    if (naming.length !== 1)
      throw new PermanentError(`the volume ${name} does not exist, and ${naming.length} claims reference it`);
    const claim: PersistentVolumeClaim = naming[0]!;
    const className = claim.spec.storageClassName;
    const storageClass = className
      ? await undefinedIfNotFound(client.get(resourceReferences.storageClasses, { name: className }))
      : undefined;
    return newLocalVolume(claim, {
      name,
      nodeName: "",
      reclaimPolicy: storageClass?.reclaimPolicy ?? "Retain",
      annotations: {},
      isReplicated: saved.replicated === true || (storageClass !== undefined && isReplicatedClass(storageClass)),
    });
  }
}

const withoutClaims = (pod: Pod): Pod => ({
  ...pod,
  spec: {
    ...pod.spec,
    volumes: pod.spec.volumes?.filter(({ persistentVolumeClaim }) => !persistentVolumeClaim) ?? [],
  },
});
