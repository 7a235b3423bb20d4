export { ClusterImages } from "./cluster-images.ts";
export { imageCommands, type ImageCommands } from "./commands.ts";
export { imageProblemsOf } from "./problems.ts";
export { upsertClusterImage } from "./upsert-cluster-image.ts";
