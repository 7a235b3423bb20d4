/**
 * `agent status`: shows node and cluster health. Node status comes from the data directory and the admin socket, so it
 * is available even if the API server is down. Exits with 1 if there is a problem.
 */
import { accessSync, constants } from "node:fs";
import { hostname } from "node:os";
import {
  formatHumanDuration,
  internalAddressOf,
  isConditionTrue,
  isNodeSilent,
  isReason,
  podSummary,
} from "#api/index.ts";
import {
  describeFilteredPort,
  type FilteredPort,
  findFilteredPorts,
  isSuspended,
  podNetworkPathsOf,
  type PodPath,
  serverNetworkPathsOf,
  type ServerPath,
} from "#api/kubun/index.ts";
import { type CoreClusterState, type Problem, type ProblemCatalog, selectProblems } from "#api/problems/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import {
  type AgentStatus,
  callAdminSocket,
  probeReadyz,
  dataPaths,
  explainMissingNode,
  type NodeFile,
  readNodeFile,
  type ReplicaStatus,
} from "#app/index.ts";
import {
  type ConnectionOptions,
  withOptionalTimeout,
  locateNode,
  openSession,
  type Session,
} from "#cli/connection/index.ts";
import {
  type CommandDefinition,
  defineCommand,
  describeError,
  type Io,
  type OptionsOf,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { formatUserCommand, formatData, formatTable, isDataFormat, wrapParagraph } from "#cli/output/index.ts";
import { errorMessage, formatBytes, raceTimeout } from "#lib/base/index.ts";
import { explainAgentFailure } from "./agent-failure.ts";
import { readClusterState } from "./cluster-state.ts";
import { formatPodNetworkPaths } from "./format-pod-paths.ts";
import { formatProblem } from "./format-problem.ts";
import { hasKubeconfig, readWorkerState, type ServerStatusRow } from "./worker-state.ts";

const syntax = defineCommand(
  "status",
  "show what is wrong, and what to do",
  "Show the health of this machine's node and of the cluster: what is wrong, since when, and what to do. With " +
    "-n, only the objects of one namespace. Also works when the API is down. Exits with 1 if there is a problem.",
)
  .option("--history", "list the past week's problems, crashes, releases, reboots and alerts")
  .option("--since <time>", "with --history, start at an age such as 12h or 2d, or a time such as 03:00")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent status", "agent status -o json", "agent status --history --since 12h");

type Options = OptionsOf<typeof syntax>;

export const statusCommand = (catalog: ProblemCatalog): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => status(io, catalog, ...input));

export interface NodeStatus {
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly runtime: string;
  readonly server: string;
  /** Absent if no agent is running on the data directory, or the user cannot access its admin socket. */
  readonly agent?: AgentStatus;
  /** Only servers have a replica of the store. Its status is available without a quorum. */
  readonly replica?: ReplicaStatus;
  readonly problem?: string;
}

export interface ClusterStatus {
  readonly server: string;
  /** The floating API address, while a server holds it. */
  readonly apiAddress?: { readonly address: string; readonly holder: string };
  readonly version: string;
  readonly ready: boolean;
  /** The /readyz checks that failed. */
  readonly failing: readonly string[];
  /** The server has no leader, so node and pod data may be outdated. */
  readonly stale: boolean;
  /** Set if the cluster has several nodes but only one voter, which is a single point of failure. */
  readonly onlyVoter?: string;
  /** Workers that cannot be promoted to servers until they can connect to and from every server. */
  readonly awaitingPeering?: readonly string[];
  readonly nodes: readonly NodeStatusRow[];
  /** Published ports that no rule of their node's firewall names. That may be intended, so it is no problem. */
  readonly filteredPorts?: readonly FilteredPort[];
  /** Lists that could not be read, so their problems are unknown. */
  readonly unread: readonly string[];
  readonly pods: { readonly running: number; readonly total: number; readonly notReady: readonly PodStatusRow[] };
}

export interface NodeStatusRow {
  readonly name: string;
  readonly ready: boolean;
  readonly cordoned?: true;
  readonly address: string;
  readonly version: string;
  readonly runtime: string;
  /** Connection paths between this node and each other server. */
  readonly serverPaths?: readonly ServerPath[];
  /** Paths from this node's pods to pods on other nodes. Absent in a single-node cluster. */
  readonly podNetwork?: readonly PodPath[];
}

export interface PodStatusRow {
  readonly name: string;
  readonly status: string;
}

