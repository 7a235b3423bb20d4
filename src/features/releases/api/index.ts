export {
  type ApplicationRef,
  type ApplicationState,
  applyObject,
  declaredObjectsOf,
  deleteObject,
  findDrift,
  listApplicationObjects,
  mergePatch,
  readApplicationState,
  removedManifestsOf,
  resourceOf,
} from "./application.ts";
export { type ReleaseContext, ReleaseError } from "./context.ts";
export {
  type Declaration,
  findRisks,
  type ManagedApplication,
  planRelease,
  rememberRemovedRoutes,
  requireAccepted,
  type Rollout,
} from "./deployment.ts";
export { hiddenValue } from "./diff.ts";
export { deleteHistory, listReleases, readReleaseHistory } from "./history.ts";
export { acquireDeploymentLock, listLockedApplications, withDeploymentLock } from "./lock.ts";
export {
  findObject,
  isClaim,
  isConfig,
  isImmutableConfig,
  isWorkload,
  kindNameKey,
  variableVolumePrefix,
} from "./manifests.ts";
export { findUnusedConfigs } from "./references.ts";
export { isCompletedRelease, type Release, type ReleaseChange, type ReleaseSource, shortCommit } from "./release.ts";
export { type AcceptedRisks, describeRisk, type Risk } from "./risks.ts";
export { findHostRisks } from "./host-risks.ts";
export { hostRisksOf, isProtectedRoute, removesRoute } from "./route-risks.ts";
export { type Blanks, hiddenWordPrefix } from "./variable-risks.ts";
export { volumeRisksOf } from "./volume-risks.ts";
export { builtImageNameOf, ImagePins, pinImage, pinsNameOf, updatePulledPins } from "./image-pins.ts";
export { deletePullPods } from "./pull-pod.ts";
export { planRollback, rollBackFailedRelease, type RollbackOptions, type RollbackPlan } from "./rollback.ts";
export { planScale } from "./scale.ts";
export { type ApplicationSettings, contentHashOf, settingsNameOf } from "./settings.ts";
export { assignedNodeOf, persistentMountsOf } from "./persistent-mounts.ts";
