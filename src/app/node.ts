/**
 * Starts a node. Whether it is a server or a worker is decided when it makes or joins a cluster, and is stored in
 * `node.json`. Later starts use that file.
 */
import { join } from "node:path";
import { formats, type World } from "#lib/base/index.ts";
import { createSystemWorld, systemRandom } from "#lib/base/io.ts";
import { setOutOfMemoryScore } from "#lib/linux/io.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { randomIdentity } from "#store/member/index.ts";
import { localServer } from "./config/addresses.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { ConfigError } from "./config/config-error.ts";
import { joinCluster, UnansweredJoin } from "./membership/join-client.ts";
import { joiningKeys, removeWorkerKeys } from "./membership/worker-certificates.ts";
import {
  type NodeFile,
  type NodeFileCluster,
  readMachineId,
  readNodeFile,
  writeNodeFile,
  writePrivate,
} from "./config/node-file.ts";
import { RunningParts } from "./running-parts.ts";
import { releaseMemoryWhenIdle } from "./supervision/release-memory.ts";
import { Supervisor } from "./supervision/supervisor.ts";
import type { TrialEnd } from "./upgrade/trial-protocol.ts";
import { type DataPaths, dataPaths } from "./config/paths.ts";
import { type PreflightResult, preflight, usesDataplane } from "./preflight/preflight.ts";

/**
 * Why a node must stop: it has `left` its cluster. Or it must start again, because it was `promoted` from worker to
 * server, its certificates were `renewed`, or a part `failed` that cannot be restarted alone. In an upgrade, it
 * makes way for the `trial` of another program; on trial it ends as `proven` or `rejected`.
 */
export type EndReason = "left" | "promoted" | "renewed" | "failed" | "trial" | TrialEnd;

/** Receives each part that has started. `agent up` prints them. */
export interface NodeReport {
  readonly onPart: (name: string, value: string) => void;
}

export interface RunningNode {
  readonly role: "server" | "worker";
  readonly over: Promise<EndReason>;
  /** Stops all parts. Containers, rules and devices stay. */
  stop(): Promise<void>;
}

/** What servers and workers need to start. */
export interface StartContext {
  /** Settings of the cluster replace those of the flags. */
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly world: World;
  /** `node.json` at the start. */
  readonly node: NodeFile;
  /** The data directory was empty. */
  readonly isFirstStart: boolean;
  readonly parts: RunningParts;
  readonly supervisor: Supervisor;
  readonly report: NodeReport;
  /** `node.json` at present. The functions below change it. */
  nodeFile(): NodeFile;
  setPodCidr(podCidr: string): void;
  setServers(servers: readonly ServerAddress[]): void;
  /** The node has left its cluster. */
  setLeft(): void;
  /** At the next start, the node is a server. */
  setServer(memberId: number): void;
  /** The parts of this node use certificates that were replaced. */
  setRenewed(): void;
  readonly stopForUpgrade: (why: "trial" | TrialEnd) => void;
}

export async function startNode(given: NodeConfig, report: NodeReport): Promise<RunningNode> {
  const world = createSystemWorld({ level: given.logLevel });
  const paths = dataPaths(given.dataDirectory);
  const checked = await preflight(given);
  // Upstream's kubelet has this score, too. Containers get scores of their own.
  setOutOfMemoryScore(-999);

  const parts = new RunningParts(world);
  parts.add("claim", async () => checked.release());
  const over = Promise.withResolvers<EndReason>();
  const supervisor = new Supervisor({
    world,
    onUnknown(error) {
      world.log.error("an unexpected error", { error });
      over.resolve("failed");
    },
  });
  const ignoreErrors = supervisor.handleUncaughtErrors();
  parts.add("supervisor", async () => ignoreErrors());
  try {
    const node = readNodeFile(paths.node) ?? (await newNode(given, paths));
    const config = { ...given, ...node.cluster.settings };
    // Written before anything else is made, so that `agent reset` can undo an incomplete first start.
    writeNodeFile(paths.node, node);
    const { isFirstStart } = checked;
    const context = contextOf({ config, paths, world, node, isFirstStart, parts, supervisor, report }, over.resolve);
    const { role } = node.cluster;
    const start = async (): Promise<void> => {
      if (role === "worker") return (await import("./worker.ts")).startWorker(context);
      await (await import("./server.ts")).startServer(context);
      removeWorkerKeys(paths.pki);
    };
    const failed = new Promise<never>((_, reject) => {
      void over.promise.then((why) => {
        if (why === "failed") reject(new Error("the node did not start; the log says why"));
      });
    });
    await Promise.race([start(), failed]);
    releaseMemoryWhenIdle();
    return { role, over: over.promise, stop: () => parts.stop() };
  } catch (error) {
    await parts.stop();
    if (checked.isFirstStart) await undo(given, checked, world);
    throw error;
  }
}

function contextOf(
  of: Pick<StartContext, "config" | "paths" | "world" | "node" | "isFirstStart" | "parts" | "supervisor" | "report">,
  onOver: (why: EndReason) => void,
): StartContext {
  let current: NodeFile = { ...of.node, ...fileOf(of.config, of.node.cluster) };
  const change = (next: NodeFile): void => {
    if (JSON.stringify(next) === JSON.stringify(current)) return;
    current = next;
    writeNodeFile(of.paths.node, current);
  };
  return {
    ...of,
    nodeFile: () => current,
    setPodCidr: (nodePodCidr) => change({ ...current, nodePodCidr }),
    setServers: (servers) => change({ ...current, cluster: { ...current.cluster, servers } }),
    setLeft: () => {
      change({ ...current, cluster: { ...current.cluster, hasLeft: true } });
      onOver("left");
    },
    setServer: (memberId) => {
      change({ ...current, cluster: { ...current.cluster, role: "server", memberId } });
      onOver("promoted");
    },
    setRenewed: () => onOver("renewed"),
    stopForUpgrade: onOver,
  };
}

async function newNode(config: NodeConfig, paths: DataPaths): Promise<NodeFile> {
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
  const keys = joiningKeys(paths.pki);
  const answer = await joinCluster(config, config.join, keys).catch((error: unknown) => {
    if (keys.areNew && !(error instanceof UnansweredJoin)) removeWorkerKeys(paths.pki);
    throw error;
  });
  const { role, clusterId, memberId, settings, servers, files } = answer;
  if (role === "server") checkStore(config, memberId);
  for (const [path, text] of Object.entries(files)) writePrivate(join(paths.root, path), text);
  const cluster: NodeFileCluster = { clusterId, role, memberId, isFounder: false, settings, servers, ...machine };
  return fileOf({ ...config, ...settings }, cluster);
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
