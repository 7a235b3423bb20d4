/**
 * Binds VolumeSnapshots to VolumeSnapshotContents, for all drivers. Each driver's snapshotter acts on the contents and
 * takes the actual snapshots. The snapshotter for local volumes is in `local-volumes`.
 */
import {
  formatTime,
  isBoundTo,
  keyOf,
  snapshotGroup,
  snapshotResources,
  type VolumeSnapshot,
  type VolumeSnapshotContent,
} from "#api/index.ts";
import { type Informer, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import {
  type ControllerContext,
  defineController,
  eventPermission,
  type KindControllerImplementation,
  type PolicyRule,
  watch,
} from "../controller.ts";
import {
  addFinalizer,
  createIfAbsent,
  deleteObject,
  undefinedIfNotFound,
  removeFinalizer,
  ignoreConflictOrNotFound,
  writeStatus,
} from "../shared/writes.ts";
import { ifSnapshotsEnabled } from "./definitions.ts";
import {
  beingDeletedAnnotation,
  snapshotClassOf,
  snapshotContentNameOf,
  snapshotFinalizers,
  isContentBoundTo,
  newSnapshotContent,
  restoredSnapshotOf,
  VolumeSnapshotError,
  snapshotStatusOf,
} from "./plan.ts";

const { snapshots: snapshotResource, contents: contentResource, classes: classResource } = snapshotResources;
const { persistentVolumeClaims: claimResource, persistentVolumes: volumeResource } = resourceReferences;

const identity = "snapshot-controller";
const bySourceClaim = "sourceClaim";
const byRestoredSnapshot = "restoredSnapshot";
/** Snapshot classes are polled rather than watched. */
const problemRetryMs = 10_000;

const permissions: readonly PolicyRule[] = [
  {
    apiGroups: [snapshotGroup],
    resources: ["volumesnapshots", "volumesnapshots/status"],
    verbs: ["get", "patch", "update"],
  },
  {
    apiGroups: [snapshotGroup],
    resources: ["volumesnapshotcontents"],
    verbs: ["create", "delete", "get", "patch", "update"],
  },
  { apiGroups: [snapshotGroup], resources: ["volumesnapshotclasses"], verbs: ["list"] },
  { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["patch"] },
  { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["get"] },
  eventPermission,
];

export const snapshotController = ifSnapshotsEnabled(
  defineController({ name: identity, for: snapshotResource, concurrency: 2, permissions, setUp: setUpSnapshots }),
);

/** Protects a VolumeSnapshotContent while its snapshot exists, then tells the snapshotter that it can be deleted. */
export const snapshotContentController = ifSnapshotsEnabled(
  defineController({
    name: "snapshot-content-controller",
    identity,
    permissions,
    for: contentResource,
    concurrency: 2,
    setUp: ({ client, informers }) => ({
      watches: [watch(informers.informer(snapshotResource), (snapshot) => [snapshotContentNameOf(snapshot)])],
      async reconcile(content) {
        const { metadata, spec } = content;
        if (!metadata.deletionTimestamp) {
          await addFinalizer(client, contentResource, content, snapshotFinalizers.content);
          return;
        }
        const { namespace, name = "" } = spec.volumeSnapshotRef;
        const snapshot = await undefinedIfNotFound(client.get(snapshotResource, { namespace, name }));
        if (!snapshot || snapshot.metadata.uid !== spec.volumeSnapshotRef.uid) await release(client, content);
      },
    }),
  }),
);

/** Removes a PVC's source protection finalizer once all its snapshots have been taken. */
export const snapshotSourceController = ifSnapshotsEnabled(
  defineController({
    name: "snapshot-source-controller",
    identity,
    permissions,
    for: claimResource,
    filter: ({ metadata }) => metadata.finalizers?.includes(snapshotFinalizers.claim) ?? false,
    concurrency: 2,
    setUp({ client, informers }) {
      const snapshots = informers.informer(snapshotResource);
      snapshots.addIndex(bySourceClaim, sourceKeysOf);
      const isTaken = ({ metadata, status }: VolumeSnapshot) =>
        status?.readyToUse === true || metadata.deletionTimestamp !== undefined;
      return {
        watches: [watch(snapshots, sourceKeysOf)],
        async reconcile(claim, key) {
          const isHeld = claim.metadata.finalizers?.includes(snapshotFinalizers.claim);
          if (isHeld && snapshots.byIndex(bySourceClaim, key).every(isTaken)) {
            await removeFinalizer(client, claimResource, claim, snapshotFinalizers.claim);
          }
        },
      };
    },
  }),
);

const sourceKeysOf = ({ metadata, spec: { source } }: VolumeSnapshot): readonly string[] =>
  source.persistentVolumeClaimName ? [`${metadata.namespace}/${source.persistentVolumeClaimName}`] : [];

function restoredKeysOf(claim: PersistentVolumeClaim): readonly string[] {
  const name = restoredSnapshotOf(claim);
  return name ? [`${claim.metadata.namespace}/${name}`] : [];
}

async function release(client: ControllerContext["client"], { metadata }: VolumeSnapshotContent): Promise<void> {
  if (metadata.annotations?.[beingDeletedAnnotation]) return;
  const patch = { metadata: { uid: metadata.uid, annotations: { [beingDeletedAnnotation]: "yes" } } };
  await undefinedIfNotFound(client.patch(contentResource, { name: metadata.name }, patch, { type: "merge" }));
}

function setUpSnapshots(
  { client, informers, recorder, world }: ControllerContext,
  snapshots: Informer<VolumeSnapshot>,
): KindControllerImplementation<VolumeSnapshot> {
  const contents = informers.informer(contentResource);
  const claims = informers.informer(claimResource);
  snapshots.addIndex(bySourceClaim, sourceKeysOf);
  claims.addIndex(byRestoredSnapshot, restoredKeysOf);

  /** Returns after each write, which triggers the next reconcile. */
  async function take(snapshot: VolumeSnapshot): Promise<void> {
    const name = JSON.stringify(snapshot.spec.source.persistentVolumeClaimName);
    const claim = claims.get(sourceKeysOf(snapshot)[0] ?? "");
    if (!claim) throw new VolumeSnapshotError(`the PersistentVolumeClaim ${name} does not exist`);
    if (claim.metadata.deletionTimestamp && !claim.metadata.finalizers?.includes(snapshotFinalizers.claim)) {
      throw new VolumeSnapshotError(`the PersistentVolumeClaim ${name} is being deleted`);
    }
    const volumeName = claim.status?.phase === "Bound" ? claim.spec.volumeName! : undefined;
    const volume = volumeName && (await undefinedIfNotFound(client.get(volumeResource, { name: volumeName })));
    if (!volume || !isBoundTo(volume, claim))
      throw new VolumeSnapshotError(`the PersistentVolumeClaim ${name} is not bound yet`);
    if (!volume.spec?.csi) throw new VolumeSnapshotError("snapshots are supported only for local and CSI volumes");
    const snapshotClass = snapshotClassOf(snapshot, volume.spec.csi.driver, (await client.list(classResource)).items);
    if (!snapshot.spec.volumeSnapshotClassName) {
      const spec = { ...snapshot.spec, volumeSnapshotClassName: snapshotClass.metadata.name };
      await ignoreConflictOrNotFound(client.update(snapshotResource, { ...snapshot, spec }));
      return;
    }
    const content = newSnapshotContent(snapshot, volume, snapshotClass);
    if (await addFinalizer(client, claimResource, claim, snapshotFinalizers.claim))
      await createIfAbsent(client, contentResource, content);
  }

  async function bind(snapshot: VolumeSnapshot): Promise<void> {
    const name = snapshotContentNameOf(snapshot);
    const content = contents.get(name);
    const isNew = snapshot.spec.source.persistentVolumeClaimName && !snapshot.status?.boundVolumeSnapshotContentName;
    if (!content && isNew) return take(snapshot);
    // Use the same message for both cases so that it reveals nothing about other tenants' snapshots.
    if (!content || !isContentBoundTo(content, snapshot)) {
      throw new VolumeSnapshotError(`there is no VolumeSnapshotContent ${JSON.stringify(name)} for this snapshot`);
    }
    if (!content.spec.volumeSnapshotRef.uid) {
      const volumeSnapshotRef = { ...content.spec.volumeSnapshotRef, uid: snapshot.metadata.uid };
      await ignoreConflictOrNotFound(
        client.update(contentResource, { ...content, spec: { ...content.spec, volumeSnapshotRef } }),
      );
      return;
    }
    const written = await writeStatus(client, snapshotResource, snapshot, snapshotStatusOf(content));
    if (!written?.status?.readyToUse || snapshot.status?.readyToUse) return;
    recorder.event(snapshot, {
      type: "Normal",
      reason: "SnapshotReady",
      message: `Snapshot ${keyOf(snapshot)} is ready to use.`,
    });
  }

  async function remove(snapshot: VolumeSnapshot): Promise<void> {
    if (snapshot.status?.readyToUse && claims.byIndex(byRestoredSnapshot, keyOf(snapshot)).length > 0) {
      const message = "Snapshot is being used to restore a PVC";
      return recorder.event(snapshot, { type: "Warning", reason: "SnapshotDeletePending", message });
    }
    // The informer may not have seen a newly created content yet.
    const content = await undefinedIfNotFound(client.get(contentResource, { name: snapshotContentNameOf(snapshot) }));
    if (content && content.spec.volumeSnapshotRef.uid === snapshot.metadata.uid) {
      await release(client, content);
      // Keep the snapshot until its data has been deleted.
      if (content.spec.deletionPolicy === "Delete") {
        await deleteObject(client, contentResource, content);
        return;
      }
    }
    const finalizer = [snapshotFinalizers.source, snapshotFinalizers.snapshot].find((each) =>
      snapshot.metadata.finalizers?.includes(each),
    );
    if (finalizer) await removeFinalizer(client, snapshotResource, snapshot, finalizer);
  }

  async function report(snapshot: VolumeSnapshot, message: string): Promise<void> {
    if (snapshot.status?.error?.message === message) return;
    const error = { message, time: formatTime(world.clock.now()) };
    await writeStatus(client, snapshotResource, snapshot, { ...snapshot.status, readyToUse: false, error });
    recorder.event(snapshot, { type: "Warning", reason: "SnapshotContentCreationFailed", message });
  }

  return {
    watches: [
      watch(contents, ({ spec: { volumeSnapshotRef: to } }) => [`${to.namespace}/${to.name}`]),
      watch(claims, (claim) => [
        ...restoredKeysOf(claim),
        ...snapshots.byIndex(bySourceClaim, keyOf(claim)).map(keyOf),
      ]),
    ],
    async reconcile(found) {
      if (found.metadata.deletionTimestamp) {
        await remove(found);
        return undefined;
      }
      const snapshot = await addFinalizer(client, snapshotResource, found, snapshotFinalizers.snapshot);
      try {
        if (snapshot) await bind(snapshot);
        return undefined;
      } catch (error) {
        if (!(error instanceof VolumeSnapshotError)) throw error;
        await report(snapshot!, error.message);
        return { requeueAfterMs: problemRetryMs };
      }
    },
  };
}
