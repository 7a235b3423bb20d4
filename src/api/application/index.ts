export { type Application, escapeEnvReferences, managedByDeployLabel, applicationManifestsOf } from "./manifests.ts";
export { evictOneAtATimeAnnotation, withResilientReplicas } from "./replicas.ts";
export { releaseOfLabel, retainedImagesAnnotation } from "./releases.ts";