export interface WorkerStatus extends Pick<NodeStatusRow, "podNetwork"> {
  readonly servers: readonly ServerStatusRow[];
  /** Whether a request from this node that needs a quorum succeeded. */
  readonly reachesApi: boolean;
  /** Pod counts for this node. */
  readonly pods?: ClusterStatus["pods"];
}

export interface StatusReport {
  readonly healthy: boolean;
  /** Absent if this machine has no node, or --kubeconfig points to another cluster. */
  readonly node?: NodeStatus;
  readonly cluster?: ClusterStatus;
  /** Replaces `cluster` on a worker without a kubeconfig. */
  readonly worker?: WorkerStatus;
  /** Why `cluster` is absent. */
  readonly problem?: string;
  /** Root causes. The problems that they cause are in their `consequences`. */
  readonly problems: readonly ExplainedProblem[];
}

export interface ExplainedProblem extends Problem {
  readonly what: string;
  readonly remedy: string;
  readonly consequences?: readonly ExplainedProblem[];
}

const answerWithinMs = 5000;
/** A hung local agent delays the request to the cluster by this much. */
const localAnswerMs = 1000;
/** Listing takes longer in a large cluster. */
const listsWithinMs = 30_000;

async function status(io: Io, catalog: ProblemCatalog, options: Options): Promise<number> {
  if (options.history) {
    await (await import("#features/monitoring/cli/timeline.ts")).showTimeline(io, catalog, options);
    return 0;
  }
  if (options.since !== undefined) throw new UsageError("--since needs --history");
  const found = await withProgress(io, "querying the node and the cluster", () => collectStatus(io, catalog, options));
  if (isDataFormat(options.output)) io.out(formatData(found, options.output));
  else io.out(formatStatus(catalog, found, Date.now()));
  return found.healthy ? 0 : 1;
}

export async function collectStatus(
  io: Io,
  catalog: ProblemCatalog,
  options: ConnectionOptions,
): Promise<StatusReport> {
  const { dataDirectory, connection } = locateNode(options);
  const { file, damage } = readLocalNodeFile(dataDirectory);
  const kubeconfigs = { chosen: options.kubeconfig, implied: connection.kubeconfig };
  if (file?.cluster.role === "worker" && !hasKubeconfig(kubeconfigs)) return workerStatus(catalog, dataDirectory, file);
  const localStatus = nodeStatus(dataDirectory, file, damage);
  const [node, { cluster, problem, state, unread, lacksKubeconfig, tenantNamespace }] = await Promise.all([
    localStatus,
    askCluster(),
  ]);
  if (tenantNamespace !== undefined) {
    io.error(`Warning: you may not read all namespaces, so only ${tenantNamespace} is checked; -n selects another\n`);
    return collectStatus(io, catalog, { ...options, namespace: tenantNamespace });
  }
  // Fall back to the local replica's member list if the API is unavailable.
  const members = state?.members ?? node?.replica?.members ?? [];
  const isLeaderless = node?.replica?.leader === "";
  const readyServers = isLeaderless && file ? await findReadyServers(file) : undefined;
  // If the local node is stopped, the kubeconfig may point to an unrelated cluster.
  const isUnrelated = !node?.agent && state?.nodes?.every(({ metadata }) => metadata.name !== node?.nodeName);
  const localNode = node && !isUnrelated ? { ...localStateOf(node, file), readyServers } : undefined;
  const notReady = cluster?.ready === false ? `not ready: ${cluster.failing.join("; ") || "/readyz fails"}` : undefined;
  // A store without a leader explains every failed request, and without a kubeconfig no request was sent.
  const observed =
    isLeaderless || cluster?.stale || lacksKubeconfig ? {} : { apiFailure: problem ?? notReady, unread: unread ?? [] };
  const problems = explainAll(
    catalog,
    catalog.find({ ...state, members, localNode, ...observed }, { nowMs: Date.now(), namespace: options.namespace }),
  );
  const healthy = cluster !== undefined && cluster.ready && problems.length === 0;
  return { healthy, ...(node && { node }), ...(cluster && { cluster }), ...(problem && { problem }), problems };

  async function askCluster(): Promise<ClusterAnswer> {
    let session: Session | undefined;
    try {
      // A server that is cut off reports its own view, which the other servers would hide.
      const local = await raceTimeout(io.clock, localAnswerMs, { result: localStatus, late: undefined });
      session = await openSession(io, { ...connection, failsOver: local?.replica?.leader !== "" });
      return await clusterStatus(io, catalog, session, connection);
    } catch (error) {
      if (session && options.namespace === undefined && isReason(error, "Forbidden"))
        return { tenantNamespace: session.namespace };
      const timedOut = (error as Error).name === "TimeoutError";
      const why = timedOut ? "it did not answer in time" : describeError(error).replace(/^error: /, "");
      return { problem: why, lacksKubeconfig: session === undefined };
    }
  }
}

