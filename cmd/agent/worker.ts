/**
 * The components of a worker, in start order. A worker is a node without an API server. Its API port forwards
 * connections to a healthy server, so local clients always use the same address.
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
import { clientOfWorker, nodeFiles, workerAccess } from "#app/worker/access.ts";
import { adminSocket } from "#app/worker/admin-socket.ts";
import { apiPort, apiPortForPods } from "#app/worker/api-port.ts";
import { certificateRenewal, certificates } from "#app/worker/certificates.ts";
import { workerPodNetwork } from "#app/worker/pod-network.ts";
import { serverList } from "#app/worker/server-list.ts";
import { serverProbe } from "#app/worker/server-probe.ts";
import { ingressProcess } from "#features/ingress/app/process.ts";

export const workerComponents: ComponentList = [
  conntrack,
  cloneCheck,
  offlineMode,
  subprocesses,
  shutdownUnit,
  apiPort,
  certificates,
  clientOfWorker,
  serverProbe,
  workerPodNetwork,
  apiPortForPods,
  adminSocket,
  workerAccess,
  nodeFiles,
  certificateRenewal,
  nodeConnections,
  reverseTunnels,
  serverList,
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
];
