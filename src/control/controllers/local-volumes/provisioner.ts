/**
 * Provisions PersistentVolumes on node disks for PVCs whose class uses this provisioner. An empty volume is placed on
 * the node of the first pod that uses the PVC. A volume copied from a snapshot or another PVC is placed on the same
 * node as its source. The PersistentVolume is created before its directory, and deleted only once the directory is
 * gone or a DeletedClaim lists it, so no directory is ever leaked.
 */
import {
  deletedClaims,
  deletionRetentionMsOf,
  localVolumeInventories,
  retentionNamespace,
  volumeHolderOf,
  needsStandbyCopy,
  isReplicatedVolume,
  parseTime,
  isLocalVolume,
  localVolumeNodeOf,
  localVolumeDriver,
  mountRestrictionsOf,
  isReplicatedClass,
  newLocalVolume,
  snapshotGroup,
  storageBytes,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import {
  volumeClassNameOf,
  copyFromAnnotation,
  provisionerAnnotations,
  selectedNodeAnnotation,
} from "../persistentvolume/match.ts";
import { addFinalizer, createIfAbsent, deleteObject, removeFinalizer } from "../shared/writes.ts";
import {
  copyVolumeOnNode,
  localVolumePermissions,
  locationOfSnapshot,
  locationOfVolume,
  removeVolumeFromNode,
} from "./node-disks.ts";
import { newDeletedClaim } from "./retention-plan.ts";
import { findVolumeDataSource } from "./sources.ts";

const {
  persistentVolumeClaims: claimResource,
  persistentVolumes: volumeResource,
  storageClasses: classResource,
} = resourceReferences;

/**
 * Finalizer that keeps a PersistentVolume until its directory is deleted, even if the volume is deleted before its PVC
 * (KEP-2644).
 */
const reclaimFinalizer = "external-provisioner.volume.kubernetes.io/finalizer";
const bySource = "source";
/** Data sources are polled rather than watched. */
const sourceRetryMs = 2_000;

export const localVolumeProvisioner = defineController({
  name: "local-volume-provisioner",
  for: claimResource,
  filter: needsVolume,
  concurrency: 2,
  permissions: [
    { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["create", "delete", "get", "patch"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["get", "patch"] },
    { apiGroups: [snapshotGroup], resources: ["volumesnapshots", "volumesnapshotcontents"], verbs: ["get"] },
    { apiGroups: ["kubun.dev"], resources: ["deletedclaims"], verbs: ["create"] },
    ...localVolumePermissions,
    eventPermission,
  ],
  setUp({ client, informers, recorder }) {
    const classes = informers.informer(classResource);
    const volumes = informers.informer(volumeResource);
    const nodes = informers.informer(resourceReferences.nodes);
    const refuse = (claim: PersistentVolumeClaim, message: string) =>
      void recorder.event(claim, { type: "Warning", reason: "ProvisioningFailed", message });
    return {
      async reconcile(claim) {
        const storageClass = classes.get(volumeClassNameOf(claim));
        if (storageClass?.provisioner !== localVolumeDriver || volumes.get(volumeNameOf(claim))) return undefined;
        if (!needsVolume(claim) || claim.metadata.deletionTimestamp) return undefined;
        if (claim.spec.volumeMode === "Block") return refuse(claim, "local volumes cannot have volumeMode Block");
        const [restriction] = mountRestrictionsOf(storageClass.mountOptions);
        if (restriction) return refuse(claim, `local volumes do not support the mount option ${restriction}`);
        const source = claim.spec.dataSourceRef && (await findVolumeDataSource(client, claim));
        if (typeof source === "string") return refuse(claim, source) ?? { requeueAfterMs: sourceRetryMs };
        const nodeName = source?.location.nodeName ?? claim.metadata.annotations?.[selectedNodeAnnotation];
        if (!nodeName) return refuse(claim, "local volumes need a class with volumeBindingMode WaitForFirstConsumer");
        if (!source && !nodes.get(nodeName)) {
          // As with upstream's provisioners, the scheduler then selects another node.
          const { name, namespace, resourceVersion } = claim.metadata;
          const patch = { metadata: { resourceVersion, annotations: { [selectedNodeAnnotation]: null } } };
          await client.patch(claimResource, { name, namespace }, patch, { type: "merge" });
          return refuse(claim, "the selected node does not exist");
        }
        const { reclaimPolicy = "Delete" } = storageClass;
        const annotations: Record<string, string> = source ? { [copyFromAnnotation]: source.name } : {};
        const isReplicated = isReplicatedClass(storageClass);
        const volume = newLocalVolume(claim, {
          name: volumeNameOf(claim),
          nodeName,
          reclaimPolicy,
          annotations,
          isReplicated,
        });
        volume.metadata.finalizers = reclaimPolicy === "Delete" ? [reclaimFinalizer] : [];
        if (!(await createIfAbsent(client, volumeResource, volume))) return undefined;
        const message = `Successfully provisioned volume ${volume.metadata.name}`;
        recorder.event(claim, { type: "Normal", reason: "ProvisioningSucceeded", message });
        return undefined;
      },
    };
  },
});

/** How long the deletion of a replicated volume waits for an operation that holds it. */
const holderMsMax = 90_000;
const failoverPollMs = 2_000;

/** Populates new volumes from their data sources. Deletes a released volume, and hands its files to a DeletedClaim. */
export const localVolumeController = defineController({
  name: "local-volume-controller",
  identity: localVolumeProvisioner.name,
  for: volumeResource,
  filter: isLocalVolume,
  concurrency: 4,
  permissions: localVolumeProvisioner.permissions,
  setUp({ client, informers, recorder, world }, volumes) {
    const inventories = informers.informer(localVolumeInventories);
    const namespaces = informers.informer(resourceReferences.namespaces);
    const nodes = informers.informer(resourceReferences.nodes);
    volumes.addIndex(bySource, sourceVolumesOf);
    /**
     * Volumes whose directories may already be deleted. They must not be used as a source, because a missing directory
     * would be copied as an empty volume.
     */
    const removed = new Set<string>();

    async function fill(volume: PersistentVolume, source: string): Promise<boolean> {
      const [kind, name = ""] = source.split("/");
      const original = removed.has(name) ? undefined : volumes.get(name);
      const from =
        kind === "localVolumes"
          ? original && locationOfVolume(original)
          : locationOfSnapshot(`${localVolumeNodeOf(volume)}/${name}`);
      if (from === undefined) throw new Error("the data source has been deleted");
      const copy = { from, sizeBytes: storageBytes(volume.spec.capacity) };
      if (!(await copyVolumeOnNode({ world, client }, locationOfVolume(volume), copy))) return false;
      const patch = { metadata: { uid: volume.metadata.uid, annotations: { [copyFromAnnotation]: null } } };
      await client.patch(volumeResource, { name: volume.metadata.name }, patch, { type: "merge" });
      return true;
    }

    async function disposeOfFiles(volume: PersistentVolume): Promise<void> {
      // Until the move has finished or rolled back, the volume may point to an incomplete directory.
      if (volumeHolderOf(volume)?.kind === "move") throw new Error("the volume is being moved");
      const isIncomplete = volume.metadata.annotations?.[copyFromAnnotation] !== undefined;
      const retentionMs = deletionRetentionMsOf(namespaces.get(retentionNamespace));
      const namespace = namespaces.get(volume.spec.claimRef?.namespace ?? "");
      const record =
        !isIncomplete &&
        newDeletedClaim({ volume, namespace, inventories: inventories.list(), nowMs: world.clock.now(), retentionMs });
      if (record) await createIfAbsent(client, deletedClaims, record);
      else await removeVolumeFromNode({ world, client }, locationOfVolume(volume));
    }

    /** A standby's copy goes with its volume. So one whose files are lost may fail over until they would have expired. */
    function awaitsFailover(volume: PersistentVolume): boolean {
      const nodeName = localVolumeNodeOf(volume);
      const holder = isReplicatedVolume(volume) ? volumeHolderOf(volume) : undefined;
      const mayFailOver = holder
        ? holder.kind === "failover"
        : needsStandbyCopy(volume, nodes.get(nodeName), inventories.get(nodeName));
      const retentionMs = mayFailOver ? deletionRetentionMsOf(namespaces.get(retentionNamespace)) : 0;
      const releasedForMs = world.clock.now() - (parseTime(volume.status?.lastPhaseTransitionTime) ?? 0);
      return Math.abs(releasedForMs) < Math.max(retentionMs, holder ? holderMsMax : 0);
    }

    async function remove(volume: PersistentVolume, name: string): Promise<void> {
      const { deletionTimestamp, finalizers } = volume.metadata;
      if (volumes.byIndex(bySource, name).length > 0) return;
      // Another finalizer holds the volume, whose files were dealt with.
      if (deletionTimestamp && !finalizers?.includes(reclaimFinalizer) && removed.has(name)) return;
      removed.add(name);
      try {
        await disposeOfFiles(volume);
      } catch (error) {
        recorder.event(volume, { type: "Warning", reason: "VolumeFailedDelete", message: errorMessage(error) });
        throw error;
      }
      if (deletionTimestamp) await removeFinalizer(client, volumeResource, volume, reclaimFinalizer);
      else await deleteObject(client, volumeResource, volume);
    }

    return {
      watches: [
        watch(volumes, sourceVolumesOf),
        watch(inventories, () => []),
        watch(namespaces, () => []),
        watch(nodes, () => []),
      ],
      memories: [{ forget: (name) => void removed.delete(name) }],
      async reconcile(volume, name) {
        if (!isLocalVolume(volume)) return undefined;
        const { metadata, spec, status } = volume;
        const source = metadata.annotations?.[copyFromAnnotation];
        // An incomplete copy is useless, so delete it regardless of the reclaim policy.
        const isToDelete = spec.persistentVolumeReclaimPolicy === "Delete" || source !== undefined;
        if (status?.phase === "Released" && isToDelete) {
          if (awaitsFailover(volume)) return { requeueAfterMs: failoverPollMs };
          await remove(volume, name);
          return undefined;
        }
        // An undeleted volume has its former name.
        removed.delete(name);
        const needsFinalizer = isToDelete && !(metadata.deletionTimestamp && status?.phase === "Available");
        if (!needsFinalizer) await removeFinalizer(client, volumeResource, volume, reclaimFinalizer);
        else if (!metadata.deletionTimestamp) await addFinalizer(client, volumeResource, volume, reclaimFinalizer);
        if (source === undefined) return undefined;
        try {
          return (await fill(volume, source)) ? undefined : { requeueAfterMs: 0 };
        } catch (error) {
          recorder.event(spec.claimRef!, {
            type: "Warning",
            reason: "ProvisioningFailed",
            message: errorMessage(error),
          });
          throw error;
        }
      },
    };
  },
});

/** Returns the source volume of a pending copy. */
function sourceVolumesOf({ metadata }: PersistentVolume): readonly string[] {
  const [kind, handle = ""] = metadata.annotations?.[copyFromAnnotation]?.split("/") ?? [];
  return kind === "localVolumes" ? [handle] : [];
}

/** The name is derived from the PVC, which prevents duplicate volumes. */
const volumeNameOf = ({ metadata }: PersistentVolumeClaim): string => `pvc-${metadata.uid}`;

function needsVolume({ metadata, spec }: PersistentVolumeClaim): boolean {
  return !spec?.volumeName && metadata.annotations?.[provisionerAnnotations[0]] === localVolumeDriver;
}