interface ClusterAnswer extends Pick<StatusReport, "cluster" | "problem"> {
  readonly state?: CoreClusterState;
  readonly unread?: readonly { readonly source: string; readonly cause: string }[];
  readonly lacksKubeconfig?: boolean;
  /** The kubeconfig's namespace, if the user may not read the whole cluster. */
  readonly tenantNamespace?: string;
}

function explainAll(catalog: ProblemCatalog, problems: readonly Problem[]): readonly ExplainedProblem[] {
  const explain = (problem: Problem): ExplainedProblem => ({ ...problem, ...catalog.explain(problem) });
  return catalog.groupByCause(problems).map(({ consequences, ...root }) => ({
    ...explain(root),
    ...(consequences && { consequences: consequences.map(explain) }),
  }));
}

/** Returns the names of the other servers that are ready. */
async function findReadyServers({ cluster: { servers } }: NodeFile): Promise<readonly string[]> {
  const answers = await Promise.all(servers.map(probeReadyz));
  return servers.filter((_, index) => answers[index] === 200).map(({ name }) => name);
}

/** Reports only node problems. Pod problems are attributed to workloads, which a worker is not allowed to read. */
async function workerStatus(catalog: ProblemCatalog, dataDirectory: string, file: NodeFile): Promise<StatusReport> {
  const [node, { servers, connection }] = await Promise.all([
    askKnownNode(dataDirectory, file),
    readWorkerState(dataDirectory, file),
  ]);
  const known = "node" in connection ? connection : undefined;
  const isCutOff = servers.every(({ problem }) => problem !== undefined);
  const ports = servers.map(({ name, address, problem }) => `${name} at ${address} ${problem}`).join("; ");
  const failure = "problem" in connection && node.agent && !node.agent.isStarting ? connection.problem : undefined;
  const disconnection = known === undefined && isCutOff ? ports : failure;
  const localNode = { ...localStateOf(node, file), disconnection };
  const state = known && { nodes: [known.node], pods: known.pods };
  const found = catalog.find({ ...state, localNode }, { nowMs: Date.now() });
  const problems = explainAll(
    catalog,
    found.filter(({ object }) => object.kind === "Node"),
  );
  const worker = {
    servers,
    reachesApi: known !== undefined,
    ...(known && { pods: summarizePods(known.pods, [known.node]), ...podNetworkOf(known.node) }),
  };
  return { healthy: worker.reachesApi && node.agent !== undefined && problems.length === 0, node, worker, problems };
}

/** `damage` explains why `node.json` is unusable. The result is empty if no node is visible to this user. */
function readLocalNodeFile(dataDirectory: string): { readonly file?: NodeFile | undefined; readonly damage?: string } {
  const path = dataPaths(dataDirectory).node;
  try {
    accessSync(path, constants.R_OK);
  } catch {
    const damage = explainMissingNode(dataDirectory);
    return damage === undefined ? {} : { damage };
  }
  try {
    return { file: readNodeFile(path) };
  } catch (error) {
    return { damage: errorMessage(error) };
  }
}

/** Returns undefined if the machine has no node. */
async function nodeStatus(
  dataDirectory: string,
  file: NodeFile | undefined,
  damage: string | undefined,
): Promise<NodeStatus | undefined> {
  if (file) return askKnownNode(dataDirectory, file);
  // An agent has no node.json while it joins, or after the file was deleted.
  const node = await askLocalAgent(dataDirectory, { nodeName: hostname(), runtime: "", server: "" });
  if (node.agent) return node;
  return damage === undefined ? undefined : { ...node, problem: damage };
}

async function askKnownNode(dataDirectory: string, file: NodeFile): Promise<NodeStatus> {
  const node = await askLocalAgent(dataDirectory, file);
  const problem = 'it has left its cluster; remove it with "agent uninstall" or "agent reset"';
  return file.cluster.hasLeft ? { ...node, problem } : node;
}

