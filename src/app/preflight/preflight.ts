/**
 * Checks the data directory, ports and other agents before a node starts. A start that cannot succeed fails here with a
 * one-sentence error, and leaves the machine unchanged.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { hasMirror, makeDirectorySync } from "#lib/base/io.ts";
import { listeningProcessOf } from "#lib/linux/io.ts";
import { createFileDisk, DiskError } from "#store/member/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { isSystemdService, assertDataDiskMounted, assertNoOtherNode } from "../config/data-directory/data-disk.ts";
import { checkNodeFile, readNodeFile } from "../config/data-directory/node-file.ts";
import {
  type PriorDirectoryState,
  hasNodeStateFiles,
  assertNoFileCollisions,
  removeCreatedDirectories,
  type PathsByOwnership,
  scanDataDirectory,
} from "../config/data-directory/ownership.ts";
import { type DataPaths, dataPaths } from "../config/data-directory/paths.ts";
import { assertNodeFileNotLost } from "../config/data-directory/store-record.ts";
import { bindAddress } from "../config/network/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { hasSystemd, readServiceProperty } from "../config/systemd.ts";
import { findMissingCgroupControllers } from "./cgroup-controllers.ts";
import { type PortCheck, PreflightError, waitForPort } from "./check-port.ts";
import { type DataplaneLock, lockDataplane } from "./dataplane-lock.ts";
import { findCidrConflicts } from "./cidr-conflicts.ts";
import { killOrphanedProcesses } from "./stray-processes.ts";

export interface PreflightResult extends PriorDirectoryState {
  /** The data directory held no node, not even an incomplete one. */
  readonly isFirstStart: boolean;
  /** Allows another agent to use the devices and rules of this network namespace. */
  release(): void;
}

export async function preflight(config: NodeConfig): Promise<PreflightResult> {
  const cgroups = findMissingCgroupControllers(config);
  if (cgroups) throw new PreflightError(`${cgroups.detail}. ${cgroups.remedy}`);
  const paths = dataPaths(config.dataDirectory);
  const found = readableEntries(paths.root);
  const isFirstStart = !hasNodeStateFiles(paths.root);
  const hasNodeFile = existsSync(paths.node) || hasMirror(paths.node);
  if (!hasNodeFile && !config.join) {
    assertNodeFileNotLost(paths);
    await assertDataDiskMounted(paths.root);
  }
  if (!hasNodeFile && usesDataplane(config)) assertNoOtherNode(paths.root);
  assertNoFileCollisions(paths.root);
  const made = prepareDirectory(paths, found);
  let claim: DataplaneLock | undefined;
  try {
    const existing = readNodeFile(paths.node);
    if (existing) checkNodeFile(paths.node, existing, config);
    await assertAgentNotRunning(paths);
    for (const port of requiredPortsOf(config)) await waitForPort(port);
    const isRoot = process.getuid?.() === 0;
    if (usesDataplane(config) && isRoot) claim = (await lockDataplane()) ?? refuseSecondDataplane(paths);
    if (claim) await killOrphanedProcesses(paths);
    // Addresses on `lo` are leftovers from an earlier cluster, and do not clash with a real network.
    const isFounding = !existing && !config.join && usesDataplane(config);
    const clash = isFounding && findCidrConflicts(config).find(({ device }) => device !== "lo");
    if (clash) throw new PreflightError(`${clash.message}; choose another range with ${clash.flag}`);
    return { isFirstStart, found, made, release: () => claim?.release() };
  } catch (error) {
    claim?.release();
    removeCreatedDirectories(paths.root, made);
    throw error;
  }
}

function readableEntries(path: string): PathsByOwnership {
  try {
    return scanDataDirectory(path);
  } catch (error) {
    throw new PreflightError(`the data directory ${path} ${whyNot(error)}`, { cause: error });
  }
}

/**
 * Creates the data directory and checks that it is writable. Returns the topmost directory created, if any. An existing
 * node may start even on a full disk. The node must be running to free space by removing images and logs, and to let
 * the administrator delete pods.
 */
function prepareDirectory({ root: path, node, probe }: DataPaths, found: PathsByOwnership): string | undefined {
  const hasNode = existsSync(node);
  let made: string | undefined;
  try {
    made = makeDirectorySync(path);
    refuseFilesOfOthers(path, found);
    try {
      writeFileSync(probe, new Uint8Array(4096), { mode: 0o600, flush: true });
    } catch (error) {
      if (!hasNode || !isFullDisk(error)) throw error;
    } finally {
      // On a full disk the write fails, but the file exists.
      if (existsSync(probe)) rmSync(probe);
    }
    removeWriteAccessOfOthers(path);
    return made;
  } catch (error) {
    removeCreatedDirectories(path, made);
    if (error instanceof PreflightError) throw error;
    throw new PreflightError(`the data directory ${path} ${whyNot(error)}`, { cause: error });
  }
}

