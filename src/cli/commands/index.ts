/** The parts of built-in commands that the commands of features reuse. */
export { copyFiles } from "../copy/copy-files.ts";
export { awaitReencryption } from "./cluster/encryption/rotate.ts";
export { restoredAccessWarning } from "./cluster/exposure-warnings.ts";
export { askAboutNodes, describeNodes, formatNodes, nodeChoiceFlags } from "./cluster/other-nodes.ts";
export { localVolumeOf } from "./cluster/volume/local-volume.ts";
export { logQueryOf } from "./inspection/logs.ts";
export { agentOf, resultOf, suggestDeploy, withFile } from "./node/image/local-images.ts";
export { progressOf, revisionAnnotation } from "./objects/rollout/deployments.ts";
