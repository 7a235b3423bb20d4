/** Takes and deletes snapshots of local volumes. A snapshot is stored on the same node as its volume. */
import {
  formatTime,
  isLocalVolume,
  localVolumeDriver,
  snapshotGroup,
  snapshotResources,
  storageBytes,
  type VolumeSnapshotContent,
} from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController } from "../controller.ts";
import { removeFinalizer, writeStatus } from "../shared/writes.ts";
import { ifSnapshotsEnabled } from "../volumesnapshot/definitions.ts";
import { beingDeletedAnnotation, snapshotFinalizers } from "../volumesnapshot/plan.ts";
import {
  copyVolumeOnNode,
  localVolumePermissions,
  locationOfSnapshot,
  locationOfVolume,
  removeVolumeFromNode,
} from "./node-disks.ts";

const { contents: contentResource } = snapshotResources;

export const localSnapshotter = ifSnapshotsEnabled(
  defineController({
    name: "local-volume-snapshotter",
    for: contentResource,
    filter: ({ spec }) => spec.driver === localVolumeDriver,
    concurrency: 4,
    permissions: [
      { apiGroups: [snapshotGroup], resources: ["volumesnapshotcontents"], verbs: ["patch"] },
      { apiGroups: [snapshotGroup], resources: ["volumesnapshotcontents/status"], verbs: ["update"] },
      ...localVolumePermissions,
    ],
    setUp({ client, informers, world }) {
      const volumes = informers.informer(resourceReferences.persistentVolumes);
      const write = (content: VolumeSnapshotContent, status: VolumeSnapshotContent["status"]) =>
        writeStatus(client, contentResource, content, status);

      /** Records the handle before the copy starts, so that a deletion can find any partial data on disk. */
      async function take(content: VolumeSnapshotContent): Promise<boolean> {
        const { volumeHandle, snapshotHandle: existing } = content.spec.source;
        if (existing) {
          await write(content, { snapshotHandle: existing, readyToUse: true });
          return true;
        }
        const volume = [...volumes.list()].find(
          (each) => isLocalVolume(each) && each.spec.csi!.volumeHandle === volumeHandle,
        );
        if (!volume) throw new Error(`the local volume ${volumeHandle} does not exist`);
        const from = locationOfVolume(volume);
        const snapshotHandle = content.status?.snapshotHandle ?? `${from.nodeName}/snapshot-${content.metadata.uid}`;
        const status = { snapshotHandle, readyToUse: false, restoreSize: storageBytes(volume.spec.capacity) };
        if (content.status?.snapshotHandle === undefined) {
          await write(content, status);
          return true;
        }
        if (!(await copyVolumeOnNode({ world, client }, locationOfSnapshot(snapshotHandle), { from, sizeBytes: 0 })))
          return false;
        await write(content, { ...status, readyToUse: true, creationTime: Math.floor(world.clock.now()) * 1e6 });
        return true;
      }

      async function remove(content: VolumeSnapshotContent): Promise<void> {
        const { metadata, spec, status } = content;
        if (!metadata.annotations?.[beingDeletedAnnotation]) return;
        const handle = status?.snapshotHandle;
        if (handle && spec.deletionPolicy === "Delete")
          await removeVolumeFromNode({ world, client }, locationOfSnapshot(handle));
        await removeFinalizer(client, contentResource, content, snapshotFinalizers.content);
      }

      return {
        async reconcile(content) {
          if (content.metadata.deletionTimestamp) {
            await remove(content);
            return undefined;
          }
          if (content.status?.readyToUse) return undefined;
          try {
            return (await take(content)) ? undefined : { requeueAfterMs: 0 };
          } catch (cause) {
            // Keep the first error, because every status write would trigger another attempt.
            const error = content.status?.error ?? {
              message: errorMessage(cause),
              time: formatTime(world.clock.now()),
            };
            await write(content, { ...content.status, readyToUse: false, error });
            throw cause;
          }
        },
      };
    },
  }),
);
