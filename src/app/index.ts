/** The CLI's entry points into the app layer. Most load their code lazily, so that commands start quickly. */
import type { ClusterSnapshot } from "#store/cluster-snapshot/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import type { AdminResponse, AdminParameters, AdminTarget } from "./admin-socket/client.ts";
import type { AdminMethods } from "./admin-socket/methods.ts";
import { withInstalledSettings } from "./config/data-directory/data-disk.ts";
import type { UserKubeconfigOptions } from "./config/data-directory/kubeconfig.ts";
import type { ServerAddressUpdates } from "./config/network/server-addresses.ts";
import type { NodeConfig, NodeSettings } from "./config/node-config.ts";
import type { RecoveryOptions, RecoveryReport } from "./maintenance/recover.ts";
import type { ResetOptions, ResetOutcome } from "./maintenance/reset.ts";
import type { RestoreOptions, RestoreOutcome } from "./maintenance/restore.ts";
import type { NodeRestartReason, RunningNode, StartNodeOptions } from "./node.ts";

export type { AdminTarget } from "./admin-socket/client.ts";
export type { NodeConfig, NodeSettings } from "./config/node-config.ts";
export type { EncryptionStatus } from "#apiserver/encryption/index.ts";
export type { AgentStatus, ReplicaStatus, WorkerConnection } from "./admin-socket/methods.ts";
export { type NodeFile, readNodeFile } from "./config/data-directory/node-file.ts";
export { readLastFailure, recordLastFailure } from "./config/data-directory/last-failure.ts";
export type { CheckResult } from "./checks/check-result.ts";
export { defaultDataDirectory, explainMissingNode, startCommandOf } from "./config/data-directory/data-disk.ts";
export { agentCommand } from "./config/agent-command.ts";
export { dataPaths, installedUnitPath, systemDataDirectory } from "./config/data-directory/paths.ts";
export {
  architecture,
  gitCommit,
  kubernetesVersion,
  kubunVersion,
  releaseMetadata,
  userAgent,
} from "./config/version.ts";
import { dataPaths } from "./config/data-directory/paths.ts";
import { needsConversion } from "./conversion/state.ts";
export type { PreservedPath } from "./maintenance/reset.ts";
export type { UserData } from "./maintenance/user-data.ts";
export type { MissingNodePolicy, PreviousNode, PreviousNodesPlan } from "./maintenance/new-cluster.ts";
export type { NodeComposition } from "./node.ts";
export type { ControlPlaneComposition } from "./server/composition.ts";
export type { NodeStopReason } from "./common/node.ts";

/** For the installed node, the service's settings apply unless `settings` override them. */
export async function resolveConfig(settings: NodeSettings, peer?: string): Promise<NodeConfig> {
  return (await import("./config/config.ts")).resolveConfig(withInstalledSettings(settings), peer);
}

export async function callAdminSocket<Name extends keyof AdminMethods>(
  target: AdminTarget,
  method: Name,
  ...request: AdminParameters<Name>
): Promise<AdminResponse<Name>> {
  return (await import("./admin-socket/client.ts")).callAdminSocket(target, method, ...request);
}

export async function probePort(target: { readonly address: string; readonly port: number }, timeoutMs?: number) {
  return (await import("./checks/try-connect.ts")).tryConnect(target, timeoutMs);
}

export async function probeReadyz(server: ServerAddress): Promise<number | undefined> {
  return (await import("./checks/probe-readyz.ts")).probeReadyz(server);
}

export async function updateServers(dataDirectory: string, addresses: ServerAddressUpdates): Promise<boolean> {
  return (await import("./maintenance/update-servers.ts")).updateServers(dataDirectory, addresses);
}

export async function startNode(
  config: NodeConfig,
  options: StartNodeOptions,
): Promise<RunningNode | NodeRestartReason | undefined> {
  return (await import("./node.ts")).startNode(config, options);
}

/** Converts a data directory of format 1 or 2. Call it before anything else reads the directory. */
export async function convertIfNeeded({ dataDirectory, logLevel }: NodeConfig, print: (text: string) => void) {
  const paths = dataPaths(dataDirectory);
  if (!needsConversion(paths)) return;
  const { convertDataDirectory } = await import("./conversion/data-directory.ts");
  await convertDataDirectory(createSystemWorld({ level: logLevel }), paths, print);
}

export const loadSnapshotConversion = () => import("./conversion/snapshot.ts");

export async function rejoinIfNeeded(config: NodeConfig, print: (text: string) => void): Promise<void> {
  return (await import("./rejoin.ts")).rejoinIfNeeded(config, print);
}

export { isOnProbation, probationPassedExitCode } from "./probation/probation-protocol.ts";

export const loadInstallModule = () => import("./install/install.ts");
export const loadUninstallModule = () => import("./install/uninstall.ts");
export const loadFailingAgentModule = () => import("./maintenance/failing-agent.ts");
export const loadStopModule = () => import("./maintenance/stop.ts");
export const loadRemovalModule = () => import("./maintenance/removal.ts");
export const loadUserDataModule = () => import("./maintenance/user-data.ts");
export const loadProbationModule = () => import("./probation/probation.ts");

export { exitCodes } from "./components/exit-codes.ts";
export { NodeLeftError } from "./config/config-error.ts";
export { nextFailureCount, restartDelayMs } from "./components/restart-delay.ts";
export { s3FromEnvironment } from "./config/flags/s3-settings.ts";

export async function planRestore(snapshot: ClusterSnapshot, options: RestoreOptions) {
  return (await import("./maintenance/restore.ts")).planRestore(snapshot, options);
}

export async function findSnapshotDamage(snapshot: ClusterSnapshot): Promise<string | undefined> {
  return (await import("./maintenance/restore.ts")).findSnapshotDamage(snapshot);
}

export async function restoreNode(snapshot: ClusterSnapshot, options: RestoreOptions): Promise<RestoreOutcome> {
  return (await import("./maintenance/restore.ts")).restoreNode(snapshot, options);
}

export async function recoverNode(options: RecoveryOptions): Promise<RecoveryReport> {
  return (await import("./maintenance/recover.ts")).recoverNode(options);
}

/** Clears the StoreLostWrites problem. Returns undefined if the node reports no loss. */
export async function acceptLostWrites(dataDirectory: string) {
  const paths = dataPaths(dataDirectory);
  const losses = (await import("./config/data-directory/loss-report.ts")).acceptDataLosses(paths);
  return losses && { losses, evidence: paths.lostWrites };
}

export async function checkReset(dataDirectory: string) {
  return (await import("./maintenance/reset.ts")).checkReset(dataDirectory);
}

export async function resetNode(options: ResetOptions): Promise<ResetOutcome> {
  return (await import("./maintenance/reset.ts")).resetNode(options);
}

export async function formatUserKubeconfig(options: UserKubeconfigOptions): Promise<string> {
  return (await import("./config/data-directory/kubeconfig.ts")).formatUserKubeconfig(options);
}

export async function issueKubeconfig(options: {
  readonly dataDirectory: string;
  readonly user: string;
  readonly groups: readonly string[];
  readonly server?: string | undefined;
}): Promise<string> {
  return (await import("./maintenance/user-kubeconfig.ts")).issueKubeconfig(options);
}
export { adviseRecovery, describeReplicas } from "./recovery/replica-comparison.ts";
