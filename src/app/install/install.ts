/** `agent install`: installs this binary as a systemd service. Rerunning it changes only what differs. */
import { existsSync, lstatSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { dumpYaml } from "#api/index.ts";
import { copyBinary, sha256OfFile } from "#cluster/upgrade/io.ts";
import { equalJson, errorMessage } from "#lib/base/index.ts";
import {
  makeDirectorySync,
  readUserText,
  removeDurablySync,
  replaceFileSync,
  syncDirectorySync,
} from "#lib/base/io.ts";
import { mergeServerAddresses } from "#store/cluster/index.ts";
import { callAdminSocket } from "../admin-socket/client.ts";
import { fetchNodeMembership } from "../common/membership.ts";
import { agentCommand } from "../config/agent-command.ts";
import { ConfigError } from "../config/config-error.ts";
import { resolveConfig } from "../config/config.ts";
import { assertDataDiskMounted, assertNoOtherNode } from "../config/data-directory/data-disk.ts";
import { checkNodeFile, type NodeFile } from "../config/data-directory/node-file.ts";
import { assertNoFileCollisions } from "../config/data-directory/ownership.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { nodeFlags, settingKey } from "../config/flags/flags.ts";
import type { NodeFlag } from "../config/flags/node-flag.ts";
import { fileToWrite, peerAddress } from "../config/flags/read-flag.ts";
import type { NodeConfig, NodeSettings } from "../config/node-config.ts";
import { hasSystemd, isServiceActive, readJournal, systemctl, unitName } from "../config/systemd.ts";
import { readConfigFile } from "../config/user-files/config-file.ts";
import { existingClusterError, planRejoin } from "../maintenance/rejoin-plan.ts";
import { aliasPathOf, createAlias } from "./command-alias.ts";
import { formatJoinOverride, formatUnit, installedFiles, joinFilePaths, unitBinaryPath } from "./unit.ts";
import { keepFormerBinary, previewNodeFile } from "../conversion/data-directory.ts";
import { readConversionState } from "../conversion/state.ts";
import { convertSettings } from "../conversion/steps/settings.ts";

export interface InstallRequest {
  /** The `agent up` and `agent join` flags. They are merged into the settings of an earlier installation. */
  readonly settings: NodeSettings;
  /** Any node of the cluster to join. */
  readonly peer?: string | undefined;
  readonly token?: string | undefined;
  /**
   * Called with the reason if this machine already holds a node that cannot use the given peer (the address to join
   * through).
   */
  readonly warn: (text: string) => void;
  /** Defaults to the directory of the installed binary, or else /usr/local/bin. */
  readonly binDirectory?: string | undefined;
}

export interface InstallationPlan {
  readonly config: NodeConfig;
  readonly binary: string;
  /** Present only if the node still has to join. A worker that only switches servers needs no token. */
  readonly joining: { readonly peer: string; readonly token: string | undefined } | undefined;
  readonly isNewNode: boolean;
  /** File contents by path. */
  readonly files: ReadonlyMap<string, string>;
}

/** Throws ConfigError unless this is the compiled binary, running as root on a machine with systemd. */
export function checkCanInstall(): void {
  if (process.getuid?.() !== 0) throw new ConfigError("the installation needs root; run this with sudo");
  if (agentCommand().length > 1)
    throw new ConfigError('only the compiled binary can be installed; "npm run build" creates dist/agent');
  if (!hasSystemd()) {
    throw new ConfigError('this machine does not run systemd; configure its service manager to run "agent up"');
  }
}

function readSavedSettings(): { readonly text: string; readonly settings: NodeSettings } | undefined {
  if (!existsSync(installedFiles.config)) return undefined;
  const text = convertSettings(readUserText(installedFiles.config));
  return { text, settings: readConfigFile(installedFiles.config, text) };
}

/** Resolves the flags over the converted saved settings. Unlike the plan's configuration, the result includes the join token. */
export function resolveGivenConfig(settings: NodeSettings): NodeConfig {
  const usesSaved = settings["config"] === undefined && process.getuid?.() === 0;
  return resolveConfig({ ...(usesSaved && readSavedSettings()?.settings), ...settings });
}

/** Plans the installation without changing anything. Throws ConfigError if it is not possible. */
export async function planInstallation(request: InstallRequest): Promise<InstallationPlan> {
  checkCanInstall();
  const { text: savedText, settings: saved } = readSavedSettings() ?? {};
  const settings = mergeSettings(saved ?? {}, request.settings);
  const config = resolveConfig(settings);
  const paths = dataPaths(config.dataDirectory);
  const node = previewNodeFile(paths);
  const joining = node === undefined ? joiningOf(request) : await rejoiningOf(request, node, config);
  if (node === undefined && !joining) await assertDataDiskMounted(paths.root);
  if (node === undefined) assertNoOtherNode(paths.root);
  assertNoFileCollisions(paths.root);
  const copied = (await import("#node/runtime/io.ts")).explainCopiedDirectory(paths.runtime);
  if (copied !== undefined) throw new ConfigError(copied);
  if (!(await isServiceActive()) && (await isAnswering(config))) {
    throw new ConfigError(
      `an agent is running on ${paths.root} outside of the service; stop it first (its pods keep running)`,
    );
  }
  const installed = existsSync(installedFiles.unit) && unitBinaryPath(readFileSync(installedFiles.unit, "utf8"));
  const binary = request.binDirectory ? join(resolve(request.binDirectory), "agent") : installed || usualBinary();
  const command = joining || node?.cluster.clusterInit === false ? "join" : "up";
  const files = new Map<string, string>([
    [installedFiles.unit, formatUnit({ binary, command, dataDirectory: paths.root })],
  ]);
  // Unchanged settings keep their text, to preserve its comments.
  files.set(installedFiles.config, Bun.deepEquals(saved, settings) ? savedText! : formatSettings(settings));
  return { config, binary, joining, isNewNode: node === undefined, files };
}

/** A symlink in /usr/local/bin belongs to npm, which would replace or delete the service's binary there. */
function usualBinary(): string {
  const path = "/usr/local/bin/agent";
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? "/usr/local/sbin/agent" : path;
}

function joiningOf({ peer, token }: InstallRequest): InstallationPlan["joining"] {
  if (peer !== undefined && token !== undefined) return { peer, token };
  if (peer === undefined && token === undefined) return undefined;
  throw new ConfigError(
    peer === undefined
      ? "a token needs --join with the address of a cluster node"
      : '--join needs --token-file or $KUBUN_TOKEN; create a token with "agent token create" on a server',
  );
}

/**
 * If the machine already holds a node, the peer (the address to join through) is needed only in two cases: the node is
 * not a member of the peer's cluster, or it does not know that cluster's servers yet.
 */
async function rejoiningOf(
  { peer, token, warn }: InstallRequest,
  node: NodeFile,
  config: NodeConfig,
): Promise<InstallationPlan["joining"]> {
  const paths = dataPaths(config.dataDirectory);
  if (peer === undefined) {
    checkNodeFile(paths.node, node, config);
    return undefined;
  }
  const join = { peer: peerAddress(peer, "--join"), token };
  checkNodeFile(paths.node, node, { ...config, ...node.cluster.settings, join });
  const plan = await planRejoin(node.cluster, join, (question) => fetchNodeMembership(node, paths, question));
  if (plan.type === "restart" && plan.why !== undefined) {
    if (node.cluster.clusterInit && node.cluster.servers.length === 0) throw existingClusterError();
    warn(`Ignoring the peer ${peer}: ${plan.why}.\n`);
  }
  const { servers: known, entry = join.peer } = node.cluster;
  const isCurrent =
    plan.type === "restart" ||
    (plan.type === "follow" &&
      equalJson([mergeServerAddresses({ known, listed: plan.servers }), entry], [known, join.peer]));
  return isCurrent ? undefined : { peer, token };
}

/**
 * Merges saved settings, the config file and the flags. Paths become absolute because the service has another working
 * directory. Tokens are never saved.
 */
export function mergeSettings(saved: NodeSettings, { config: file, ...flags }: NodeSettings): NodeSettings {
  const given = [file === undefined ? {} : readConfigFile(String(file)), flags];
  const merged = { ...saved };
  for (const flag of Object.values<NodeFlag>(nodeFlags)) {
    const key = settingKey(flag);
    const value = given.map((each) => each[key]).findLast((each) => each !== undefined && String(each) !== "");
    if (value === undefined || flag === nodeFlags.token || flag === nodeFlags.tokenFile) continue;
    merged[key] = typeof value === "string" && isPath(flag, value) ? resolve(value) : value;
  }
  return merged;
}

function isPath(flag: NodeFlag, value: string): boolean {
  if (flag === nodeFlags.snapshotLocation) return !value.startsWith("s3://");
  if (flag.read === fileToWrite && value === "off") return false;
  return /<(file|dir)>$/.test(flag.flag) && value !== "-";
}

const formatSettings = (settings: NodeSettings): string =>
  '# The flags of "agent up --help" in camel case, such as "nodeName: m1". "systemctl restart kubun" applies changes.\n' +
  (Object.keys(settings).length === 0 ? "" : dumpYaml(settings));

/** Returns whether anything changed. If a new node fails to start, its service is disabled again. */
export async function install(
  installation: InstallationPlan,
  onStep: (what: string) => void,
  warn: (text: string) => void,
): Promise<boolean> {
  const { config, binary, isNewNode } = installation;
  process.umask(0o022);
  let isChanged = existsSync(unfinishedMarker);
  replaceFileSync(unfinishedMarker, "");
  if (!existsSync(binary) || (await sha256OfFile(binary)) !== (await sha256OfFile(process.execPath))) {
    onStep(`copying the binary to ${binary}`);
    await keepFormerBinary(binary, dataPaths(config.dataDirectory));
    makeDirectorySync(dirname(binary), 0o755);
    await copyBinary(process.execPath, binary);
    isChanged = true;
  }
  // A new symlink does not count as a change, because it needs no restart of the service.
  if (!createAlias(binary)) warn(`Warning: ${aliasPathOf(binary)} already exists, so it was not linked to "agent".\n`);
  for (const [path, text] of installation.files) {
    if (existsSync(path) && readFileSync(path, "utf8") === text) continue;
    replaceFileSync(path, text, { mode: path === installedFiles.unit ? unitMode : 0o600 });
    isChanged = true;
  }
  const mustRestart = isChanged || installation.joining !== undefined || !(await isServiceActive());
  onStep(`starting ${unitName}`);
  const startedMs = Date.now();
  try {
    await start(installation, mustRestart);
    removeDurablySync(unfinishedMarker);
    return mustRestart;
  } catch (error) {
    const output = await readJournal(startedMs);
    if (isNewNode && !existsSync(dataPaths(config.dataDirectory).node)) await systemctl("disable", "--now", unitName);
    const advice = 'Fix the error and run this command again. "journalctl -u kubun" shows the full log.';
    throw new ConfigError(
      `the node did not start:\n${[output, errorMessage(error)].filter(Boolean).join("\n")}\n${advice}`,
      { cause: error },
    );
  }
}

/** Tells the next run that the service may not use the installed files yet. A reboot applies them, and removes it. */
const unfinishedMarker = "/run/kubun/installing";
const startMsMax = 120_000;
const enabledUnits = join(dirname(installedFiles.unit), "multi-user.target.wants");

async function start({ config, binary, joining }: InstallationPlan, mustRestart: boolean): Promise<void> {
  // An interrupted join leaves these files behind.
  removeJoinFiles();
  try {
    if (joining) {
      replaceFileSync(joinFilePaths.token, joining.token ?? "");
      replaceFileSync(joinFilePaths.override, formatJoinOverride(binary, joining.peer), { mode: unitMode });
    }
    await systemctl("daemon-reload");
    await systemctl("enable", unitName);
    // systemctl does not fsync the symlink that starts the service at boot.
    if (existsSync(enabledUnits)) syncDirectorySync(enabledUnits);
    if (mustRestart) await systemctl("restart", unitName);
    // The service eventually reports itself as started even if it is still waiting for other servers.
    for (const endMs = performance.now() + startMsMax; !(await isAnswering(config)); await Bun.sleep(200)) {
      if (!(await isServiceActive())) throw new Error("The service has stopped.");
      if (await isWaitingForConversions(config)) return;
      if (performance.now() > endMs)
        throw new Error('The service is still starting; "agent status" shows what it is waiting for.');
    }
  } finally {
    if (joining) {
      removeJoinFiles();
      await systemctl("daemon-reload");
    }
  }
}

function removeJoinFiles(): void {
  for (const path of Object.values(joinFilePaths).filter(existsSync)) removeDurablySync(path);
}

/** systemd warns about units that other users cannot read. */
const unitMode = 0o644;

const isAnswering = ({ dataDirectory }: NodeConfig): Promise<boolean> =>
  callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(10_000) }, "status").then(
    ({ agent }) => !agent.isStarting,
    () => false,
  );

/** Reports whether this node is converted, and cannot finish its start until more servers are. */
export async function isWaitingForConversions({ dataDirectory }: NodeConfig): Promise<boolean> {
  if (readConversionState(dataPaths(dataDirectory)) === undefined) return false;
  const status = callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(10_000) }, "status");
  const components = await status.then(({ agent }) => agent.components).catch(() => []);
  return components.some(({ name, state }) => state === "starting" && ["quorum", "converted-servers"].includes(name));
}
