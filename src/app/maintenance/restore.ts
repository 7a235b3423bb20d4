/** `agent snapshot restore`: creates the data directory of a new single-server cluster from a cluster snapshot. */
import { chmodSync, existsSync } from "node:fs";
import { hostname } from "node:os";
import { basename, join, resolve } from "node:path";
import { errorMessage } from "#lib/base/index.ts";
import { createSystemWorld, makeDirectorySync, renameDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { removeTreeExceptMounts } from "#lib/linux/io.ts";
import { findPkiDamage } from "#lib/pki/index.ts";
import type { ClusterSnapshot } from "#store/cluster-snapshot/index.ts";
import { apiAddressKey } from "#store/cluster/index.ts";
import { createFileDisk, type MemberIdentity, restoreMember } from "#store/member/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { startCommandOf } from "../config/data-directory/data-disk.ts";
import { type NodeFile, parseNodeFile, readMachineId, writeNodeFile } from "../config/data-directory/node-file.ts";
import {
  hasNodeStateFiles,
  summarizePaths,
  assertNoFileCollisions,
  removeNewState,
  scanDataDirectory,
} from "../config/data-directory/ownership.ts";
import { type DataPaths, dataPaths } from "../config/data-directory/paths.ts";
import {
  newClusterContents,
  type MissingNodePolicy,
  type PreviousNode,
  planPreviousNodes,
  type PreviousNodesPlan,
} from "./new-cluster.ts";

export interface RestoreOptions extends MissingNodePolicy {
  readonly dataDirectory: string;
  /** Defaults to the hostname. */
  readonly nodeName?: string | undefined;
  /** Writes additional files to the data directory before `node.json` marks it as complete. */
  readonly writeMore?: (paths: DataPaths) => void;
}

export interface RestoreOutcome {
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly clusterId: string;
  readonly revision: number;
  readonly keys: number;
  readonly nodes: readonly PreviousNode[];
}

/**
 * Plans the restore without changing anything. Throws ConfigError if it is impossible regardless of the choice about
 * other nodes.
 */
export function planRestore(
  snapshot: ClusterSnapshot,
  options: RestoreOptions,
): PreviousNodesPlan & { readonly nodeName: string } {
  const damage = findSnapshotDamage(snapshot);
  if (damage !== undefined)
    throw new ConfigError(`the snapshot cannot be restored: ${damage}. Choose an older one from "agent snapshot list"`);
  const root = resolve(options.dataDirectory);
  assertNoFileCollisions(root);
  if (!isInterrupted(root) && hasNodeStateFiles(root)) {
    throw new ConfigError(
      `${root} is not empty (it holds ${summarizePaths(root, scanDataDirectory(root).state)}); choose another --data-dir, or remove the ` +
        'node with "agent reset", which keeps its volumes and backups. If an earlier restore has created the node, ' +
        `start it with "${startCommandOf(root)}"`,
    );
  }
  const nodeName = options.nodeName ?? hostname().toLowerCase();
  return { nodeName, ...planPreviousNodes(snapshot.kvs, nodeName, options) };
}

/** Returns why no server could start from the snapshot's files, if so. Verifications use this too. */
export function findSnapshotDamage({ files }: ClusterSnapshot): string | undefined {
  const stray = [...files.keys()].find((path) => path.split("/").includes(".."));
  if (stray !== undefined) return `it is forged: its file ${JSON.stringify(stray)} lies outside of the data directory`;

  const textOf = (path: string) => new TextDecoder().decode(files.get(path));
  if (!files.has("node.json")) return "node.json is missing";
  try {
    parseNodeFile("node.json", textOf("node.json"));
  } catch (error) {
    return error instanceof ConfigError ? "node.json is damaged" : errorMessage(error);
  }

  const pkiPaths = [...files.keys()].filter((path) => path.startsWith("pki/"));
  const damaged = findPkiDamage(new Map(pkiPaths.map((path) => [basename(path), textOf(path)])));
  const fatal = damaged.filter(({ isReissuable }) => !isReissuable);
  return fatal.map(({ name, reason }) => `pki/${name} is ${reason}`).join(", and ") || undefined;
}

/** Exists from the first write of a restore until it is renamed to `node.json`. */
const pendingNodeFile = (root: string): string => `${dataPaths(root).node}.part`;

const isInterrupted = (root: string): boolean => existsSync(pendingNodeFile(root)) && !existsSync(dataPaths(root).node);

/** On failure, removes only what it created. After a crash, the next attempt does that. */
export async function restoreNode(snapshot: ClusterSnapshot, options: RestoreOptions): Promise<RestoreOutcome> {
  const { nodeName, nodes, isDecided } = planRestore(snapshot, options);
  if (!isDecided) {
    throw new ConfigError(
      `the backup also has the nodes ${nodes.map(({ name }) => name).join(", ")}; pass --missing-nodes keep to wait for ` +
        "them, --missing-nodes remove to continue without them, or --exclude NODE for each one that will not return",
    );
  }
  const root = resolve(options.dataDirectory);
  const pending = pendingNodeFile(root);
  const leftovers = isInterrupted(root) ? scanDataDirectory(root).state.filter((path) => path !== pending) : [];
  for (const path of leftovers) await removeTreeExceptMounts(path);
  const found = scanDataDirectory(root);
  const made = makeDirectorySync(root);
  if (found.foreign.length === 0) chmodSync(root, 0o700);
  try {
    const paths = dataPaths(root);
    replaceFileSync(pending, "");
    for (const [path, bytes] of snapshot.files) if (path.startsWith("pki/")) replaceFileSync(join(root, path), bytes);
    // The original cluster may still be running, and must keep its floating address.
    const restored = snapshot.kvs.filter(({ key }) => key !== apiAddressKey);
    const contents = newClusterContents({ ...snapshot, kvs: restored, savedTime: snapshot.info.time }, nodeName, nodes);
    const world = createSystemWorld({ level: "warn" });
    const identity = await restoreMember({ world, disk: createFileDisk(), directory: paths.member, ...contents });
    options.writeMore?.(paths);
    // Written last, so that an incomplete directory is not mistaken for a node.
    const node = parseNodeFile(paths.node, new TextDecoder().decode(snapshot.files.get("node.json")));
    writeNodeFile(pending, restoredNodeFile(node, identity, nodeName));
    renameDurablySync(pending, paths.node);
    const { revision, kvs } = contents;
    return { dataDirectory: root, nodeName, clusterId: identity.clusterId, revision, keys: kvs.length, nodes };
  } catch (error) {
    await removeNewState(root, { found, made });
    throw error;
  }
}

/** Returns the node file for a new cluster on this machine. The node keeps its pod CIDR only if it keeps its name. */
export function restoredNodeFile(
  before: NodeFile,
  { clusterId, memberId }: MemberIdentity,
  nodeName: string,
): NodeFile {
  const { format, podCidr, serviceCidr, runtime, dnsAddress, apiPort, dataplane, server, nodePodCidr, cluster } =
    before;
  const machineId = readMachineId();
  return {
    format,
    nodeName,
    podCidr,
    serviceCidr,
    runtime,
    dnsAddress,
    apiPort,
    dataplane,
    server,
    ...(nodeName === before.nodeName && nodePodCidr ? { nodePodCidr } : {}),
    cluster: {
      clusterId,
      memberId,
      role: "server",
      clusterInit: true,
      isRestored: true,
      servers: [],
      settings: cluster.settings,
      ...(machineId === undefined ? {} : { machineId }),
    },
  };
}
