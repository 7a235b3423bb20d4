/** Builds the `node.json` of a node that creates or joins a cluster. */
import { lookup } from "node:dns/promises";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { loadOrCreateJoinKeys, removeWorkerKeys } from "#cluster/certificates/index.ts";
import { joinCluster, JoinUnconfirmedError } from "#cluster/membership/index.ts";
import { locateServer } from "#cluster/reverse-tunnel/index.ts";
import { clusterFormats, type IpFamily, isIp, isLoopbackIp, joinHostPort, type World } from "#lib/base/index.ts";
import { renameDurablySync, replaceFileSync, systemRandom } from "#lib/base/io.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { type JoinResponse, type JoinRequest, joinVersion } from "#store/cluster/index.ts";
import { randomIdentity } from "#store/member/index.ts";
import { ConfigError } from "./config/config-error.ts";
import { firstUnusedPath } from "./config/data-directory/free-name.ts";
import { type NodeFile, type NodeFileCluster, readMachineId } from "./config/data-directory/node-file.ts";
import type { DataPaths } from "./config/data-directory/paths.ts";
import { requiredPodNetwork } from "./config/features.ts";
import { totalShutdownMs } from "./config/flags/pod-flags.ts";
import { localApiServerUrl, nodeAddress } from "./config/network/addresses.ts";
import { machineIpAddresses, withSourceAddressForPeer } from "./config/network/preferred-addresses.host.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { usesDataplane } from "./preflight/preflight.ts";
import { findCidrConflicts } from "./preflight/cidr-conflicts.ts";

export function bootstrapNodeFile(config: NodeConfig): NodeFile {
  const { clusterId, memberId } = randomIdentity(systemRandom);
  const { podCidr, serviceCidr, dnsAddress, clusterDomain, nodePorts, podNetwork } = config;
  return buildNodeFile(config, {
    clusterId,
    role: "server",
    memberId: config.datastore === undefined ? memberId : 0,
    clusterInit: true,
    format: clusterFormats.max,
    settings: {
      podCidr,
      serviceCidr,
      dnsAddress,
      clusterDomain,
      nodePorts,
      ...(podNetwork === "cni" && { podNetwork }),
    },
    servers: [],
    ...thisMachine(),
  });
}

export interface JoinContext {
  readonly world: World;
  /** `config.join` identifies the cluster to join. */
  readonly config: NodeConfig;
  /** The keys and certificates are written here. */
  readonly paths: DataPaths;
  readonly proveFormerKeys?: (text: string) => readonly string[];
}

export async function joinAsNewNode(
  joining: JoinContext,
): Promise<{ readonly file: NodeFile; readonly answer: JoinResponse }> {
  const { config, paths } = joining;
  const answer = await askToJoin(joining);
  const { role, clusterId, memberId, settings, files } = answer;
  if (role === "server") checkStore(config, memberId);
  checkServerAddresses(config, answer);
  checkRanges({ ...config, ...settings });
  // Existing keys may be the only ones for the Secrets in a backup, so keep them.
  const { encryptionKeys } = paths;
  if (existsSync(encryptionKeys) && readFileSync(encryptionKeys, "utf8") !== files[basename(encryptionKeys)]) {
    renameDurablySync(encryptionKeys, firstUnusedPath(`${encryptionKeys}.kept`));
  }
  for (const [path, text] of Object.entries(files)) replaceFileSync(join(paths.root, path), text);
  if (answer.awaitsPeering) {
    joining.world.log.warn(
      `this node starts as a worker. It becomes a server once it and all servers can connect to each other on port ${config.peerPort}/tcp. ` +
        "Behind NAT, that requires port forwarding and --node-external-ip",
    );
  }
  const located = await locateServers(joining, answer.servers);
  const cluster: NodeFileCluster = {
    clusterId,
    role,
    memberId,
    clusterInit: false,
    format: answer.clusterFormat,
    settings,
    ...located,
    ...thisMachine(),
  };
  return { file: buildNodeFile({ ...config, ...settings }, cluster), answer };
}

/**
 * Finds the addresses at which this machine can reach the servers. The peer given to `agent join` may be the only one
 * that works.
 */
export async function locateServers(
  { world: { clock }, config, paths }: JoinContext,
  listed: JoinResponse["servers"],
): Promise<Pick<NodeFileCluster, "servers" | "entry">> {
  const { peer } = config.join!;
  const isPeer = ({ address, port }: typeof peer): boolean => address === peer.address && port === peer.port;
  const options = {
    clock,
    ca: openPkiDirectory(paths.pki).read("ca.crt"),
    entry: listed.some(isPeer) ? undefined : peer,
  };
  const servers = await Promise.all(
    listed.map((each) => (each.name === config.nodeName ? each : locateServer(each, options))),
  );
  const isNeeded = !isIp(peer.address) || servers.some((each) => each.advertised && isPeer(each));
  return { servers, entry: isNeeded ? peer : undefined };
}

