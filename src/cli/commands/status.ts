/**
 * `agent status`: the health of this node and of the cluster. The data about the node comes from the data directory and
 * the admin socket, so it is there even if the API server is down. The exit code is 1 if there is a problem.
 */
import { formatHumanDuration, isConditionTrue, isReason, podSummary } from "#api/index.ts";
import { type ClusterState, explainProblem, findProblems, type Problem } from "#api/problems/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type AgentStatus, askAgent, dataPaths, readNodeFile, type ReplicaStatus } from "#app/index.ts";
import { limit } from "../connection/follow.ts";
import { locateNode } from "../connection/local-node.ts";
import { type ConnectionOptions, openSession } from "../connection/session.ts";
import { readClusterState } from "../diagnosis/cluster-state.ts";
import { describeError } from "../errors.ts";
import { formatBytes } from "../output/bytes.ts";
import { formatData, isDataFormat } from "../output/format.ts";
import { formatProblem } from "../output/problems.ts";
import { formatTable } from "../output/table.ts";
import { asTyped } from "../output/text.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface StatusOptions extends ConnectionOptions {
  readonly dataDir?: string;
  readonly output?: "table" | "json" | "yaml";
}

export interface NodeStatus {
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly runtime: string;
  readonly server: string;
  /** `agent` is absent if no agent runs on the data directory, or this user may not use its admin socket. */
  readonly agent?: AgentStatus;
  /** Only servers have a replica of the store. Its status is available without a quorum. */
  readonly replica?: ReplicaStatus;
  readonly problem?: string;
}

export interface ClusterStatus {
  readonly server: string;
  readonly version: string;
  readonly ready: boolean;
  /** `failing` has the failed checks of /readyz. */
  readonly failing: readonly string[];
  readonly nodes: readonly NodeLine[];
  /** `unread` has the lists that could not be read, so that their problems are unknown. */
  readonly unread: readonly string[];
  readonly pods: { readonly running: number; readonly total: number; readonly notReady: readonly PodLine[] };
}

export interface NodeLine {
  readonly name: string;
  readonly ready: boolean;
  readonly address: string;
  readonly version: string;
  readonly runtime: string;
}

export interface PodLine {
  readonly name: string;
  readonly status: string;
}

export interface Status {
  readonly healthy: boolean;
  /** `node` is absent if this machine has no node, or --kubeconfig names another cluster. */
  readonly node?: NodeStatus;
  readonly cluster?: ClusterStatus;
  /** `problem` gives the reason if `cluster` is absent. */
  readonly problem?: string;
  readonly problems: readonly (Problem & { readonly what: string; readonly remedy: string })[];
}

const answerWithinMs = 5000;
/** Lists of a large cluster take longer. */
const listsWithinMs = 30_000;

export async function status(io: Io, options: StatusOptions): Promise<number> {
  const found = await withProgress(io, "asking the node and the cluster", () => collectStatus(io, options));
  if (isDataFormat(options.output)) io.out(formatData(found, options.output));
  else io.out(formatStatus(found, Date.now()));
  return found.healthy ? 0 : 1;
}

export async function collectStatus(io: Io, options: StatusOptions): Promise<Status> {
  const { dataDirectory, connection } = locateNode(options);
  const [node, { cluster, problem, state }] = await Promise.all([nodeStatus(dataDirectory), askCluster()]);
  // The replica of this node knows the members also when the API does not answer.
  const members = state?.members ?? node?.replica?.members ?? [];
  const localNode = node && { name: node.nodeName, components: node.agent?.components ?? [] };
  const found = findProblems({ ...state, members, localNode }, { nowMs: Date.now() });
  const problems = found.map((each) => ({ ...each, ...explainProblem(each) }));
  const healthy = cluster !== undefined && cluster.ready && problems.length === 0;
  return { healthy, ...(node && { node }), ...(cluster && { cluster }), ...(problem && { problem }), problems };

  async function askCluster(): Promise<Pick<Status, "cluster" | "problem"> & { readonly state?: ClusterState }> {
    try {
      return await clusterStatus(io, connection);
    } catch (error) {
      const timedOut = (error as Error).name === "TimeoutError";
      return { problem: timedOut ? "it did not answer in time" : describeError(error).replace(/^error: /, "") };
    }
  }
}

async function nodeStatus(dataDirectory: string): Promise<NodeStatus | undefined> {
  try {
    const file = readNodeFile(dataPaths(dataDirectory).node);
    if (!file) return undefined;
    const { nodeName, runtime, server } = file;
    const known = { dataDirectory, nodeName, runtime, server };
    try {
      const { agent, replica } = await askAgent(
        { dataDirectory, signal: AbortSignal.timeout(answerWithinMs) },
        "status",
      );
      return { ...known, agent, ...(replica ? { replica } : {}) };
    } catch (error) {
      return { ...known, problem: (error as Error).message };
    }
  } catch {
    return undefined; // this user cannot read the data directory
  }
}