async function askLocalAgent(
  dataDirectory: string,
  { nodeName, runtime, server }: Pick<NodeFile, "nodeName" | "runtime" | "server">,
): Promise<NodeStatus> {
  const known = { dataDirectory, nodeName, runtime, server };
  try {
    const { agent, replica } = await callAdminSocket(
      { dataDirectory, signal: AbortSignal.timeout(answerWithinMs) },
      "status",
    );
    return { ...known, agent, ...(replica ? { replica } : {}) };
  } catch (error) {
    return { ...known, problem: (error as Error).message };
  }
}

function localStateOf({ nodeName: name, agent, dataDirectory, problem = "" }: NodeStatus, file: NodeFile | undefined) {
  const isDown = agent === undefined && !file?.cluster.hasLeft;
  const agentFailure = isDown ? explainAgentFailure(dataDirectory, problem) : undefined;
  return { name, components: agent?.components ?? [], agentFailure };
}

async function clusterStatus(
  io: Io,
  catalog: ProblemCatalog,
  { client, server, upstream }: Session,
  options: ConnectionOptions,
): Promise<ClusterAnswer> {
  const ask = (path: string) => client.raw(path, { signal: withOptionalTimeout(io.signal, answerWithinMs) });
  const version = (await (await ask("/version")).json()) as { gitVersion: string };
  const request = { namespace: options.namespace, signal: withOptionalTimeout(io.signal, listsWithinMs) };
  const { state, errors, isLeaderless } = await readClusterState(client, catalog, request);
  const readyz = isLeaderless
    ? { ready: false, text: "" }
    : await ask("/readyz?verbose").then(
        async (response) => ({ ready: true, text: await response.text() }),
        (error: Error) => ({ ready: false, text: error.message }),
      );
  if (errors.has("pods") && readyz.ready) throw errors.get("pods");
  const { members = [] } = state;
  const voters = members.filter(({ role }) => role === "leader" || role === "voter");
  const awaitingPeering = members.filter(({ awaitsPeering }) => awaitsPeering).map(({ name }) => name);
  // Other Kubernetes distributions do not serve kubun's API paths. They deny a tenant the path itself, where kubun
  // would name a resource.
  const isUnserved = (source: string, error: unknown) =>
    isReason(error, "NotFound") ||
    (catalog.sources[source]!.isPerNamespace &&
      !catalog.sources[source]!.isList &&
      isReason(error, "Forbidden") &&
      !error.status.details?.kind);
  const failures = [...errors].filter(([source, error]) => !isUnserved(source, error));
  // The view role cannot list Secrets. In one namespace, they are needed only to check the certificates of Ingresses.
  const needsSecrets = state.ingresses?.some(({ spec }) => spec?.tls?.some(({ secretName }) => secretName));
  // Checking one namespace must not require cluster-wide read permission.
  const isOutOfScope = (source: string, error: unknown) =>
    options.namespace !== undefined &&
    isReason(error, "Forbidden") &&
    (!catalog.sources[source]!.isPerNamespace || (source === "secrets" && !needsSecrets));
  const unread = failures
    .filter(([source, error]) => !isOutOfScope(source, error))
    .map(([source, error]) => ({ source, cause: errorMessage(error) }));
  const holder = members.find(({ apiAddress }) => apiAddress !== undefined);
  const filteredPorts = findFilteredPorts(state);
  const cluster: ClusterStatus = {
    server: upstream?.current ?? server,
    ...(holder && !isLeaderless && { apiAddress: { address: holder.apiAddress!, holder: holder.name } }),
    version: version.gitVersion,
    ready: readyz.ready,
    failing: readyz.text.split("\n").filter((line) => line.startsWith("[-]")),
    stale: isLeaderless,
    ...(voters.length === 1 && members.length > 1 && { onlyVoter: voters[0]!.name }),
    ...(awaitingPeering.length > 0 && { awaitingPeering }),
    nodes: summarizeNodes(state.nodes ?? []),
    ...(filteredPorts.length > 0 && { filteredPorts }),
    unread: failures.map(([source]) => source),
    pods: summarizePods(state.pods ?? [], state.nodes ?? []),
  };
  return { cluster, state, unread };
}

export function summarizeNodes(nodes: readonly Node[]): readonly NodeStatusRow[] {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  return nodes.map((node) => ({ ...nodeLine(node), ...podNetworkOf(node, names) }));
}

