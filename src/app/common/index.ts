/** The components and slots that every node has. */
export { kubeletProcess, remoteImageCommands } from "./kubelet.host.ts";
export { nodeAccess, nodeIdentity, podNetwork } from "./node.ts";
export { startSubprocess, subprocesses, subprocessHealth } from "./subprocesses.host.ts";
