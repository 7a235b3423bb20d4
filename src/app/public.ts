/**
 * What the simulation needs to run a node's component lists: the runner, the slots, and everything that has a stand-in.
 */
export { offlineMode } from "./common/offline-mode.ts";
export { kubeletProcess } from "./common/kubelet.ts";
export { nodeConnections } from "./common/node-connections.ts";
export { adminSocketServer, endNode, nodeIdentity, onStartedOffline } from "./common/node.ts";
export { preparePodNetwork } from "./common/pod-network.ts";
export { servicesProcess } from "./common/services.ts";
export { subprocesses } from "./common/subprocesses.ts";
export { type Component, type ComponentList, defineComponent, finished, started } from "./components/component.ts";
export { catchingEscapedErrors } from "./components/escaped-errors.ts";
export { isHostFunction } from "./components/on-host.ts";
export { ComponentRunner } from "./components/runner.ts";
export { type StandIn, standIn, withStandIns } from "./components/stand-in.ts";
export type { Addresses } from "./config/network/addresses.ts";
export type { NodeConfig } from "./config/node-config.ts";
export type { NodeFile } from "./config/data-directory/node-file.ts";
export { NodeIdentity } from "./config/data-directory/node-identity.ts";
export { dataPaths } from "./config/data-directory/paths.ts";
export { leadership } from "./leader/leadership.ts";
export { controllerHostOptions } from "./leader/controllers.ts";
export { type ServerComposition, serverComposition } from "./server/composition.ts";
export { apiListeners } from "./server/api/api-listeners.ts";
export { apiServerHostOptions } from "./server/api/api-server.ts";
export { certificates, firstAddresses } from "./server/certificates/certificates.ts";
export { encryption } from "./server/store/encryption.ts";
export { type LocalCaller, localClient } from "./server/api/identities.ts";
export { publicNodeKey } from "./server/membership/node-records.ts";
export { quorum, releaseClusterPorts } from "./server/store/quorum.ts";
export { openReplicaIo } from "./server/store/replica-io.ts";
export { snapshotWatch } from "./server/snapshots/snapshot-watch.ts";
export { store } from "./server/store/store.ts";
export { clientOfWorker } from "./worker/access.ts";
