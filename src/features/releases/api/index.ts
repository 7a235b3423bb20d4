export { type ReleaseContext, ReleaseError } from "./context.ts";
export { diffManifests, hiddenValue } from "./diff.ts";
export {
  deleteReleases,
  listReleases,
  readAllReleaseManifests,
  readReleaseHistory,
  readReleaseManifests,
  recordRelease,
} from "./history.ts";
export { acquireDeploymentLock, listLockedApplications, withDeploymentLock } from "./lock.ts";
export {
  decodeSecretText,
  isConfig,
  isImmutableConfig,
  kindNameKey,
  releaseManifestsOf,
  workloadImagesOf,
} from "./manifests.ts";
export { findUnusedConfigs } from "./references.ts";
export {
  defaultHistoryLimit,
  defaultRollbackTarget,
  isCompletedRelease,
  type Release,
  type ReleaseChange,
  type ReleaseSource,
  shortCommit,
} from "./release.ts";
export { type RollbackRisk, rollbackRisksOf, worstCaseBaselineOf } from "./rollback-risks.ts";
export { builtImageNameOf, deleteImagePins, ImagePins, pinImage, pinsNameOf, updatePulledPins } from "./image-pins.ts";
export { deletePullPods } from "./pull-pod.ts";
export { requireImages } from "./require-images.ts";
export { applyConfirmedRollback, type RollbackPlan } from "./rollback-plan.ts";
export { assignedNodeOf, persistentMountsOf } from "./persistent-mounts.ts";
