/**
 * `agent recover`: creates a new single-server cluster from this server's replica, after a permanent loss of quorum or
 * damage to the store's files. The old log is kept under another name.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { rejoinAdvice } from "#cluster/membership/index.ts";
import { checkFormat } from "#lib/base/index.ts";
import { createSystemWorld, makeDirectorySync, readJsonFile, renameDurablySync } from "#lib/base/io.ts";
import { createFileDisk, restoreMember } from "#store/member/index.ts";
import { serverReportsQuorum } from "../checks/probe-readyz.ts";
import { fetchNodeMembership } from "../common/membership.ts";
import { ConfigError } from "../config/config-error.ts";
import { firstUnusedPath } from "../config/data-directory/free-name.ts";
import { keyFile, readEncryptionKeyFile } from "../config/data-directory/key-file.ts";
import { type NodeFile, readNodeFile, writeNodeFile } from "../config/data-directory/node-file.ts";
import { type DataPaths, dataPaths } from "../config/data-directory/paths.ts";
import { readStoreRecord, writeStoreRecord } from "../config/data-directory/store-record.ts";
import { systemctl, unitName } from "../config/systemd.ts";
import { assertAgentNotRunning } from "../preflight/preflight.ts";
import { isRunningWithoutStore, isServiceFailing } from "./failing-agent.ts";
import { type StoreCorruption, findRecoverableStoreState } from "../recovery/recoverable-store-state.ts";
import {
  newClusterContents,
  type MissingNodePolicy,
  planPreviousNodes,
  type PreviousNodesPlan,
} from "./new-cluster.ts";
import type { ReplicaComparison } from "../recovery/replica-comparison.ts";
import { askForReplicas, peerAddressesIn } from "../recovery/replica-exchange.ts";
import { restoredNodeFile } from "./restore.ts";

const defaultPeerPort = 2380;

/** By default, the new cluster waits for all nodes. */
export interface RecoveryOptions extends MissingNodePolicy {
  readonly dataDirectory: string;
  /** Dry run: only report what would happen. */
  readonly isDry: boolean;
}

export interface RecoveryReport extends PreviousNodesPlan {
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly clusterId: string;
  /** This replica's newest intact revision. */
  readonly revision: number;
  readonly keys: number;
  /** Number of log entries that may not have been committed. They are kept. */
  readonly uncertainEntries: number;
  /** Number of members in the old cluster, including this one. */
  readonly members: number;
  /** Absent if the log is intact and complete. */
  readonly damage?: StoreCorruption | undefined;
  /** What each server can still read. Set in a dry run, if there are other servers. */
  readonly comparison?: ReplicaComparison;
  /** Where the old log is kept. */
  readonly kept: string;
  /** An agent is running without a store, and opens the new log by itself. */
  readonly isAgentWaiting: boolean;
}

