export { type Application, managedBy, manifestsOf } from "./manifests.ts";
