export { ClusterImages } from "./cluster-images.ts";
export { imageCommands, type ImageCommands } from "./commands.ts";
export { objectNameOf } from "./plan.ts";
export { writeEntry } from "./write-entry.ts";
