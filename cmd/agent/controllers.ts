/** All controllers in a cluster: the core controllers plus those that features add. */
import { coreControllers, createControllerSet } from "#control/controllers/index.ts";
import { backupControllers, type BackupOptions } from "#features/backup/controllers/index.ts";
import { composeTool } from "#features/compose/controllers/index.ts";
import { deployTool } from "#features/deploy/controllers/index.ts";
import { watchProxyPorts, ingressControllers, type RoutingOptions } from "#features/ingress/controllers/index.ts";
import { releaseController, type ReleaseOptions } from "#features/releases/controllers/index.ts";
import { replicationControllers } from "#features/replication/controllers/index.ts";

export type FeatureControllerOptions = BackupOptions & RoutingOptions & ReleaseOptions;

const releaseTools = new Map([
  ["compose", composeTool],
  ["deploy", deployTool(async () => (await import("./problems.ts")).problemCatalog)],
]);

export const controllerSet = createControllerSet<FeatureControllerOptions>(
  [
    ...coreControllers,
    ...backupControllers,
    ...ingressControllers,
    ...replicationControllers,
    releaseController(releaseTools),
  ],
  (options) => ({ followProxyPorts: watchProxyPorts(options) }),
);
