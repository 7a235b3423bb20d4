export {
  type Application,
  escapeEnvReferences,
  hasLiteralPassword,
  hiddenArgumentPrefix,
  managedByDeployLabel,
  applicationManifestsOf,
} from "./manifests.ts";
export { evictOneAtATimeAnnotation, withResilientReplicas } from "./replicas.ts";
export {
  anonymousVolumeAnnotation,
  mixedReleaseAnnotation,
  restartedAtAnnotation,
  changeCauseAnnotation,
  imageIdsAnnotation,
  composeProjectLabel,
  composeVariablesLabel,
  releaseOfLabel,
  retainedImagesAnnotation,
} from "./releases.ts";
export {
  filesFromAnnotation,
  filesScopeOf,
  formatPredecessors,
  hasCreatedContainer,
  hasForgetfulRuntime,
  hasSamePredecessors,
  keptFilesAnnotation,
  predecessorsMax,
  predecessorsOf,
  startExitedAnnotation,
  waitingPredecessorsOf,
  workloadPredecessorsOf,
} from "./kept-files.ts";
export { ignoreLostPodsAnnotation } from "./lost-jobs.ts";
export {
  composeReplicasAnnotation,
  replicasBeforeStopAnnotation,
  skippedJobAnnotation,
  stoppedNodeLabel,
} from "./stopped.ts";
export { decodeSecretText, encodeSecretText } from "./secret-text.ts";
