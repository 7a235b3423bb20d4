/** Matches PVCs to PersistentVolumes. Pure. */
import {
  compareQuantities,
  selectorFromLabelSelector,
  selectorMatches,
  tryParseQuantity,
  zeroQuantity,
} from "#api/index.ts";
import type { ObjectReference, PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";

/** The scheduler sets this annotation to the node of the first pod that uses the claim. */
export const selectedNodeAnnotation = "volume.kubernetes.io/selected-node";
export const boundByControllerAnnotation = "pv.kubernetes.io/bound-by-controller";
export const bindCompletedAnnotation = "pv.kubernetes.io/bind-completed";
export const provisionerAnnotations = [
  "volume.kubernetes.io/storage-provisioner",
  "volume.beta.kubernetes.io/storage-provisioner",
] as const;
/**
 * Set on a local volume until it has been populated, with the source as `<kind>/<handle>`. Its PVC is not bound until
 * the annotation is removed.
 */
export const copyFromAnnotation = "local.kubun.dev/copy-from";
const betaClassAnnotation = "volume.beta.kubernetes.io/storage-class";

/** Returns an empty string if there is no storage class. */
export function volumeClassNameOf({ metadata, spec }: PersistentVolumeClaim | PersistentVolume): string {
  return metadata.annotations?.[betaClassAnnotation] ?? spec?.storageClassName ?? "";
}

export function claimRefTo({ metadata }: PersistentVolumeClaim): ObjectReference {
  const { name, namespace, uid, resourceVersion } = metadata;
  return { apiVersion: "v1", kind: "PersistentVolumeClaim", name, namespace, uid, resourceVersion };
}

/** Reports whether the volume is bound to the PVC or reserved for it by name. */
export function isVolumeBoundToClaim(volume: PersistentVolume, { metadata }: PersistentVolumeClaim): boolean {
  const reference = volume.spec?.claimRef;
  if (reference?.namespace !== metadata.namespace || reference?.name !== metadata.name) return false;
  return !reference?.uid || reference.uid === metadata.uid;
}

/** Prefers a volume that is reserved for the claim, then one with the fewest access modes, and then the smallest. */
export function findMatchingVolume(
  claim: PersistentVolumeClaim,
  volumes: Iterable<PersistentVolume>,
): PersistentVolume | undefined {
  let best: PersistentVolume | undefined;
  for (const volume of volumes) {
    if (volume.metadata.deletionTimestamp) continue;
    // A reservation overrides the class and the selector, and nothing else.
    if (isVolumeBoundToClaim(volume, claim) && incompatibilityOf(volume, claim) === undefined) return volume;
    if (volume.spec?.claimRef || !volumeMatchesClaim(volume, claim)) continue;
    if (!best || (modeCount(volume) - modeCount(best) || compareSizes(volume, best)) < 0) best = volume;
  }
  return best;
}

export function volumeMatchesClaim(volume: PersistentVolume, claim: PersistentVolumeClaim): boolean {
  const selector = claim.spec?.selector;
  if (selector && !selectorMatches(selectorFromLabelSelector(selector), volume.metadata.labels)) return false;
  return volumeMismatchReason(volume, claim) === undefined;
}

/** Returns the reason that the PVC cannot bind to the volume even by name, if any. */
export function volumeMismatchReason(volume: PersistentVolume, claim: PersistentVolumeClaim): string | undefined {
  const isSameClass = volumeClassNameOf(volume) === volumeClassNameOf(claim);
  return incompatibilityOf(volume, claim) ?? (isSameClass ? undefined : "storageClassName does not match");
}

function incompatibilityOf(volume: PersistentVolume, claim: PersistentVolumeClaim): string | undefined {
  const { accessModes = [], resources, volumeMode = "Filesystem", volumeAttributesClassName = "" } = claim.spec ?? {};
  const wanted = tryParseQuantity(resources?.requests?.["storage"] ?? "0") ?? zeroQuantity;
  if (volume.metadata.deletionTimestamp) return "the volume is marked for deletion";
  if (compareQuantities(sizeOf(volume), wanted) < 0) return "requested PV is too small";
  if ((volume.spec?.volumeAttributesClassName ?? "") !== volumeAttributesClassName) {
    return "volumeAttributesClassName does not match";
  }
  if ((volume.spec?.volumeMode ?? "Filesystem") !== volumeMode) return "incompatible volumeMode";
  return accessModes.every((mode) => volume.spec?.accessModes?.includes(mode)) ? undefined : "incompatible accessMode";
}

const modeCount = ({ spec }: PersistentVolume): number => new Set(spec?.accessModes).size;

const sizeOf = ({ spec }: PersistentVolume) => tryParseQuantity(spec?.capacity?.["storage"] ?? "0") ?? zeroQuantity;

function compareSizes(a: PersistentVolume, b: PersistentVolume): number {
  return compareQuantities(sizeOf(a), sizeOf(b)) || (a.metadata.name < b.metadata.name ? -1 : 1);
}

/** Set by a driver's resizer on an expanded volume until its file system has been resized too. */
const preResizeAnnotation = "volume.alpha.kubernetes.io/pre-resize-capacity";

/**
 * Returns the initial capacity for a PVC bound to this volume. If the volume's file system has not been resized yet,
 * this is the capacity from before the expansion. The PVC then reports less than it requests, which makes the resizer
 * finish the expansion.
 */
export function usableCapacityOf({ metadata, spec }: PersistentVolume): Record<string, string> | undefined {
  const storage = metadata.annotations?.[preResizeAnnotation];
  return storage !== undefined && tryParseQuantity(storage) !== undefined ? { storage } : spec?.capacity;
}
