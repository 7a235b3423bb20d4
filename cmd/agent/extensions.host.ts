/** Connects the features that need a real machine to a server's API server and controllers. */
import { kubeletProcess, remoteImageCommands } from "#app/common/kubelet.host.ts";
import { nodeConnections } from "#app/common/node-connections.host.ts";
import { nodeIdentity } from "#app/common/node.ts";
import { subprocesses } from "#app/common/subprocesses.host.ts";
import { defineHostComponent, startedComponent, whileRunning } from "#app/components/component.ts";
import { certificates } from "#app/server/certificates/certificates.host.ts";
import { hostExtensions, type HostExtensions } from "#app/server/composition.ts";
import { store } from "#app/server/store/store.ts";
import { createBackupEngine } from "#features/backup/app/engine.ts";
import { backupMetrics } from "#features/backup/app/metrics.ts";
import { problemMetrics } from "#features/health/app/metrics.ts";
import { certificateOptions, routeCheckOf } from "#features/ingress/app/controller-options.ts";
import { monitoringApi } from "#features/monitoring/apiserver/index.ts";
import { imageRegistry } from "#features/registry/app/registry.host.ts";
import type { FeatureControllerOptions } from "./controllers.ts";
import { problemCatalog } from "./problems.ts";

export const featureExtensions = defineHostComponent({
  name: "feature-extensions",
  runsIn: "agent",
  needs: {
    identity: nodeIdentity,
    subprocesses,
    kubelet: whileRunning(kubeletProcess),
    certificates,
    nodes: nodeConnections,
    store,
    imageRegistry,
  },
  provides: hostExtensions,
  start: ({ world, config, paths, identity, subprocesses, kubelet, certificates, nodes, store, imageRegistry }) =>
    startedComponent<HostExtensions>({
      problemCatalog,
      mountedApis: [imageRegistry, monitoringApi],
      // Imported lazily, because nodes rarely leave.
      async findLeaveBlockers(client, input) {
        const features = await Promise.all([
          import("#features/backup/app/leave-blockers.ts"),
          import("#features/replication/app/leave-blockers.ts"),
        ]);
        return (await Promise.all(features.map((each) => each.findLeaveBlockers(client, input)))).flat();
      },
      formatMetrics: (client) =>
        Promise.all([backupMetrics(world, { client }), problemMetrics(problemCatalog, world, { client, store })]),
      controllerOptions: (administrator): FeatureControllerOptions => ({
        ...certificateOptions(world, config),
        checkRoutes: routeCheckOf(config, paths),
        backups: createBackupEngine({
          world,
          config,
          paths,
          store,
          clusterId: identity.cluster.clusterId,
          administrator,
          nodeAuthorities: () => certificates.pki.kubeletCa.trusted,
          dialer: nodes.dialer,
          images: remoteImageCommands(config, kubelet, subprocesses),
        }),
      }),
    }),
});
