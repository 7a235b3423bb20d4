/** PersistentVolume conventions shared by controllers, kubelets and the API server. */
import { digestOf } from "#lib/base/index.ts";
import { parseQuantity, quantityValue } from "../../meta/quantity.ts";
import type { CSIPersistentVolumeSource, PersistentVolume, PersistentVolumeClaim } from "../../types/core.v1.ts";
import type { CSIDriver, VolumeAttachment } from "../../types/storage.v1.ts";
import { localVolumeDriver } from "./local-volumes.ts";

/** Users can set a claim's `spec.volumeName` to any volume, so only `claimRef` proves the binding. */
export function isBoundTo(volume: PersistentVolume, claim: PersistentVolumeClaim): boolean {
  return claim.spec?.volumeName === volume.metadata.name && volume.spec?.claimRef?.uid === claim.metadata.uid;
}

/** Returns the `storage` of a capacity or request, or 0 without one. The result is a safe integer, as statuses require. */
export const storageBytes = (amounts: Readonly<Record<string, string>> | undefined): number =>
  Math.min(Number(quantityValue(parseQuantity(amounts?.["storage"] ?? "0"))), Number.MAX_SAFE_INTEGER);

type CsiVolume = Pick<CSIPersistentVolumeSource, "driver" | "volumeHandle">;

/** Returns the name that `volumesInUse` and `volumesAttached` of a Node use. */
export const uniqueVolumeName = ({ driver, volumeHandle }: CsiVolume): string =>
  `kubernetes.io/csi/${driver}^${volumeHandle}`;

/** `object` is undefined for a driver without a CSIDriver object. Such a driver's volumes need attachment. */
export const needsAttachment = (driver: string, object: CSIDriver | undefined): boolean =>
  driver !== localVolumeDriver && object?.spec.attachRequired !== false;

/** Returns the name of the VolumeAttachment. Sidecars and backup tools compute it, too. */
export const volumeAttachmentName = async ({ driver, volumeHandle }: CsiVolume, nodeName: string): Promise<string> =>
  `csi-${await csiDigest(volumeHandle + driver + nodeName)}`;

/** Returns SHA-256 as hexadecimal digits, as in the names and paths of CSI volumes. */
export const csiDigest = async (text: string): Promise<string> => (await digestOf("SHA-256", text)).toHex();

/** Returns the `mountOptions` that restrict access, and therefore must never be ignored. */
export const mountRestrictionsOf = (options: readonly string[] = []): readonly string[] =>
  options.flatMap((each) => each.split(",")).filter((each) => /^(ro|noexec|nosuid|nodev|nosymfollow)$/.test(each));

/** Marks a VolumeAttachment that the controller is about to delete. A kubelet does not mount such a volume. */
export const detachingAnnotation = "kubun.dev/detaching";

export const isDetaching = ({ metadata }: VolumeAttachment): boolean =>
  metadata.deletionTimestamp !== undefined || metadata.annotations?.[detachingAnnotation] !== undefined;
