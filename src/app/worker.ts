/**
 * The components of a worker, in start order. A worker is a node without an API server. Its API port forwards
 * connections to a healthy server, so local clients always use the same address.
 */
import { ingressProcess } from "#features/ingress/app/process.ts";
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
import { clientOfWorker, nodeFiles, workerAccess } from "./worker/access.ts";
import { adminSocket } from "./worker/admin-socket.ts";
import { apiPort, apiPortForPods } from "./worker/api-port.ts";
import { certificateRenewal, certificates } from "./worker/certificates.ts";
import { workerPodNetwork } from "./worker/pod-network.ts";
import { serverList } from "./worker/server-list.ts";
import { serverProbe } from "./worker/server-probe.ts";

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
