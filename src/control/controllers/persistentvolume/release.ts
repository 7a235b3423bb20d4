/** Decides the phase of a PersistentVolume from the PVC that its `claimRef` names. Pure. */
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { boundByControllerAnnotation } from "./match.ts";

export type VolumePlan =
  | { readonly type: "Available" | "Bound" | "Released" }
  | { readonly type: "Failed"; readonly reason: string; readonly message: string }
  | { readonly type: "unbind"; readonly volume: PersistentVolume };

const provisionedByAnnotation = "pv.kubernetes.io/provisioned-by";

/** kubun has none of upstream's in-tree provisioners. `kubernetes.io/no-provisioner` is not a provisioner at all. */
export const isExternalProvisioner = (name: string): boolean => !name.startsWith("kubernetes.io/");

export function planVolume(volume: PersistentVolume, claim: PersistentVolumeClaim | undefined): VolumePlan {
  const { metadata, spec = {} } = volume;
  const { claimRef, persistentVolumeReclaimPolicy: policy } = spec;
  // A claimRef without a UID reserves the volume for a PVC that may not exist yet.
  if (!claimRef?.uid) return { type: "Available" };
  const provisioner = metadata.annotations?.[provisionedByAnnotation];
  if (claim?.metadata.uid === claimRef.uid) {
    if ((claim.spec?.volumeName || metadata.name) === metadata.name) return { type: "Bound" };
    // The PVC was bound to another volume. Only a volume that was provisioned for it is known to hold no data.
    if (provisioner === undefined || policy !== "Delete") return { type: "unbind", volume: unbound(volume) };
  }
  if (policy === "Recycle")
    return { type: "Failed", reason: "VolumeFailedRecycle", message: "the Recycle policy is not supported" };
  if (policy === "Delete" && !spec.csi && !(provisioner && isExternalProvisioner(provisioner))) {
    const message = "no provisioner can delete this volume; delete it and its data yourself";
    return { type: "Failed", reason: "VolumeFailedDelete", message };
  }
  return { type: "Released" };
}

/** A user's reservation remains. */
function unbound(volume: PersistentVolume): PersistentVolume {
  const { [boundByControllerAnnotation]: byController, ...annotations } = volume.metadata.annotations ?? {};
  const claimRef = byController === undefined ? { ...volume.spec.claimRef, uid: undefined } : undefined;
  return { ...volume, metadata: { ...volume.metadata, annotations }, spec: { ...volume.spec, claimRef } };
}
