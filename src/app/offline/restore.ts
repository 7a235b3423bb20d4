/** `agent snapshot restore`: makes the data directory of a new cluster with one node from a backup. */
import { chmodSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type Backup, contentsForNewCluster } from "#store/backup/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createFileDisk, type Identity, restoreMember } from "#store/member/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { type NodeFile, parseNodeFile, readMachineId, writeNodeFile } from "../config/node-file.ts";
import { dataPaths } from "../config/paths.ts";

export interface RestoreOutcome {
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly clusterId: string;
  readonly revision: number;
  readonly keys: number;
}

/** Removes what it made when it fails. */
export async function restoreNode(
  backup: Backup,
  options: { readonly dataDirectory: string; readonly nodeName?: string },
): Promise<RestoreOutcome> {
  const root = resolve(options.dataDirectory);
  if (existsSync(root) && readdirSync(root).length > 0) {
    throw new ConfigError(`${root} is not empty; choose another --data-dir, or remove the node with "agent reset"`);
  }
  const settings = backup.files.get("node.json");
  if (settings === undefined) throw new ConfigError("the backup holds no settings of a node");
  const made = mkdirSync(root, { recursive: true, mode: 0o700 });
  chmodSync(root, 0o700);
  try {
    const paths = dataPaths(root);
    for (const [path, bytes] of backup.files) if (path.startsWith("pki/")) writePrivate(join(root, path), bytes);
    const contents = contentsForNewCluster(backup);
    const world = createSystemWorld({ level: "warn" });
    const identity = await restoreMember({ world, disk: createFileDisk(), directory: paths.member, ...contents });
    const nodeName = options.nodeName ?? hostname().toLowerCase();
    // Written last: without node.json, an incomplete directory is not taken for a node.
    const node = parseNodeFile(paths.node, new TextDecoder().decode(settings));
    writeNodeFile(paths.node, restoredNodeFile(node, identity, nodeName));
    const { revision, kvs } = contents;
    return { dataDirectory: root, nodeName, clusterId: identity.clusterId, revision, keys: kvs.length };
  } catch (error) {
    for (const name of readdirSync(root)) rmSync(join(root, name), { recursive: true, force: true });
    if (made !== undefined) rmSync(made, { recursive: true, force: true });
    throw error;
  }
}

/**
 * Returns the node file for a new cluster on this machine. A node with its old name keeps its range of pod addresses;
 * another one gets a new range.
 */
export function restoredNodeFile(before: NodeFile, { clusterId, memberId }: Identity, nodeName: string): NodeFile {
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
      isFounder: true,
      isRestored: true,
      servers: [],
      settings: cluster.settings,
      ...(machineId === undefined ? {} : { machineId }),
    },
  };
}

function writePrivate(path: string, bytes: Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, bytes, { mode: 0o600, flush: true });
}
