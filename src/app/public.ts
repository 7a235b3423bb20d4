/**
 * What the simulation needs to run a node's component lists: the runner, the slots, and everything that has a stand-in.
 */
export { offlineMode } from "./common/offline-mode.host.ts";
export { kubeletProcess } from "./common/kubelet.host.ts";
export { nodeConnections } from "./common/node-connections.host.ts";
export { adminSocketServer, endNode, nodeClient, nodeIdentity, onStartedOffline } from "./common/node.ts";
export { preparePodNetwork } from "./common/pod-network.host.ts";
export { servicesProcess } from "./common/services.host.ts";
export { subprocesses } from "./common/subprocesses.host.ts";
export {
  type Component,
  type ComponentList,
  defineComponent,
  completedOneShot,
  startedComponent,
} from "./components/component.ts";
export { withUncaughtErrorHandler } from "./components/escaped-errors.host.ts";
export { isHostFunction } from "./components/on-host.ts";
export { ComponentRunner } from "./components/runner.ts";
export { type ComponentStub, stubComponent, withComponentStubs } from "./components/stub.ts";
export type { NodeAddressPlan } from "./config/network/addresses.ts";
export type { NodeConfig } from "./config/node-config.ts";
export type { NodeFile } from "./config/data-directory/node-file.ts";
export { NodeIdentity } from "./config/data-directory/node-identity.ts";
export { dataPaths } from "./config/data-directory/paths.ts";
export { leadership } from "./leader/leadership.ts";
export { controllerHostOptions } from "./leader/controllers.host.ts";
export { hostExtensions, type ServerComposition, serverComposition } from "./server/composition.ts";
export { apiListeners } from "./server/api/api-listeners.host.ts";
export { apiServer } from "./server/api/api-server.ts";
export { apiServerHostOptions } from "./server/api/api-server.host.ts";
export { certificates, initialServerAddresses } from "./server/certificates/certificates.host.ts";
export { encryption } from "./server/store/encryption.host.ts";
export { type LocalCaller, localClient } from "./server/api/local-client.host.ts";
export { publicNodeKey } from "./server/membership/node-records.host.ts";
export { quorum } from "./server/store/quorum.ts";
export { releaseClusterPorts } from "./server/store/quorum.host.ts";
export { openReplicaIo } from "./server/store/replica-io.host.ts";
export { snapshotWatch } from "./server/snapshots/snapshot-watch.host.ts";
export { store } from "./server/store/store.ts";
export { clientOfWorker } from "./worker/access.host.ts";
