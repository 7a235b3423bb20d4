/**
 * Starts a node. Whether it is a server or a worker is decided when it makes or joins a cluster, and is stored in
 * `node.json`. Later starts use that file.
 */
import { join } from "node:path";
import { joiningKeys, removeWorkerKeys } from "#cluster/certificates/index.ts";
import { joinCluster, UnansweredJoin } from "#cluster/membership/index.ts";
import { formats, type IpFamily, joinHostPort, type World } from "#lib/base/index.ts";
import { createSystemWorld, systemRandom, writePrivate } from "#lib/base/io.ts";
import { setOutOfMemoryScore } from "#lib/linux/io.ts";
import { openPkiFolder } from "#lib/pki/index.ts";
import type { JoinAnswer, JoinRequest } from "#store/cluster/index.ts";
import { randomIdentity } from "#store/member/index.ts";
import { endNode, type EndReason, nodeIdentity } from "./common/node.ts";
import type { Environment } from "./components/component.ts";
import { handleUncaughtErrors } from "./components/escaped-errors.ts";
import { ComponentRunner } from "./components/runner.ts";
import { localServer, nodeAddress } from "./config/addresses.ts";
import { ConfigError } from "./config/config-error.ts";
import type { JoinConfig, NodeConfig } from "./config/node-config.ts";
import { type NodeFile, type NodeFileCluster, readMachineId, readNodeFile, writeNodeFile } from "./config/node-file.ts";
import { NodeIdentity } from "./config/node-identity.ts";
import { dataPaths, type DataPaths } from "./config/paths.ts";
import { kubernetesVersion } from "./config/version.ts";
import { preflight, type PreflightResult, usesDataplane } from "./preflight/preflight.ts";
import { releaseMemoryWhenIdle } from "./subprocesses/release-memory.ts";

export interface RunningNode {
  readonly role: "server" | "worker";
  readonly over: Promise<EndReason>;
  /** Stops all components. Containers, rules and devices stay. */
  stop(): Promise<void>;
}

/** Each role loads only its own code. */
const componentsOf = {
  server: async () => (await import("./server.ts")).serverComponents,
  worker: async () => (await import("./worker.ts")).workerComponents,
};

/** `print` receives the lines that say what has started. A first start that fails removes everything that it has made. */
export async function startNode(given: NodeConfig, print: Environment["print"]): Promise<RunningNode> {
  const world = createSystemWorld({ level: given.logLevel });
  const paths = dataPaths(given.dataDirectory);
  const checked = await preflight(given);
  // Upstream's kubelet has this score, too. Containers get scores of their own.
  setOutOfMemoryScore(-999);

  const stack = new AsyncDisposableStack();
  stack.defer(checked.release);
  const over = Promise.withResolvers<EndReason>();
  const failed = Promise.withResolvers<Error>();
  const onFatal = (error: unknown): void => {
    world.log.error("an unexpected error", { error });
    over.resolve("failed");
    failed.resolve(new Error("the node did not start; the log says why"));
  };
  stack.defer(handleUncaughtErrors(onFatal));
  try {
    const file = readNodeFile(paths.node) ?? (await newNode(world, given, paths));
    // It is written before anything else is made, so that `agent reset` can undo an incomplete first start.
    writeNodeFile(paths.node, file);
    const { role, settings } = file.cluster;
    const config = { ...given, ...settings };
    const runner = new ComponentRunner({ place: "agent", environment: { world, config, paths, print }, onFatal });
    stack.defer(() => runner.stop());
    runner.provide(nodeIdentity, new NodeIdentity(paths.node, { ...file, ...fileOf(config, file.cluster) }, checked));
    runner.provide(endNode, over.resolve);
    const components = await componentsOf[role]();
    const failure = await Promise.race([runner.start(components), failed.promise]);
    if (failure !== undefined) throw failure;
    if (role === "server") removeWorkerKeys(openPkiFolder(paths.pki));
    releaseMemoryWhenIdle();
    return { role, over: over.promise, stop: () => stack.disposeAsync() };
  } catch (error) {
    await stack.disposeAsync();
    if (checked.isFirstStart) await undo(given, checked, world);
    throw error;
  }
}