async function clusterStatus(io: Io, options: ConnectionOptions) {
  const { client, server } = await openSession(io, options);
  const ask = (path: string) => client.raw(path, { signal: limit(io.signal, answerWithinMs) });
  const version = (await (await ask("/version")).json()) as { gitVersion: string };
  const request = { namespace: options.namespace, signal: limit(io.signal, listsWithinMs) };
  const { state, errors, isLeaderless } = await readClusterState(client, request);
  const readyz = isLeaderless
    ? { ready: false, text: "" }
    : await ask("/readyz?verbose").then(
        async (response) => ({ ready: true, text: await response.text() }),
        (error: Error) => ({ ready: false, text: error.message }),
      );
  if (errors.has("pods") && readyz.ready) throw errors.get("pods");
  const cluster: ClusterStatus = {
    server,
    version: version.gitVersion,
    ready: readyz.ready,
    failing: readyz.text.split("\n").filter((line) => line.startsWith("[-]")),
    nodes: (state.nodes ?? []).map(nodeLine),
    // Other distributions of Kubernetes lack the paths of kubun.
    unread: [...errors].flatMap(([key, error]) => (isReason(error, "NotFound") ? [] : [key])),
    pods: summarisePods(state.pods ?? []),
  };
  return { cluster, state };
}

function nodeLine(node: Node): NodeLine {
  const { status } = node;
  return {
    name: node.metadata.name ?? "",
    ready: isConditionTrue(status?.conditions, "Ready"),
    address: status?.addresses?.find((each) => each.type === "InternalIP")?.address ?? "",
    version: status?.nodeInfo?.kubeletVersion ?? "",
    runtime: status?.nodeInfo?.containerRuntimeVersion ?? "",
  };
}

/** Pods that have ended or are being deleted do not count as not ready. */
export function summarisePods(pods: readonly Pod[]): ClusterStatus["pods"] {
  const live = pods.filter((pod) => pod.status?.phase !== "Succeeded" && pod.status?.phase !== "Failed");
  const notReady = live.filter(
    (pod) => !isConditionTrue(pod.status?.conditions, "Ready") && !pod.metadata.deletionTimestamp,
  );
  return {
    running: live.filter((pod) => pod.status?.phase === "Running").length,
    total: live.length,
    notReady: notReady.map((pod) => ({
      name: `${pod.metadata.namespace}/${pod.metadata.name}`,
      status: podSummary(pod).status,
    })),
  };
}

const problemsShownMax = 20;

export function formatStatus({ cluster, node, problem, problems }: Status, nowMs: number): string {
  const more = problems.length - problemsShownMax;
  return [
    ...(node ? [formatNode(node)] : []),
    ...(cluster ? [formatCluster(cluster)] : []),
    ...(problem === undefined ? [] : [line("API server", problem)]),
    ...problems.slice(0, problemsShownMax).map((each) => `\n${formatProblem(each, nowMs)}`),
    ...(more > 0 ? [`\n${more} more problems: ${asTyped("agent status -o yaml")}\n`] : []),
    ...(cluster?.ready && problems.length === 0 ? ["\nNo problems.\n"] : []),
  ].join("");
}

function formatNode(node: NodeStatus): string {
  const { agent } = node;
  const running = agent
    ? `running for ${formatHumanDuration(agent.uptimeSeconds * 1000)} (process ${agent.pid}, ${formatBytes(agent.memoryBytes)})`
    : `DOWN: ${node.problem ?? "it does not answer"}`;
  return (
    line("This node", `${node.nodeName}, ${running}`) +
    (agent && agent.parts.length > 0 ? line("Parts", agent.parts.map(formatPart).join(", ")) : "") +
    line("Data", node.dataDirectory) +
    (node.replica ? formatReplica(node.replica) : "")
  );
}

function formatPart({ name, pid, restarts }: AgentStatus["parts"][number]): string {
  const replaced = restarts === 0 ? "" : `, replaced ${restarts === 1 ? "once" : `${restarts} times`}`;
  return `${name} (process ${pid}${replaced})`;
}

function formatReplica({ isRecovering, leader, members, revision, term, voters }: ReplicaStatus): string {
  const count = `${voters.length} ${voters.length === 1 ? "voter" : "voters"}`;
  if (isRecovering && leader === "") {
    return line("Store", "asks the other voters what it had confirmed, because its disk may have lost writes");
  }
  if (leader === "") {
    const needed = Math.floor(voters.length / 2) + 1;
    return line(
      "Store",
      `no leader, so nothing can be written; ${needed} of its ${count} must run and reach each other`,
    );
  }
  const name = members.find(({ id }) => id === leader)?.name ?? leader;
  return line("Store", `led by ${name} in term ${term}, ${count}, revision ${revision}`);
}

function formatCluster({ failing, nodes, pods, ready, server, version, unread }: ClusterStatus): string {
  const rows = nodes.map((each) => [
    each.name,
    each.ready ? "Ready" : "NotReady",
    each.address,
    each.version,
    each.runtime,
  ]);
  return (
    line("API server", `${server}, ${version}, ${ready ? "ready" : "NOT READY"}`) +
    failing.map((each) => line("", each)).join("") +
    line("Pods", `${pods.running} of ${pods.total} running`) +
    (unread.length > 0 ? line("Not read", unread.join(", ")) : "") +
    (rows.length > 0 ? `\n${formatTable(["NODE", "STATUS", "ADDRESS", "VERSION", "RUNTIME"], rows)}` : "")
  );
}

function line(name: string, text: string): string {
  return `${name.padEnd(12)} ${text}\n`;
}
