export { type Application, escapeEnvReferences, managedByDeployLabel, applicationManifestsOf } from "./manifests.ts";
export { evictOneAtATimeAnnotation, withResilientReplicas } from "./replicas.ts";
export { changeCauseAnnotation, imageIdsAnnotation, releaseOfLabel, retainedImagesAnnotation } from "./releases.ts";
