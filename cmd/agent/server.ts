/**
 * The components of a server, in start order. A server is a node that runs the API server and, unless it uses an
 * external etcd, a replica of the store.
 */
import { addressWatch } from "#app/common/address-watch.host.ts";
import { cloneCheck } from "#app/common/clone-check.host.ts";
import { conversionCleanup } from "#app/common/conversion-cleanup.host.ts";
import { conntrack } from "#app/common/conntrack.host.ts";
import { dataDirectory } from "#app/common/data-directory.host.ts";
import { disabledFeatures } from "#app/common/disabled-features.ts";
import { healthReport } from "#app/common/health-report.host.ts";
import { kubeletProcess } from "#app/common/kubelet.host.ts";
import { kubeletClock } from "#app/common/kubelet-clock.ts";
import { nodeConnections } from "#app/common/node-connections.host.ts";
import { offlineMode } from "#app/common/offline-mode.host.ts";
import { reverseTunnels } from "#app/common/reverse-tunnels.host.ts";
import { serverConnections } from "#app/common/server-connections.host.ts";
import { serverPaths } from "#app/common/server-paths.host.ts";
import { servicesProcess } from "#app/common/services.host.ts";
import { shutdownUnit } from "#app/common/shutdown-unit.host.ts";
import { subprocesses } from "#app/common/subprocesses.host.ts";
import { upgradeAgent } from "#app/common/upgrade-agent.host.ts";
import type { ComponentList } from "#app/components/component.ts";
import { firstObjects, leadership } from "#app/leader/leadership.ts";
import { scrub } from "#app/scrub/scrub.host.ts";
import { adminSocket } from "#app/server/admin-socket.host.ts";
import { accessSettings } from "#app/server/api/access.host.ts";
import { apiAddress } from "#app/server/api/api-address.host.ts";
import { apiListeners } from "#app/server/api/api-listeners.host.ts";
import { apiServer, clientOfServer } from "#app/server/api/api-server.ts";
import { accessFiles } from "#app/server/api/access-files.host.ts";
import { loopLag } from "#app/server/api/loop-lag.host.ts";
import { apiSocket } from "#app/server/api/api-socket.host.ts";
import { auditLog } from "#app/server/api/audit.host.ts";
import { certificateRenewal } from "#app/server/certificates/certificate-renewal.host.ts";
import { certificates, initialServerAddresses } from "#app/server/certificates/certificates.host.ts";
import { credentialRotation } from "#app/server/certificates/credential-rotation.host.ts";
import { keyRepair } from "#app/server/certificates/key-repair.host.ts";
import type { ServerComposition } from "#app/server/composition.ts";
import { clusterFormatWatch } from "#app/server/membership/cluster-format.host.ts";
import { nodeRecords } from "#app/server/membership/node-records.host.ts";
import { registration } from "#app/server/membership/registration.ts";
import { serverPodNetwork } from "#app/server/membership/pod-cidr.ts";
import { earlyPodNetwork } from "#app/server/membership/pod-network.ts";
import { probeResponder } from "#app/server/membership/probe-responder.ts";
import { upgradeWatch } from "#app/server/membership/upgrade-watch.ts";
import { componentMetrics } from "#app/server/metrics/component-metrics.ts";
import { withoutQuorum, withQuorum } from "#app/server/offline-start.ts";
import { snapshotSchedule } from "#app/server/snapshots/snapshot-schedule.ts";
import { snapshotWatch } from "#app/server/snapshots/snapshot-watch.host.ts";
import { objectConversion, recordConversion } from "#app/server/store/conversion.host.ts";
import { disk } from "#app/server/store/disk.host.ts";
import { encryption } from "#app/server/store/encryption.host.ts";
import { etcdApi } from "#app/server/store/etcd-api.host.ts";
import { failedPeers } from "#app/server/store/failed-peers.host.ts";
import { history } from "#app/server/store/history.host.ts";
import { lostEntries } from "#app/server/store/lost-entries.ts";
import { lostWrites } from "#app/server/store/lost-writes.host.ts";
import { quorum } from "#app/server/store/quorum.ts";
import { storeRepair } from "#app/server/store/repair.host.ts";
import { storeScrub } from "#app/server/store/scrub.host.ts";
import { store, storeAttempt } from "#app/server/store/store.ts";
import { credentialRegistry } from "#app/server/users/credential-registry.host.ts";
import { revocations } from "#app/server/users/revocations.host.ts";
import { leaderlessAlerts } from "#features/alerts/app/server.host.ts";
import { receiverWatch } from "#features/alerts/app/receivers.ts";
import { routingOptions } from "#features/ingress/app/controller-options.ts";
import { ingressProcess } from "#features/ingress/app/process.host.ts";
import { imageRegistry } from "#features/registry/app/registry.host.ts";
import { apiServerAdditions } from "./api-server.ts";
import { controllerSet } from "./controllers.ts";
import { featureExtensions } from "./extensions.host.ts";
import { leaderComponents } from "./leader.ts";

export const serverComponents: ComponentList = [
  conntrack,
  cloneCheck,
  offlineMode,
  subprocesses,
  shutdownUnit,
  [earlyPodNetwork, certificates],
  initialServerAddresses,
  nodeConnections,
  storeAttempt,
  withoutQuorum,
  storeRepair,
  store,
  recordConversion,
  storeScrub,
  disk,
  failedPeers,
  quorum,
  lostWrites,
  history,
  snapshotWatch,
  encryption,
  objectConversion,
  keyRepair,
  auditLog,
  accessSettings,
  loopLag,
  componentMetrics,
  imageRegistry,
  featureExtensions,
  credentialRegistry,
  apiServer,
  accessFiles,
  clientOfServer,
  serverPodNetwork,
  certificateRenewal,
  revocations,
  credentialRotation,
  adminSocket,
  apiListeners,
  nodeRecords,
  clusterFormatWatch,
  registration,
  apiAddress,
  probeResponder,
  lostEntries,
  snapshotSchedule,
  receiverWatch,
  leaderlessAlerts,
  leadership,
  etcdApi,
  withQuorum,
  apiSocket,
  reverseTunnels,
  [kubeletProcess, servicesProcess],
  kubeletClock,
  ingressProcess,
  disabledFeatures,
  addressWatch,
  serverPaths,
  serverConnections,
  dataDirectory,
  scrub,
  healthReport,
  conversionCleanup,
  upgradeAgent,
  upgradeWatch,
  firstObjects,
];

export const agentServerComposition: ServerComposition = {
  components: serverComponents,
  leaderComponents,
  offlineComponents: [addressWatch, [kubeletProcess, servicesProcess], kubeletClock, ingressProcess],
  additions: apiServerAdditions,
  controllers: controllerSet,
  controllerOptions: routingOptions,
};
