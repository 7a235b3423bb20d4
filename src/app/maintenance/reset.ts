/**
 * `agent reset`: removes what a stopped node created on its machine: containers, mounts, devices, rules and its state.
 */
import { existsSync, lstatSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { isWorkerKey } from "#cluster/certificates/index.ts";
import { type Cidr, cidrsOf } from "#lib/base/index.ts";
import { createSystemWorld, readJsonFile, removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { removeTreeExceptMounts } from "#lib/linux/io.ts";
import { destroyDns } from "#node/dns/index.ts";
import { poolPathsOf } from "#node/kubelet/index.ts";
import { destroyPoolSnapshots, destroyPodLogs, destroySockets } from "#node/kubelet/io.ts";
import { MetadataTable, RecentDestinations } from "#node/network/io.ts";
import { NftPolicyTable } from "#node/policy/io.ts";
import { createDataplanes, NftPacketCounters, restoreConntrackSettings } from "#node/proxy/io.ts";
import { removeShutdownUnit } from "../common/shutdown-unit.host.ts";
import { resolveConfig } from "../config/config.ts";
import { defaultDataDirectory, removeInstalledNodeRecord } from "../config/data-directory/data-disk.ts";
import { readKeyFileText } from "../config/data-directory/key-file.ts";
import { type NodeFile, readNodeFile } from "../config/data-directory/node-file.ts";
import {
  type PriorDirectoryState,
  hasNodeStateFiles,
  isLeftoverProbe,
  removeIfEmpty,
  removeNewState,
  scanDataDirectory,
} from "../config/data-directory/ownership.ts";
import { dataPaths, type DataPaths } from "../config/data-directory/paths.ts";
import { findDetachedProcesses } from "../config/data-directory/sockets-file.ts";
import { readStoreRecord } from "../config/data-directory/store-record.ts";
import { clusterIpFamilies, firstNodeCidr } from "../config/network/addresses.ts";
import type { RuntimeName } from "../config/node-config.ts";
import { lockDataplane } from "../preflight/dataplane-lock.ts";
import { assertAgentNotRunning } from "../preflight/preflight.ts";
import { killProcesses } from "../preflight/stray-processes.ts";
import { scrubSmallFiles } from "../scrub/small-files.ts";
import { removeApiRedirect } from "../server/api/hold-api-address.ts";
import { createCniNetwork, createNetwork } from "../subprocesses/kubelet/runtime.ts";
import { isSameDirectory } from "./same-directory.ts";
import { preservedKeysPrefix } from "./user-data.ts";
import { unmountVolumes } from "./volume-mounts.ts";

/** Removes what features have created outside the data directory. */
export interface FeatureCleanup {
  removeMachines(paths: DataPaths): Promise<void>;
  /** Called for each pod CIDR, if the node uses nftables and no other node has taken over its rules. */
  removeRules(podCidr: Cidr): Promise<void>;
}

export interface ResetOptions {
  readonly dataDirectory: string;
  /** Keep the whole data directory. */
  readonly keepData: boolean;
  /** Also delete volumes, volume snapshots and backups. */
  readonly deleteVolumes?: boolean;
  readonly cleanup?: FeatureCleanup;
  /** Called at the start of each step. */
  readonly onStep?: (what: string) => void;
}

/** A path that a reset left behind because it does not belong to kubun. */
export interface PreservedPath {
  /** `link target` is the target of a symlink that replaced one of kubun's files. The symlink itself is removed. */
  readonly type: "foreign" | "mount" | "link target";
  readonly path: string;
}

export interface ResetOutcome {
  /** Whether the directory held a node, or a part of one. */
  readonly hadNode: boolean;
  /** Whether anything was removed, even if only volumes or the record of an installed node whose disk is lost. */
  readonly isChanged: boolean;
  readonly left: readonly PreservedPath[];
}

export async function resetNode(options: ResetOptions): Promise<ResetOutcome> {
  const paths = dataPaths(resolve(options.dataDirectory));
  const node = readNodeFile(paths.node) ?? readStoreRecord(paths)?.node;
  const hadNode = hasNodeStateFiles(paths.root);
  await assertAgentNotRunning(paths);
  if (node && !isLeftoverCopy(paths, node)) await removeTraces(paths, node, options);
  if (options.keepData) return { hadNode, isChanged: hadNode, left: [] };
  options.onStep?.("data");
  if (hadNode && !options.deleteVolumes) keepKeysOfBackups(paths);
  const { state, data, shared, foreign } = scanDataDirectory(paths.root);
  const { owned = [], alien = [] } = Object.groupBy(state, (path) =>
    hadNode || isLeftoverProbe(paths.root, path) ? "owned" : "alien",
  );
  const doomed = [...(options.deleteVolumes ? data : []), ...owned];
  const left = [...foreign, ...alien].map((path): PreservedPath => ({ type: "foreign", path }));
  const pool = poolPathsOf(paths.kubelet).root;
  // Beside an image, the directory is `state`, and may still have the image's volumes mounted on it.
  if (options.deleteVolumes && data.includes(pool) && lstatSync(pool).isDirectory()) destroyPoolSnapshots(pool);
  // Delete node.json last, so that an interrupted reset can be repeated.
  for (const path of doomed.filter((each) => each !== paths.node)) left.push(...(await removeOwned(path)));
  const wasRecorded = removeInstalledNodeRecord(paths.root);
  if (node) removeDurablySync(paths.node);
  if (hadNode || doomed.length > 0) for (const path of [...shared, paths.root]) removeIfEmpty(path);
  return { hadNode, isChanged: hadNode || doomed.length > 0 || wasRecorded, left };
}

/** Returns whether the directory holds a node. Throws ConfigError if its agent is running. */
export async function checkReset(dataDirectory: string): Promise<{ readonly hasNode: boolean }> {
  await assertAgentNotRunning(dataPaths(dataDirectory));
  return { hasNode: hasNodeStateFiles(dataDirectory) };
}

/** A copy that remains after a move names the same containers, devices and sockets as the node that now uses them. */
function isLeftoverCopy({ root }: DataPaths, { lastDataDir = root, nodeName, cluster }: NodeFile): boolean {
  if (isSameDirectory(root, defaultDataDirectory())) return false;
  return [defaultDataDirectory(), lastDataDir].some((directory) => {
    const other = isSameDirectory(root, directory)
      ? undefined
      : readJsonFile<Partial<NodeFile>>(dataPaths(directory).node);
    return other?.nodeName === nodeName && other.cluster?.clusterId === cluster.clusterId;
  });
}

async function removeOwned(path: string): Promise<readonly PreservedPath[]> {
  const target = lstatSync(path).isSymbolicLink() && existsSync(path) ? realpathSync(path) : undefined;
  const mounts = await removeTreeExceptMounts(path);
  if (target !== undefined) return [{ type: "link target", path: target }];
  return mounts.map((mount) => ({ type: "mount", path: mount }));
}

/** Preserves the keys needed to read the Secrets in backups, under a name that a new node will not load. */
function keepKeysOfBackups(paths: DataPaths): void {
  const hasBackups = existsSync(paths.backups) && readdirSync(paths.backups).length > 0;
  if (!hasBackups) return;
  // The mirrors are about to be deleted, and may be the only good copies.
  scrubSmallFiles(createSystemWorld({ level: "error" }), paths);
  if (!existsSync(paths.encryptionKeys)) return;
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
  const files = [paths.retiredEncryptionKeys, paths.encryptionKeys].filter((path) => existsSync(path));
  replaceFileSync(join(paths.root, preservedKeysPrefix + time), files.map(readKeyFileText).join(""));
}

/**
 * Removes everything that a failed first start created, including the data directory if it was new. The keys that the
 * node joined with are kept, so that it can rejoin with the same token.
 */
export async function undoFirstStart(
  dataDirectory: string,
  before: PriorDirectoryState,
  cleanup?: FeatureCleanup,
): Promise<void> {
  const paths = dataPaths(dataDirectory);
  const node = readNodeFile(paths.node);
  if (node) await removePodsAndNetwork(paths, node, () => undefined, cleanup);
  const keys = existsSync(join(paths.pki, "kubelet.key")) ? readdirSync(paths.pki).filter(isWorkerKey) : [];
  if (keys.length === 0) return removeNewState(paths.root, before);
  await removeNewState(paths.root, before, [paths.pki]);
  for (const name of readdirSync(paths.pki).filter((each) => !keys.includes(each))) rmSync(join(paths.pki, name));
}

async function removeTraces(paths: DataPaths, node: NodeFile, options: ResetOptions): Promise<void> {
  const { onStep = () => undefined } = options;
  onStep("containers");
  await options.cleanup?.removeMachines(paths);
  await removePodsAndNetwork(paths, node, onStep, options.cleanup);
}

/** Volumes and images are kept. */
export async function removePodsAndNetwork(
  paths: DataPaths,
  node: NodeFile,
  onStep: (what: string) => void,
  cleanup?: FeatureCleanup,
): Promise<void> {
  await killProcesses(findDetachedProcesses(paths));
  await destroyContainers(node.runtime as RuntimeName, paths);
  if (node.podLogsDir) await destroyPodLogs({ kubeletDirectory: paths.kubelet, logDirectory: node.podLogsDir });
  await unmountVolumes(paths, node);
  const { log } = createSystemWorld({ level: "warn" });
  if (node.cluster.apiAddress) removeApiRedirect(node.cluster.apiAddress.address, log);
  if (node.driverDir) destroySockets(node.driverDir);
  await removeShutdownUnit(paths.root);
  if (node.dataplane === false || process.getuid?.() !== 0) return;
  const claim = await lockDataplane();
  // Another agent now owns the devices and rules.
  if (!claim) return;
  try {
    onStep("network");
    await removeDataplane(paths, node, cleanup);
  } finally {
    claim.release();
  }
}

async function removeDataplane(paths: DataPaths, node: NodeFile, cleanup: FeatureCleanup | undefined): Promise<void> {
  const world = createSystemWorld({ level: "error" });
  const { nodeName, podCidr, serviceCidr, dnsAddress } = node;
  const config = resolveConfig({ dataDir: paths.root, nodeName, podCidr, serviceCidr });
  // Do this first: destroying the network deletes the directory with the saved values.
  restoreConntrackSettings(paths.network);
  if (node.runtime !== "simulated") {
    const ownCidr = node.nodePodCidr ?? firstNodeCidr(podCidr);
    const options = { world, config, paths, podCidr: ownCidr };
    await createCniNetwork(options, createNetwork(options)).destroy();
    await destroyDns({ address: dnsAddress });
    for (const family of clusterIpFamilies(config)) new NftPolicyTable({ family, dnsAddress: undefined }).destroy();
    for (const cidr of cidrsOf(podCidr)) new MetadataTable(cidr).destroy();
  }
  const dataplanes = await createDataplanes({ world, mode: "auto", clusterCidr: podCidr, serviceCidr });
  for (const dataplane of dataplanes) {
    await dataplane.destroy();
    if (dataplane.name === "nftables") new NftPacketCounters(dataplane.family).replace(new Map());
  }
  if (dataplanes[0]?.name !== "nftables") return;
  for (const cidr of cidrsOf(podCidr)) {
    new RecentDestinations(cidr).destroy();
    await cleanup?.removeRules(cidr);
  }
}

async function destroyContainers(runtime: RuntimeName, paths: DataPaths): Promise<void> {
  if (runtime === "embedded") {
    const { destroyEmbeddedRuntime } = await import("#node/runtime/io.ts");
    await destroyEmbeddedRuntime(paths.runtime);
  } else if (runtime === "cri") {
    const { destroyCriRuntime } = await import("#node/runtime/io.ts");
    await destroyCriRuntime(createSystemWorld({ level: "error" }), paths.runtime);
  } else if (runtime === "docker") {
    const { destroyDockerRuntime } = await import("#node/runtime/io.ts");
    await destroyDockerRuntime(paths.runtime);
  }
}
