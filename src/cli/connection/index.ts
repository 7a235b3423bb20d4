/** Connects a command to a cluster, and reads, changes and awaits its objects. */
export { parseManifest } from "../arguments/manifests.ts";
export { checkNodeIsReady, checkNodeName } from "../arguments/node-name.ts";
export { listPodsBySelector, selectorOf } from "../arguments/pod-target.ts";
export { parseResourceTargets } from "../arguments/targets.ts";
export { awaitObject } from "../changes/await-object.ts";
export { awaitResult } from "../changes/await-result.ts";
export { awaitStoppedPods } from "../changes/await-stopped-pods.ts";
export { findKubeconfig } from "../system/kubeconfig.ts";
export { withOptionalTimeout } from "./follow.ts";
export {
  findDataDirectory,
  kubeconfigFromEnv,
  type LocalNodeOptions,
  locateNode,
  findLocalNodeName,
  kubeconfigDataDirectory,
} from "./local-node.ts";
export { readLog } from "./read-log.ts";
export { podStreamPath, runRemoteCommand } from "./remote-command.ts";
export { type ConnectionOptions, openSession, type Session } from "./session.ts";
