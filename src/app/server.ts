/**
 * The components of a server, in start order. A server is a node that runs the API server and, unless it uses an
 * external etcd, a replica of the store.
 */
import { leaderlessAlerts, receiverWatch } from "#features/alerts/app/server.ts";
import { ingressProcess } from "#features/ingress/app/process.ts";
import { imageRegistry } from "#features/registry/app/index.ts";
import { addressWatch } from "./common/address-watch.ts";
import { cloneCheck } from "./common/clone-check.ts";
import { conntrack } from "./common/conntrack.ts";
import { dataDirectory } from "./common/data-directory.ts";
import { disabledFeatures } from "./common/disabled-features.ts";
import { healthReport } from "./common/health-report.ts";
import { kubeletClock, kubeletProcess } from "./common/kubelet.ts";
import { nodeConnections } from "./common/node-connections.ts";
import { offlineMode } from "./common/offline-mode.ts";
import { reverseTunnels } from "./common/reverse-tunnels.ts";
import { serverConnections } from "./common/server-connections.ts";
import { serverPaths } from "./common/server-paths.ts";
import { servicesProcess } from "./common/services.ts";
import { shutdownUnit } from "./common/shutdown-unit.ts";
import { subprocesses } from "./common/subprocesses.ts";
import { upgradeAgent } from "./common/upgrade-agent.ts";
import type { ComponentList } from "./components/component.ts";
import { firstObjects, leadership } from "./leader.ts";
import { adminSocket } from "./server/admin-socket.ts";
import { accessSettings } from "./server/api/access.ts";
import { apiAddress } from "./server/api/api-address.ts";
import { apiListeners } from "./server/api/api-listeners.ts";
import { accessFiles, apiServer, clientOfServer, loopLag } from "./server/api/api-server.ts";
import { apiSocket } from "./server/api/api-socket.ts";
import { auditLog } from "./server/api/audit.ts";
import { certificateRenewal } from "./server/certificates/certificate-renewal.ts";
import { certificates, firstAddresses } from "./server/certificates/certificates.ts";
import { credentialRotation } from "./server/certificates/credential-rotation.ts";
import { nodeRecords, registration } from "./server/membership/node-records.ts";
import { serverPodNetwork } from "./server/membership/pod-cidr.ts";
import { earlyPodNetwork } from "./server/membership/pod-network.ts";
import { probeResponder } from "./server/membership/probe-responder.ts";
import { upgradeWatch } from "./server/membership/upgrade-watch.ts";
import { componentMetrics } from "./server/metrics/component-metrics.ts";
import { withoutQuorum, withQuorum } from "./server/offline-start.ts";
import { snapshotSchedule } from "./server/snapshots/snapshot-schedule.ts";
import { snapshotWatch } from "./server/snapshots/snapshot-watch.ts";
import { disk } from "./server/store/disk.ts";
import { encryption, keyFileRepair } from "./server/store/encryption.ts";
import { etcdApi } from "./server/store/etcd-api.ts";
import { history } from "./server/store/history.ts";
import { lostEntries } from "./server/store/lost-entries.ts";
import { lostWrites } from "./server/store/lost-writes.ts";
import { quorum } from "./server/store/quorum.ts";
import { store } from "./server/store/store.ts";
import { credentialRegistry } from "./server/users/credential-registry.ts";
import { revocations } from "./server/users/revocations.ts";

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
