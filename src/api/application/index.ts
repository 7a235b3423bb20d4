export { type Application, imageIdAnnotation, literalText, managedBy, manifestsOf } from "./manifests.ts";