/** Under a directory such as /tmp, another user may have created the data directory first and planted keys in it. */
export function refuseFilesOfOthers(path: string, found: PathsByOwnership): void {
  // The user who ran sudo already has full access.
  const own = [0, process.getuid?.(), Number(process.env["SUDO_UID"])];
  const isForeign = (file: string): boolean => !own.includes(lstatSync(file).uid) || !own.includes(statSync(file).uid);
  // A symlink in place of one of kubun's directories is classified as foreign, but the node would still write through
  // it.
  const declared = Object.values(dataPaths(path)).flatMap((each) => [each, dirname(each)]);
  const isUsed = (file: string): boolean => !found.foreign.includes(file) || declared.includes(file);
  const entries = readdirSync(path).map((name) => join(path, name));
  const foreign = [path, ...entries.filter(isUsed)].find(isForeign);
  if (foreign === undefined) return;
  throw new PreflightError(
    `${foreign} belongs to another user, who could control this node; choose another --data-dir, or move it away`,
  );
}

const isFullDisk = (error: unknown): boolean =>
  ["ENOSPC", "EDQUOT"].includes((error as NodeJS.ErrnoException).code ?? "");

/** With write access, other users could replace keys and data of the node. */
function removeWriteAccessOfOthers(path: string): void {
  const mode = statSync(path).mode & 0o7777;
  if ((mode & 0o022) !== 0) chmodSync(path, mode & ~0o022);
}

function whyNot(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  switch (code) {
    case "EACCES":
    case "EPERM":
      return "cannot be written by this user; run with sudo, or choose another --data-dir";
    case "ENOSPC":
    case "EDQUOT":
      return "is on a full disk; free up space, or choose another --data-dir";
    case "EROFS":
      return 'is on a read-only file system; look for disk errors with "dmesg" and repair it, or for a new node choose another --data-dir';
    case "ENOTDIR":
    case "EEXIST":
      return "is not a directory; choose another --data-dir";
    default:
      return `cannot be used: ${message}`;
  }
}

/**
 * Throws ConfigError if an agent is running. The kernel releases the log's lock when its process exits, so the lock is
 * never stale.
 */
export async function assertAgentNotRunning(paths: DataPaths): Promise<void> {
  // Workers, and servers with an external etcd, hold no lock.
  const agent =
    (await findLockHolder(paths)) ??
    (existsSync(paths.adminSocket) ? listeningProcessOf(paths.adminSocket) : undefined);
  if (agent === undefined) return;
  const isService = hasSystemd() && isSystemdService(paths.root) && (await readServiceProperty("MainPID")) !== "0";
  const stop = isService ? "systemctl stop kubun" : `kill ${agent.pid}`;
  throw new ConfigError(
    `an agent (process ${agent.pid}) is running on ${paths.root}; stop it first with "${stop}", or choose another --data-dir`,
  );
}

async function findLockHolder({ member }: DataPaths): Promise<{ readonly pid: number } | undefined> {
  const file = join(member, "lock");
  try {
    await (await createFileDisk().lock(file)).release();
    return undefined;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    // The store reports a failed disk when it opens.
    if (error.type !== "Locked") return undefined;
    return { pid: Number(readFileSync(file, "utf8")) };
  }
}

/** Returns the ports that must be free for the node to start. */
export function requiredPortsOf(config: NodeConfig): readonly PortCheck[] {
  const bind = bindAddress(config);
  const ports: PortCheck[] = [{ address: bind, port: config.apiPort, flag: "--api-port", needs: "the API server" }];
  if (!config.disabled.has("kubelet")) {
    // With a loopback `--bind`, the kubelet will listen on an address of the pod network, which may not exist yet.
    for (const address of config.advertise.length > 0 ? config.advertise : [bind]) {
      ports.push({ address, port: config.kubeletPort, flag: "--kubelet-port", needs: "the kubelet" });
    }
  }
  if (config.datastore === undefined && config.role !== "worker") {
    ports.push({ address: bind, port: config.peerPort, flag: "--peer-port", needs: "the store's replication" });
  }
  if (servesEtcd(config)) ports.push({ ...config.etcdListen, flag: "--etcd-listen", needs: "the etcd API" });
  return ports;
}

/** Returns whether the node creates devices, rules or a DNS address on its machine. */
export function usesDataplane(config: NodeConfig): boolean {
  return config.runtime !== "simulated" || !config.disabled.has("proxy");
}

/** A node with an external etcd does not serve the etcd API. */
export function servesEtcd(config: NodeConfig): boolean {
  return config.datastore === undefined && !config.disabled.has("etcd");
}

function refuseSecondDataplane(paths: DataPaths): never {
  throw new PreflightError(
    `another agent runs pods and Services in this network namespace with a different data directory than ${paths.root}; ` +
      `run this agent in its own namespace ("unshare --net"), or without a data plane ("--runtime simulated")`,
  );
}
