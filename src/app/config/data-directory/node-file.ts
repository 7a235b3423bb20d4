/** `node.json` holds the settings that are fixed at a node's first start, and what `agent reset` needs to clean up. */
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { readMirroredFile, replaceFileSync } from "#lib/base/io.ts";
import { decodeVersionedJson, type Infer, SchemaError } from "#lib/base/schema/index.ts";
import { clusterSettingsSchema, serverAddressSchema, tokenRoleSchema } from "#store/cluster/index.ts";
import { ConfigError, NodeLeftError } from "../config-error.ts";
import { requiredPodNetwork } from "../features.ts";
import type { NodeConfig } from "../node-config.ts";
import * as v from "valibot";

const nodeFileClusterSchema = v.object({
  clusterId: v.string(),
  /** The cluster format that this node writes. Absent means the lowest. */
  format: v.optional(v.number()),
  role: tokenRoleSchema,
  /** The server's Raft member ID. 0 for workers and with an external etcd. */
  memberId: v.number(),
  /**
   * `created` once this member has had a log, so that it never starts again without it. `obsolete` while the files in
   * `member/` belong to the member that it replaces.
   */
  replica: v.optional(v.picklist(["created", "obsolete"])),
  /** Whether this node created the cluster. */
  clusterInit: v.boolean(),
  /**
   * True if the cluster was restored from a backup. This node then cannot assume that the cluster's first pod CIDR is
   * its own, because that CIDR may belong to another node.
   */
  isRestored: v.optional(v.literal(true)),
  /** Cluster-wide settings, identical on all nodes. */
  settings: clusterSettingsSchema,
  /** The last known list of servers. */
  servers: v.array(serverAddressSchema),
  /** The DNS name or NAT address that the node joined through. Used as a fallback when no known server is reachable. */
  entry: v.optional(v.object({ address: v.string(), port: v.number() })),
  /** The cluster's floating API address, as this server last saw it. */
  apiAddress: v.optional(v.object({ address: v.string(), port: v.number() })),
  /** `/etc/machine-id` at the first start. Used to reject a copy of the data directory on another machine. */
  machineId: v.optional(v.string()),
  /** The node has permanently left the cluster. */
  hasLeft: v.optional(v.literal(true)),
});
export type NodeFileCluster = Infer<typeof nodeFileClusterSchema>;

export const nodeFileSchema = v.object({
  /**
   * The highest cluster format that this node has written, which a binary must support to use the data directory. It
   * exceeds `cluster.format` after the node has joined a cluster with a lower one.
   */
  format: v.number(),
  nodeName: v.string(),
  podCidr: v.string(),
  serviceCidr: v.string(),
  runtime: v.string(),
  dnsAddress: v.string(),
  apiPort: v.number(),
  /** The HTTP proxy's HTTPS port, which commands use to print URLs. Defaults to 443. */
  httpsPort: v.optional(v.number()),
  /** Whether the node creates network devices and firewall rules on its machine. */
  dataplane: v.boolean(),
  server: v.string(),
  /** Names and addresses at which other machines can reach the API, best first. */
  publicHosts: v.optional(v.array(v.string())),
  /** The container log directory. After a restore, it is absent until the first start. */
  podLogsDir: v.optional(v.string()),
  /** The directory under which CSI drivers mount volumes. Absent whenever `podLogsDir` is. */
  driverDir: v.optional(v.string()),
  /** The data directory's path at the last start. Runtimes find their containers by that spelling. */
  lastDataDir: v.optional(v.string()),
  /** The total shutdown grace period, which `agent stop` also needs when the agent is down. */
  shutdownMs: v.optional(v.number()),
  /**
   * This node's pod CIDRs, one per IP family, separated by a comma. Absent until assigned, and with the simulated
   * runtime.
   */
  nodePodCidr: v.optional(v.string()),
  cluster: nodeFileClusterSchema,
  /** Endpoints of an external etcd. Absent if the store is embedded. */
  datastore: v.optional(v.array(v.string())),
});
export type NodeFile = Infer<typeof nodeFileSchema>;

/** Returns undefined on the first start. */
export function readNodeFile(path: string): NodeFile | undefined {
  let text: string | undefined;
  try {
    text = readMirroredFile(path, isNodeFileValid);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EACCES") {
      throw new ConfigError(`${path} belongs to another user; run this with sudo`, { cause: error });
    }
    throw error;
  }
  return text === undefined ? undefined : parseNodeFile(path, text);
}

