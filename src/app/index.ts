/** Loads little. The parts of a node are loaded when one is started. */
import type { NodeConfig, NodeSettings } from "./config/node-config.ts";
import type { ControlAnswer, ControlParameters, ControlTarget } from "./control/client.ts";
import type { ControlMethods } from "./control/methods.ts";
import type { Finding } from "./checks/finding.ts";
import type { NodeReport, RunningNode } from "./node.ts";
import type { CertificateList } from "./certificates/certificate-list.ts";
import type { Backup } from "#store/backup/index.ts";
import type { RecoveryReport } from "./offline/recover.ts";
import type { RestoreOutcome } from "./offline/restore.ts";
import type { ResetOptions, ResetOutcome } from "./offline/reset.ts";

export type { NodeConfig, NodeSettings } from "./config/node-config.ts";
export type { EncryptionStatus } from "#apiserver/encryption/index.ts";
export type { AgentStatus, ReplicaStatus } from "./control/methods.ts";
export { type NodeFile, readNodeFile } from "./config/node-file.ts";
export type { MemberInfo } from "./membership/member-info.ts";
export type { CertificateList } from "./certificates/certificate-list.ts";
export type { Finding } from "./checks/finding.ts";
export type { NodeCheck } from "./checks/index.ts";
export { clockDifferenceMsMax } from "./checks/limits.ts";
export { purposeOf } from "./certificates/purposes.ts";
export type { TokenInfo } from "./membership/token-handlers.ts";
export { dataPaths, defaultDataDirectory } from "./config/paths.ts";
export { architecture, gitCommit, kubernetesVersion, kubunVersion, userAgent } from "./version.ts";
export type { EndReason, NodeReport, RunningNode } from "./node.ts";

export async function resolveConfig(settings: NodeSettings, peer?: string): Promise<NodeConfig> {
  return (await import("./config/config.ts")).resolveConfig(settings, peer);
}

export async function askControl<Name extends keyof ControlMethods>(
  target: ControlTarget,
  method: Name,
  ...request: ControlParameters<Name>
): Promise<ControlAnswer<Name>> {
  return (await import("./control/client.ts")).askControl(target, method, ...request);
}

export async function checkMachine(config: NodeConfig, peer?: string): Promise<readonly Finding[]> {
  return (await import("./checks/index.ts")).checkMachine(config, peer);
}

export async function startNode(config: NodeConfig, report: NodeReport): Promise<RunningNode> {
  return (await import("./node.ts")).startNode(config, report);
}

/** `directory`: the folder `pki`. */
export async function readNodeCertificates(directory: string, nodeName: string): Promise<CertificateList> {
  const node = (await import("./certificates/node-certificates.ts")).describeNode(directory, nodeName);
  const { certificateWarnings } = await import("./certificates/certificate-warnings.ts");
  return { nodes: [node], replacements: [], warnings: certificateWarnings(node, Date.now()) };
}

export { isOnTrial, provenExitCode } from "./upgrade/trial-protocol.ts";
export type { UpgradeStatus } from "./upgrade/handlers.ts";
export type { Binary, Upgrade } from "./upgrade/records.ts";

export const loadInstall = () => import("./install/install.ts");
export const loadUninstall = () => import("./install/uninstall.ts");
export const loadUpgrade = () => import("./upgrade/for-commands.ts");

export { countFailure, restartDelayMs } from "./supervision/restart-delay.ts";
export { s3FromEnvironment } from "./config/s3-settings.ts";

export async function restoreNode(
  backup: Backup,
  options: { readonly dataDirectory: string; readonly nodeName?: string },
): Promise<RestoreOutcome> {
  return (await import("./offline/restore.ts")).restoreNode(backup, options);
}

export async function recoverNode(options: {
  readonly dataDirectory: string;
  readonly isDry: boolean;
}): Promise<RecoveryReport> {
  return (await import("./offline/recover.ts")).recoverNode(options);
}

export async function resetNode(options: ResetOptions): Promise<ResetOutcome> {
  return (await import("./offline/reset.ts")).resetNode(options);
}

export async function issueKubeconfig(options: {
  readonly dataDirectory: string;
  readonly user: string;
  readonly groups: readonly string[];
}): Promise<string> {
  return (await import("./offline/user-kubeconfig.ts")).issueKubeconfig(options);
}
