/**
 * The components of a worker, in start order. A worker is a node without an API server. Its API port forwards
 * connections to a healthy server, so local clients always use the same address.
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
import { scrub } from "#app/scrub/scrub.host.ts";
import { clientOfWorker, nodeFiles, workerAccess } from "#app/worker/access.host.ts";
import { adminSocket } from "#app/worker/admin-socket.host.ts";
import { apiPort, apiPortForPods } from "#app/worker/api-port.host.ts";
import { certificateRenewal, certificates } from "#app/worker/certificates.host.ts";
import { workerPodNetwork } from "#app/worker/pod-network.ts";
import { convertedServers } from "#app/worker/conversion.host.ts";
import { serverList } from "#app/worker/server-list.host.ts";
import { serverProbe } from "#app/worker/server-probe.ts";
import { ingressProcess } from "#features/ingress/app/process.host.ts";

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
  convertedServers,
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
  scrub,
  healthReport,
  conversionCleanup,
  upgradeAgent,
];