export async function recoverNode(options: RecoveryOptions): Promise<RecoveryReport> {
  const paths = dataPaths(resolve(options.dataDirectory));
  const node = findNodeFile(paths);
  if (node.datastore) throw new ConfigError("this node's store is an external etcd; recover it with etcd's tools");
  if (node.cluster.role !== "server") {
    throw new ConfigError("a worker has no replica to recover from; run this on a server, or restore a backup");
  }
  const isAgentWaiting = await isRunningWithoutStore(paths.root);
  const mustStopService = !isAgentWaiting && (await isServiceFailing(paths.root));
  if (!isAgentWaiting && !mustStopService) await assertAgentNotRunning(paths);
  await refuseLiveCluster(node, paths);
  if (mustStopService && !options.isDry) {
    await systemctl("stop", unitName);
    await assertAgentNotRunning(paths);
  }

  const { kvs, leases, revision, uncertainEntries, members, damage } = await findRecoverableStoreState(paths, node);
  const others = planPreviousNodes(kvs, node.nodeName, options);
  const savedTime = damage?.snapshot?.time;
  const contents = newClusterContents({ kvs, leases, info: { revision }, savedTime }, node.nodeName, others.nodes);
  const kept = firstUnusedPath(`${paths.member}.lost`);
  const report: RecoveryReport = {
    dataDirectory: paths.root,
    nodeName: node.nodeName,
    clusterId: node.cluster.clusterId,
    revision,
    keys: kvs.length,
    uncertainEntries,
    members,
    damage,
    kept,
    isAgentWaiting,
    ...others,
  };
  if (options.isDry) {
    if (node.cluster.servers.every(({ name }) => name === node.nodeName)) return report;
    const state = { name: node.nodeName, isDamaged: damage !== undefined, revision };
    const peers = { recorded: peerAddressesIn(kvs), defaultPort: defaultPeerPort };
    return { ...report, comparison: await askForReplicas({ paths, cluster: node.cluster, state }, peers) };
  }
  if (damage) reviveRetiredKeys(paths);
  const fresh = firstUnusedPath(`${paths.member}.new`);
  const world = createSystemWorld({ level: "warn" });
  const identity = await restoreMember({ world, disk: createFileDisk(), directory: fresh, ...contents });
  if (existsSync(paths.member)) renameDurablySync(paths.member, kept);
  else makeDirectorySync(kept);
  // Move the history file aside. The new cluster would clear it, and it holds the only trace of the lost writes.
  if (damage && existsSync(paths.history)) renameDurablySync(paths.history, join(kept, "history"));
  renameDurablySync(fresh, paths.member);
  const file = restoredNodeFile(node, identity, node.nodeName);
  writeNodeFile(paths.node, file);
  writeStoreRecord(paths, { node: file, revision: 0 });
  return { ...report, clusterId: identity.clusterId };
}

/** A second cluster beside a working one would run the same pods, and compete for the workers. */
async function refuseLiveCluster(node: NodeFile, paths: DataPaths): Promise<void> {
  const { clusterId, servers } = node.cluster;
  const [quorums, memberships] = await Promise.all([
    Promise.all(servers.map((server) => serverReportsQuorum(clusterId, server))),
    // A recovered or restored cluster has another ID, but the same CA.
    Promise.allSettled(servers.map((peer) => fetchNodeMembership(node, paths, { peer }))),
  ]);
  const live = servers.find((_, index) => quorums[index]);
  if (live) {
    throw new ConfigError(
      `the cluster still has a quorum on ${live.name}, so a recovery would split it in two. Nothing was changed. A server ` +
        `with a damaged store fetches a new replica by itself while its agent runs; see "agent status". To abandon that cluster, stop its servers first`,
    );
  }
  const successor = servers.find((_, index) => memberships[index]!.status === "fulfilled");
  if (successor) {
    throw new ConfigError(
      `the cluster was already recovered or restored on ${successor.name}, so a recovery would split it in two. Nothing was ` +
        `changed. To abandon that cluster, stop its servers first. This server is no longer a member; ${rejoinAdvice}`,
    );
  }
}

/** Falls back to the copy in `store.json` if `node.json` is missing or corrupt. */
function findNodeFile(paths: DataPaths): NodeFile {
  const copy = readJsonFile(paths.node) === undefined ? readStoreRecord(paths)?.node : undefined;
  if (copy) checkFormat("dataDirectory", paths.storeRecord, copy.format);
  const node = copy ?? readNodeFile(paths.node);
  if (node === undefined) throw new ConfigError(`${paths.root} holds no node`);
  return node;
}

/**
 * Makes retired encryption keys usable again. The recovered state may be older than the last key rotation, and contain
 * Secrets that were encrypted with those keys.
 */
function reviveRetiredKeys({ encryptionKeys, retiredEncryptionKeys }: DataPaths): void {
  if (!existsSync(retiredEncryptionKeys)) return;
  const file = keyFile(encryptionKeys, retiredEncryptionKeys);
  const texts = new Set([...readEncryptionKeyFile(retiredEncryptionKeys), ...file.read()].map((key) => key.toBase64()));
  file.write([...texts].map((text) => Uint8Array.fromBase64(text)));
}
