/** The parts of built-in commands that the commands of features reuse. */
export { copyFiles } from "../copy/copy-files.ts";
export { awaitReencryption } from "./cluster/encryption/rotate.ts";
export { restoredAccessWarning } from "./cluster/exposure-warnings.ts";
export { promptForMissingNodes, describeNodes, formatNodes, missingNodeFlags } from "./cluster/other-nodes.ts";
export { describeSetAside, localVolumeOf, parseClaimName } from "./cluster/volume/local-volume.ts";
export { logFlags, logQueryOf, printPodLogs } from "./inspection/logs.ts";
export {
  adminTargetOf,
  shortImageId,
  unwrapImageResult,
  suggestDeploy,
  withLocalFile,
} from "./node/image/local-images.ts";
export { connectToUserDocker } from "../system/docker.ts";
export { showCurrentUsage, topFlags } from "./inspection/top.ts";
export { executePlan } from "../program/plan.ts";