function thisMachine(): Pick<NodeFileCluster, "machineId"> {
  const machineId = readMachineId();
  return machineId === undefined ? {} : { machineId };
}

/**
 * Rejects a server that advertises one of this machine's addresses. With Vagrant and VirtualBox, every machine's first
 * interface has the same address.
 */
function checkServerAddresses(config: NodeConfig, { servers, observedAddress }: JoinResponse): void {
  const own = machineIpAddresses();
  const { address: peer } = config.join!.peer;
  // Several nodes can run on one machine.
  if (!isIp(peer) || isLoopbackIp(peer) || own.includes(peer)) return;
  // Behind NAT, another site may well use the same addresses.
  if (observedAddress !== undefined && !own.includes(observedAddress)) return;
  const twin = servers.find(({ name, address }) => name !== config.nodeName && own.includes(address));
  if (twin === undefined) return;
  throw new ConfigError(
    `the server ${twin.name} advertises ${twin.address}, which is also an address of this machine; ` +
      `start that server with --advertise and an address that this machine can reach, such as ${peer}, and join again`,
  );
}

/**
 * Checks that the cluster's CIDRs do not overlap this machine's networks. This can only be done now, because a node
 * learns those CIDRs when it is admitted. Addresses on `lo` and on pod network devices are ignored, because they are left
 * over from an earlier kubun node.
 */
function checkRanges(config: NodeConfig): void {
  const clash =
    usesDataplane(config) &&
    findCidrConflicts(config).find(({ device }) => !/^(lo$|kub|cilium_|cni|flannel)/.test(device));
  if (!clash) return;
  throw new ConfigError(
    `${clash.message}, so the node would cut this machine off; move that device's network to another range and join again, ` +
      `or run "agent member remove ${config.nodeName}" on a server`,
  );
}

async function askToJoin({ world, config: given, paths, proveFormerKeys }: JoinContext): Promise<JoinResponse> {
  const { peer, token = "" } = given.join!;
  const dialedAddress = (await lookup(peer.address).catch(() => undefined))?.address;
  const config = withSourceAddressForPeer(given, dialedAddress);
  const directory = openPkiDirectory(paths.pki);
  const keys = loadOrCreateJoinKeys(directory);
  const describeNode = (families: readonly IpFamily[]): JoinRequest["node"] => {
    const address = nodeAddress(config, families);
    return {
      name: config.nodeName,
      requestedRole: config.isRemote ? "worker" : config.role,
      address,
      apiPort: config.apiPort,
      zone: config.labels["topology.kubernetes.io/zone"] ?? "",
      peerAddress: joinHostPort(address, config.peerPort),
      dialedAddress,
      podNetwork: requiredPodNetwork(config),
    };
  };
  try {
    return await joinCluster({ world, peer, token, keys, proveFormerKeys, version: joinVersion, describeNode });
  } catch (error) {
    if (keys.areNew && !(error instanceof JoinUnconfirmedError)) removeWorkerKeys(directory);
    throw error;
  }
}

/** All servers of a cluster must use the same kind of store. */
function checkStore(config: NodeConfig, memberId: number): void {
  if (memberId === 0 && config.datastore === undefined) {
    throw new ConfigError("this cluster keeps its store in an external etcd; specify it with --datastore-endpoint");
  }
  if (memberId !== 0 && config.datastore !== undefined) {
    throw new ConfigError("this cluster uses the embedded store; omit --datastore-endpoint");
  }
}

export function buildNodeFile(config: NodeConfig, cluster: NodeFileCluster): NodeFile {
  const { nodeName, podCidr, serviceCidr, runtime, dnsAddress, apiPort, podLogsDir, driverDir } = config;
  const dataplane = usesDataplane(config);
  const server = localApiServerUrl(config);
  const datastore = config.datastore && { datastore: config.datastore.endpoints };
  return {
    format: cluster.format ?? clusterFormats.min,
    nodeName,
    podCidr,
    serviceCidr,
    runtime,
    dnsAddress,
    apiPort,
    httpsPort: config.httpsPort === 443 ? undefined : config.httpsPort,
    dataplane,
    server,
    podLogsDir,
    driverDir,
    lastDataDir: config.dataDirectory,
    shutdownMs: totalShutdownMs(config.kubelet.shutdownPeriods),
    cluster,
    ...datastore,
  };
}
