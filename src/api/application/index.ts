export { type Application, imageIdAnnotation, literalText, managedBy, manifestsOf } from "./manifests.ts";
export { evictOneAtATimeAnnotation, withResilientReplicas } from "./replicas.ts";
