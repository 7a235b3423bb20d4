export { type Application, escapeEnvReferences, managedByDeployLabel, applicationManifestsOf } from "./manifests.ts";
export { evictOneAtATimeAnnotation, withResilientReplicas } from "./replicas.ts";
export {
  changeCauseAnnotation,
  imageIdsAnnotation,
  composeProjectLabel,
  releaseOfLabel,
  retainedImagesAnnotation,
} from "./releases.ts";
export { ignoreLostPodsAnnotation } from "./lost-jobs.ts";
export { composeReplicasAnnotation, replicasBeforeStopAnnotation, stoppedNodeLabel } from "./stopped.ts";
