/**
 * The components of a server, in start order. A server is a node that runs the API server and, unless it uses an
 * external etcd, a replica of the store.
 */
import { addressWatch } from "#app/common/address-watch.ts";
import { cloneCheck } from "#app/common/clone-check.ts";
import { conntrack } from "#app/common/conntrack.ts";
import { dataDirectory } from "#app/common/data-directory.ts";
import { disabledFeatures } from "#app/common/disabled-features.ts";
import { healthReport } from "#app/common/health-report.ts";
import { kubeletClock, kubeletProcess } from "#app/common/kubelet.ts";
import { nodeConnections } from "#app/common/node-connections.ts";
import { offlineMode } from "#app/common/offline-mode.ts";
import { reverseTunnels } from "#app/common/reverse-tunnels.ts";
import { serverConnections } from "#app/common/server-connections.ts";
import { serverPaths } from "#app/common/server-paths.ts";
import { servicesProcess } from "#app/common/services.ts";
import { shutdownUnit } from "#app/common/shutdown-unit.ts";
import { subprocesses } from "#app/common/subprocesses.ts";
import { upgradeAgent } from "#app/common/upgrade-agent.ts";
import type { ComponentList } from "#app/components/component.ts";
import { firstObjects, leadership } from "#app/leader/leadership.ts";
import { adminSocket } from "#app/server/admin-socket.ts";
import { accessSettings } from "#app/server/api/access.ts";
import { apiAddress } from "#app/server/api/api-address.ts";
import { apiListeners } from "#app/server/api/api-listeners.ts";
import { accessFiles, apiServer, clientOfServer, loopLag } from "#app/server/api/api-server.ts";
import { apiSocket } from "#app/server/api/api-socket.ts";
import { auditLog } from "#app/server/api/audit.ts";
import { certificateRenewal } from "#app/server/certificates/certificate-renewal.ts";
import { certificates, firstAddresses } from "#app/server/certificates/certificates.ts";
import { credentialRotation } from "#app/server/certificates/credential-rotation.ts";
import type { ServerComposition } from "#app/server/composition.ts";
import { nodeRecords, registration } from "#app/server/membership/node-records.ts";
import { serverPodNetwork } from "#app/server/membership/pod-cidr.ts";
import { earlyPodNetwork } from "#app/server/membership/pod-network.ts";
import { probeResponder } from "#app/server/membership/probe-responder.ts";
import { upgradeWatch } from "#app/server/membership/upgrade-watch.ts";
import { componentMetrics } from "#app/server/metrics/component-metrics.ts";
import { withoutQuorum, withQuorum } from "#app/server/offline-start.ts";
import { snapshotSchedule } from "#app/server/snapshots/snapshot-schedule.ts";
import { snapshotWatch } from "#app/server/snapshots/snapshot-watch.ts";
import { disk } from "#app/server/store/disk.ts";
import { encryption, keyFileRepair } from "#app/server/store/encryption.ts";
import { etcdApi } from "#app/server/store/etcd-api.ts";
import { history } from "#app/server/store/history.ts";
import { lostEntries } from "#app/server/store/lost-entries.ts";
import { lostWrites } from "#app/server/store/lost-writes.ts";
import { quorum } from "#app/server/store/quorum.ts";
import { store } from "#app/server/store/store.ts";
import { credentialRegistry } from "#app/server/users/credential-registry.ts";
import { revocations } from "#app/server/users/revocations.ts";
import { leaderlessAlerts, receiverWatch } from "#features/alerts/app/server.ts";
import { routingOptions } from "#features/ingress/app/controller-options.ts";
import { ingressProcess } from "#features/ingress/app/process.ts";
import { imageRegistry } from "#features/registry/app/index.ts";
import { additions } from "./api-server.ts";
import { controllerSet } from "./controllers.ts";
import { featureExtensions } from "./host-extensions.ts";
import { leaderComponents } from "./leader.ts";

export const serverComponents: ComponentList = [
  conntrack,
  cloneCheck,
  offlineMode,
  subprocesses,
  shutdownUnit,
  [earlyPodNetwork, certificates],
  firstAddresses,
  nodeConnections,
  store,
  disk,
  withoutQuorum,
  quorum,
  lostWrites,
  history,
  snapshotWatch,
  encryption,
  keyFileRepair,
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
  healthReport,
  upgradeAgent,
  upgradeWatch,
  firstObjects,
];

export const server: ServerComposition = {
  components: serverComponents,
  leaderComponents,
  offlineComponents: [addressWatch, [kubeletProcess, servicesProcess], kubeletClock, ingressProcess],
  additions,
  controllers: controllerSet,
  controllerOptions: routingOptions,
};