function nodeLine(node: Node): NodeStatusRow {
  const { status } = node;
  const serverPaths = serverNetworkPathsOf(node);
  return {
    name: node.metadata.name ?? "",
    ready: isConditionTrue(status?.conditions, "Ready"),
    ...(node.spec?.unschedulable && { cordoned: true as const }),
    address: internalAddressOf(node) ?? "",
    version: status?.nodeInfo?.kubeletVersion ?? "",
    runtime: status?.nodeInfo?.containerRuntimeVersion ?? "",
    ...(serverPaths.length > 0 && { serverPaths }),
  };
}

/** Omits peers that are not in `nodeNames`. A node publishes its paths with a delay, and not at all while it is down. */
function podNetworkOf(node: Node, nodeNames?: ReadonlySet<string>): Pick<NodeStatusRow, "podNetwork"> {
  const podNetwork = podNetworkPathsOf(node)
    .map((path) => ({ ...path, nodes: path.nodes.filter((name) => nodeNames?.has(name) ?? true) }))
    .filter(({ nodes, truncated }) => nodes.length > 0 || truncated);
  return podNetwork.length > 0 ? { podNetwork } : {};
}

/**
 * Pods that have ended or are being deleted do not count as not ready. A pod keeps the phase Running when its node dies,
 * so it counts as running only while that node responds.
 */
export function summarizePods(pods: readonly Pod[], nodes: readonly Node[]): ClusterStatus["pods"] {
  const silent = new Set<string | undefined>(nodes.filter(isNodeSilent).map(({ metadata }) => metadata.name));
  const isRunning = (pod: Pod) =>
    pod.status?.phase === "Running" && !isSuspended(pod) && !silent.has(pod.spec.nodeName);
  const live = pods.filter((pod) => pod.status?.phase !== "Succeeded" && pod.status?.phase !== "Failed");
  const notReady = live.filter(
    (pod) => !isConditionTrue(pod.status?.conditions, "Ready") && !pod.metadata.deletionTimestamp,
  );
  return {
    running: live.filter(isRunning).length,
    total: live.length,
    notReady: notReady.map((pod) => ({
      name: `${pod.metadata.namespace}/${pod.metadata.name}`,
      status: podSummary(pod).status,
    })),
  };
}

const problemsShownMax = 20;

export function formatStatus(
  catalog: ProblemCatalog,
  { cluster, healthy, node, problem, problems, worker }: StatusReport,
  nowMs: number,
): string {
  const more = problems.length - problemsShownMax;
  return [
    ...(node ? [formatNode(node)] : []),
    ...(cluster ? [formatCluster(cluster)] : []),
    ...(worker ? [formatWorker(worker, node?.agent?.components)] : []),
    formatPodNetworkPaths(cluster?.nodes ?? [{ name: node?.nodeName ?? "", ...worker }]),
    ...(cluster?.filteredPorts ?? []).slice(0, problemsShownMax).map((each) => `\n${describeFilteredPort(each)}\n`),
    ...(problem === undefined ? [] : [line("API server", node?.agent?.isStarting ? "has not started yet" : problem)]),
    ...selectProblems(problems, problemsShownMax).map((each) => `\n${formatProblem(catalog, each, nowMs)}`),
    ...(more > 0 ? [`\n${more} more problems: ${formatUserCommand("agent status -o yaml")}\n`] : []),
    ...(cluster?.ready && problems.length === 0 ? [formatAllClear(cluster)] : []),
    ...(worker && healthy
      ? ["\nNo problems on this worker. Run this command on a server to see the cluster's problems.\n"]
      : []),
  ].join("");
}

function formatAllClear({ awaitingPeering, onlyVoter, unread }: ClusterStatus): string {
  const outcome = unread.length > 0 ? "No problems in this namespace." : "No problems.";
  const risk = `The cluster is not highly available: while ${onlyVoter} is down, nothing can be changed, and no pod is replaced. With three servers, any one may fail.`;
  const cause = awaitingPeering
    ? ` ${formatNames(awaitingPeering)} can serve only when connections to port 2380/tcp pass to and from the servers; behind NAT, that also needs --node-external-ip.`
    : "";
  return `\n${outcome}\n${onlyVoter === undefined ? "" : wrapParagraph("", risk + cause)}`;
}

const namesShownMax = 5;