/** A file in another version's format counts as valid, so that it is never replaced. */
export function isNodeFileValid(text: string): boolean {
  try {
    parseNodeFile("", text);
    return true;
  } catch (error) {
    return !(error instanceof ConfigError);
  }
}

export function parseNodeFile(path: string, text: string): NodeFile {
  try {
    return decodeVersionedJson("dataDirectory", nodeFileSchema, text, path);
  } catch (cause) {
    if (!(cause instanceof SchemaError)) throw cause;
    throw new ConfigError(
      `${path} is damaged (${cause.problem}); restore it, or choose another --data-dir. ` +
        `On a single server, "agent recover --data-dir ${shellQuoteIfNeeded(dirname(path))}" shows what can be saved`,
      { cause },
    );
  }
}

/**
 * Throws ConfigError if the node name or CIDRs differ from the first start, because they would no longer match the
 * node's API objects.
 */
export function checkNodeFile(path: string, file: NodeFile, config: NodeConfig): void {
  const fixed = [
    ["--node-name", file.nodeName, config.nodeName],
    // A restored node takes its CIDRs from the backup, and may be started by `agent join`, which lacks these flags.
    ...(file.cluster.clusterInit && !file.cluster.isRestored
      ? ([
          ["--pod-cidr", file.podCidr, config.podCidr],
          ["--service-cidr", file.serviceCidr, config.serviceCidr],
        ] as const)
      : []),
  ] as const;
  if ((file.datastore === undefined) !== (config.datastore === undefined)) {
    const was = file.datastore === undefined ? "an embedded store" : `the store at ${file.datastore.join(", ")}`;
    const how = file.datastore === undefined ? "omit --datastore-endpoint" : "specify it with --datastore-endpoint";
    throw new ConfigError(`the data in ${dirname(path)} was created with ${was}; ${how}, or choose another --data-dir`);
  }
  checkCluster(path, file, config);
  checkPodNetwork(path, file, config);
  for (const [flag, before, now] of fixed) {
    if (before === now) continue;
    throw new ConfigError(
      `the data in ${dirname(path)} was created with ${flag} ${before}, not ${now}; pass ${flag} ${before}, or choose another --data-dir`,
    );
  }
}

/** A node that rejoins with a token is checked by the cluster that it joins. */
function checkPodNetwork(path: string, { cluster }: NodeFile, config: NodeConfig): void {
  const was = cluster.settings.podNetwork ?? "built-in";
  if (cluster.hasLeft || (requiredPodNetwork(config) ?? was) === was) return;
  const flags = was === "cni" ? "--pod-network, --remote and --allow-routing-from" : "--pod-network cni";
  throw new ConfigError(
    `the cluster in ${dirname(path)} was created with the ${was} pod network, which cannot be changed; omit ${flags}`,
  );
}

function checkCluster(path: string, { cluster }: NodeFile, { join }: NodeConfig): void {
  const root = dirname(path);
  if (cluster.hasLeft && join?.token === undefined) {
    throw new NodeLeftError(
      `this node has left its cluster; to join a cluster and keep its volumes, run "agent join SERVER --token-file FILE --data-dir ${shellQuoteIfNeeded(root)}"`,
    );
  }
  const here = readMachineId();
  if (cluster.machineId !== undefined && here !== undefined && cluster.machineId !== here) {
    throw new ConfigError(
      `the data in ${root} belongs to another machine, and two copies of one node would damage the cluster. Join this ` +
        `machine as a separate node or, if the system was reinstalled or the other machine is gone, run: ` +
        `sed -i '/machineId/s/${cluster.machineId}/${here}/' '${path}'`,
    );
  }
}

/** Returns undefined on machines without an id. */
export function readMachineId(): string | undefined {
  try {
    const id = readFileSync("/etc/machine-id", "utf8").trim();
    return id === "" || id === "uninitialized" ? undefined : id;
  } catch {
    return undefined;
  }
}

/** Writes only if the content changed, so that a node can start on a full disk. */
export function writeNodeFile(path: string, file: NodeFile): void {
  const text = `${JSON.stringify(file, undefined, 2)}\n`;
  if (readMirroredFile(path, isNodeFileValid) !== text) replaceFileSync(path, text);
}
