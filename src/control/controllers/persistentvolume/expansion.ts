/**
 * Handles PVCs that request more storage than their volume has. A CSI driver's resizer expands its own volumes, and
 * local volumes are expanded here. In both cases the kubelet completes the resize and writes the new capacity to the
 * PVC (KEP-1790).
 *
 * @see k8s.io/kubernetes/pkg/controller/volume/expand
 */
import { formatTime, isBoundTo, localVolumeDriver, setCondition, storageBytes } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { defineController, eventPermission } from "../controller.ts";
import { writeStatus } from "../shared/writes.ts";

const { persistentVolumeClaims: claimResource, persistentVolumes: volumeResource } = resourceReferences;

const wantsMore = ({ spec, status }: PersistentVolumeClaim): boolean =>
  status?.phase === "Bound" && storageBytes(spec?.resources?.requests) > storageBytes(status.capacity);

export const expandController = defineController({
  name: "expand-controller",
  for: claimResource,
  filter: wantsMore,
  concurrency: 2,
  permissions: [
    { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["get", "update"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims/status"], verbs: ["update"] },
    eventPermission,
  ],
  setUp: ({ client, recorder, world }) => ({
    async reconcile(claim) {
      const { allocatedResources, allocatedResourceStatuses, conditions } = claim.status!;
      const storage = claim.spec.resources!.requests!["storage"]!;
      const isInProgress = allocatedResourceStatuses?.["storage"] && allocatedResources?.["storage"] === storage;
      if (!wantsMore(claim) || isInProgress) return;
      const volume = await client.get(volumeResource, { name: claim.spec.volumeName! });
      if (!isBoundTo(volume, claim)) return;
      if (volume.spec?.csi?.driver !== localVolumeDriver) {
        const message = "waiting for an external controller to expand this PVC";
        return recorder.event(claim, { type: "Normal", reason: "ExternalExpanding", message });
      }
      await client.update(volumeResource, { ...volume, spec: { ...volume.spec, capacity: { storage } } });
      const message = "Waiting for user to (re-)start a pod to finish file system resize of volume on node.";
      const pending = { type: "FileSystemResizePending", status: "True", message } as const;
      await writeStatus(client, claimResource, claim, {
        ...claim.status,
        allocatedResources: { storage },
        allocatedResourceStatuses: { storage: "NodeResizePending" },
        conditions: setCondition(conditions, pending, formatTime(world.clock.now())),
      });
    },
  }),
});