function formatNames(names: readonly string[]): string {
  const more = names.length - namesShownMax;
  return names.slice(0, namesShownMax).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

function formatNode(node: NodeStatus): string {
  const { agent } = node;
  const running = agent
    ? `${agent.isStarting ? "STARTING" : "running"} for ${formatHumanDuration(agent.uptimeSeconds * 1000)} (process ${agent.pid}, ${formatBytes(agent.memoryBytes)})`
    : `DOWN: ${node.problem ?? "it does not answer"}`;
  return (
    line("This node", `${node.nodeName}, ${running}`) +
    (agent && agent.parts.length > 0 ? line("Parts", agent.parts.map(formatPart).join(", ")) : "") +
    line("Data", node.dataDirectory) +
    (node.replica ? formatReplica(node.replica) : "") +
    (agent?.offline ? formatOffline(agent.offline) : "")
  );
}

function formatOffline({ since, pods }: NonNullable<AgentStatus["offline"]>): string {
  const ready = pods.filter(({ isReady }) => isReady).length;
  return (
    line("Offline", `since ${since}; ${ready} of its ${pods.length} known pods are ready`) +
    pods.map(({ name, status }) => line("", `${name}: ${status}`)).join("")
  );
}

function formatPart({ name, pid, restarts }: AgentStatus["parts"][number]): string {
  const replaced = restarts === 0 ? "" : `, replaced ${restarts === 1 ? "once" : `${restarts} times`}`;
  return `${name} (process ${pid}${replaced})`;
}

function formatReplica({ isRecovering, leader, members, revision, term, voters }: ReplicaStatus): string {
  const count = `${voters.length} ${voters.length === 1 ? "voter" : "voters"}`;
  if (isRecovering && leader === "") {
    return line("Store", "recovering acknowledged writes from the other voters, because its disk may have lost them");
  }
  if (leader === "" && voters.length === 1) return line("Store", "this server does not reach the only voter");
  if (leader === "") {
    const needed = Math.floor(voters.length / 2) + 1;
    return line(
      "Store",
      `this server knows no leader, and cannot write; ${needed} of its ${count} must run and reach each other`,
    );
  }
  const name = members.find(({ id }) => id === leader)?.name ?? leader;
  return line("Store", `led by ${name} in term ${term}, ${count}, revision ${revision}`);
}

function formatWorker({ pods, reachesApi, servers }: WorkerStatus, components: AgentStatus["components"] = []): string {
  const rows = components.map(({ name, runsIn, state, problems }) => [name, runsIn, state, problems ? "no" : "yes"]);
  const reach = ({ name, address, problem = "answers" }: ServerStatusRow) => `${name} at ${address} ${problem}`;
  return (
    servers.map((server, index) => line(index === 0 ? "Servers" : "", reach(server))).join("") +
    line("API server", reachesApi ? "accepts this worker" : "NOT REACHED") +
    (pods ? line("Pods", `${countPods(pods)} on this node`) : "") +
    (rows.length > 0 ? `\n${formatTable(["COMPONENT", "PROCESS", "STATE", "HEALTHY"], rows)}` : "")
  );
}

function formatCluster({
  apiAddress,
  failing,
  stale,
  nodes,
  pods,
  ready,
  server,
  version,
  unread,
}: ClusterStatus): string {
  const rows = nodes.map((each) => [
    each.name,
    (stale ? "Unknown" : each.ready ? "Ready" : "NotReady") + (each.cordoned ? ",SchedulingDisabled" : ""),
    each.address,
    each.version,
    each.runtime,
  ]);
  const tunnelled = nodes
    .filter(({ serverPaths }) => serverPaths?.some(({ direct }) => !direct))
    .map(({ name }) => name);
  return (
    line("API server", `${server}, ${version}, ${ready ? "ready" : "NOT READY"}`) +
    failing.map((each) => line("", each)).join("") +
    (apiAddress ? line("API address", `${apiAddress.address}, held by ${apiAddress.holder}`) : "") +
    line("Pods", `${countPods(pods)}${stale ? ", when this server last heard of them" : ""}`) +
    (tunnelled.length > 0 ? line("Tunnels", `servers reach ${formatNames(tunnelled)} through reverse tunnels`) : "") +
    (unread.length > 0 ? line("Not read", unread.join(", ")) : "") +
    (rows.length > 0 ? `\n${formatTable(["NODE", "STATUS", "ADDRESS", "VERSION", "RUNTIME"], rows)}` : "")
  );
}

function countPods({ running, total, notReady }: ClusterStatus["pods"]): string {
  return `${running} of ${total} running${notReady.length > 0 ? ` (${notReady.length} not ready)` : ""}`;
}

function line(name: string, text: string): string {
  return `${name.padEnd(12)} ${text}\n`;
}