/** Founds a cluster, or joins the one that `config` names. */
async function newNode(world: World, config: NodeConfig, paths: DataPaths): Promise<NodeFile> {
  const machineId = readMachineId();
  const machine = machineId === undefined ? {} : { machineId };
  if (config.join === undefined) {
    const { clusterId, memberId } = randomIdentity(systemRandom);
    const { podCidr, serviceCidr, dnsAddress, clusterDomain, nodePorts } = config;
    const settings = { podCidr, serviceCidr, dnsAddress, clusterDomain, nodePorts };
    const id = config.datastore === undefined ? memberId : 0;
    return fileOf(config, {
      clusterId,
      role: "server",
      memberId: id,
      isFounder: true,
      settings,
      servers: [],
      ...machine,
    });
  }
  const answer = await askToJoin(world, config, config.join);
  const { role, clusterId, memberId, settings, servers, files } = answer;
  if (role === "server") checkStore(config, memberId);
  for (const [path, text] of Object.entries(files)) writePrivate(join(paths.root, path), text);
  const cluster: NodeFileCluster = { clusterId, role, memberId, isFounder: false, settings, servers, ...machine };
  return fileOf({ ...config, ...settings }, cluster);
}

async function askToJoin(world: World, config: NodeConfig, { peer, token }: JoinConfig): Promise<JoinAnswer> {
  const folder = openPkiFolder(dataPaths(config.dataDirectory).pki);
  const keys = joiningKeys(folder);
  const describeNode = (families: readonly IpFamily[]): JoinRequest["node"] => {
    const address = nodeAddress(config, families);
    return {
      name: config.nodeName,
      wants: config.role,
      address,
      apiPort: config.apiPort,
      zone: config.labels["topology.kubernetes.io/zone"] ?? "",
      peerAddress: joinHostPort(address, config.peerPort),
    };
  };
  try {
    return await joinCluster({ world, peer, token, keys, version: kubernetesVersion, describeNode });
  } catch (error) {
    if (keys.areNew && !(error instanceof UnansweredJoin)) removeWorkerKeys(folder);
    throw error;
  }
}

/** All servers of a cluster must use the same kind of store. */
function checkStore(config: NodeConfig, memberId: number): void {
  if (memberId === 0 && config.datastore === undefined) {
    throw new ConfigError("this cluster keeps its store in an external etcd; name it with --datastore-endpoint");
  }
  if (memberId !== 0 && config.datastore !== undefined) {
    throw new ConfigError("the servers of this cluster keep its store themselves; leave out --datastore-endpoint");
  }
}

function fileOf(config: NodeConfig, cluster: NodeFileCluster): NodeFile {
  const { nodeName, podCidr, serviceCidr, runtime, dnsAddress, apiPort, podLogs, driverDir } = config;
  const dataplane = usesDataplane(config);
  const server = localServer(config);
  const datastore = config.datastore && { datastore: config.datastore.endpoints };
  return {
    format: formats.dataDirectory.writes,
    nodeName,
    podCidr,
    serviceCidr,
    runtime,
    dnsAddress,
    apiPort,
    httpsPort: config.httpsPort === 443 ? undefined : config.httpsPort,
    dataplane,
    server,
    podLogs,
    driverDir,
    cluster,
    ...datastore,
  };
}

/** Logs a failure here only, because the error of the start is more important. */
async function undo(config: NodeConfig, { made }: PreflightResult, world: World): Promise<void> {
  const { undoFirstStart } = await import("./offline/reset.ts");
  await undoFirstStart(config.dataDirectory, made).catch((error: unknown) => {
    world.log.warn(`not everything could be removed; run "agent reset --data-dir ${config.dataDirectory}"`, { error });
  });
}
