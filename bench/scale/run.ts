/** Fills one cluster, measures its steady state, and restarts kubun's server. */
import { quantile } from "#lab/bench/statistics.ts";
import { inParallel } from "#lab/bench/in-parallel.ts";
import type { UpstreamServer } from "#lib/http/index.ts";
import { eventually } from "#test/support/eventually.ts";
import { cpuTicks } from "../support/agent.ts";
import type { ControlPlaneName, SystemUnderTest } from "../upstream/systems.ts";
import {
  type BenchRequest,
  connectFromDistinctIps,
  ApiServerConnection,
  isSuccess,
  serverFromKubeconfig,
} from "./connection.ts";
import { HollowNode, hollowNodeLabels, watchesPerNode } from "./node.ts";
import { ScaleRunStats } from "./run-stats.ts";
import { memoryMegabytes, sumOverProcesses, ticksByThreadKind } from "../upstream/usage.ts";

export interface ScaleRunOptions {
  readonly system: ControlPlaneName;
  readonly nodes: number;
  readonly seconds: number;
  readonly hasHeartbeats: boolean;
}

export type ScaleRunResults = Awaited<ReturnType<typeof measureScaleRun>>;

const podsPerNode = 30;
const replicas = 50;
const deploymentsPerNamespace = 60;
const changedPodsPerSecond = 100;
const readsPerSecond = 20;
/** Filling faster than pods start would only lengthen the controllers' queues. */
const pendingPodsMax = 1_000;
const patienceMs = 600_000;
/** Longer than kubun and upstream wait before they mark a silent node as unready. */
const afterRestartMs = 60_000;

export async function measureScaleRun(system: SystemUnderTest, run: ScaleRunOptions) {
  const server = await startControlPlane(system);
  const connections = await connectFromDistinctIps(server, run.nodes);
  // With a limit of 20,000 open files, kubun accepts exactly 5,000 connections.
  const admin = connections[0]!;
  const observations = new ScaleRunStats();
  const options = { observations, hasHeartbeats: run.hasHeartbeats };
  const nodes = connections.map((each, index) => new HollowNode(`node-${index}`, each, options));
  const allWatch = () => observations.openWatches === nodes.length * watchesPerNode;
  const deployments = Math.ceil((nodes.length * podsPerNode) / replicas);
  const pods = deployments * replicas;

  await step(`registering ${nodes.length} nodes`, async () => {
    await inParallel(nodes.length, 32, (index) => nodes[index]!.start());
    await until("all watches are open", allWatch);
  });
  const fillSeconds = await step(`starting ${pods} pods`, async () => {
    for (let index = 0; index < deployments; index++) {
      await until("pods start", () => index * replicas - observations.runningPods < pendingPodsMax);
      await createDeployment(admin, index);
    }
    await until("all pods run", () => observations.runningPods >= pods);
  });

  console.error(`  changing ${changedPodsPerSecond} pods a second for ${run.seconds} s`);
  const before = { system: sumOverProcesses(cpuTicks), generator: cpuTicks(process.pid) };
  const threadsBefore = ticksByThreadKind();
  const megabytes: number[] = [];
  const latencies = await observations.measure(async () => {
    const rollOut = async (count: number) => {
      const startMs = performance.now();
      const body = { spec: { template: { metadata: { annotations: { version: String(count) } } } } };
      const reply = await admin.send({ method: "PATCH", path: deploymentPath(count % deployments), body });
      if (isSuccess(reply)) observations.answered("writes", performance.now() - startMs);
      else observations.failed("writes", reply.status);
    };
    await Promise.all([
      atRate(changedPodsPerSecond / replicas, run.seconds, rollOut),
      atRate(readsPerSecond, run.seconds, (count) => nodes[count % nodes.length]!.readOwnNode()),
      atRate(0.1, run.seconds, async () => void megabytes.push(memoryMegabytes())),
    ]);
  });
  // A tick is one percent of a second.
  const cpuPercent = Math.round((sumOverProcesses(cpuTicks) - before.system) / run.seconds);
  const generatorCpuPercent = Math.round((cpuTicks(process.pid) - before.generator) / run.seconds);
  const threadsAfter = ticksByThreadKind();
  const percentOf = (kind: keyof typeof threadsAfter) =>
    Math.round((threadsAfter[kind] - threadsBefore[kind]) / run.seconds);
  const { writeP99Ms, readP99Ms, podStartP99Ms, podsPerSecond } = latencies;
  const keepsUp = podsPerSecond >= 0.9 * changedPodsPerSecond;
  const holdsSlos = keepsUp && Math.max(writeP99Ms, readP99Ms) <= 1_000 && podStartP99Ms <= 5_000;
  const memory = { memoryMegabytes: Math.round(quantile(megabytes, 1)) };
  const verdicts = { holdsSlos, isOverloaded: podsPerSecond < changedPodsPerSecond / 2 };
  const results = { ...run, pods, fillSeconds, ...latencies, ...verdicts, cpuPercent, generatorCpuPercent, ...memory };
  console.error(`  ${JSON.stringify(results)}`);
  if (run.system === "upstream") return results;

  await untilRolloutsEnd(observations);
  const stoppedBefore = observations.stoppedPods;
  const reconnectSeconds = await step("restarting the control plane", async () => {
    await system.killControlPlane();
    await until("the nodes notice", () => !allWatch());
    system.startControlPlane();
    await until("all nodes have reconnected", allWatch);
  }).catch((error: unknown) => {
    console.error(error);
    return "never" as const;
  });
  await Bun.sleep(Math.min(afterRestartMs, run.seconds * 1000));
  const restart = { reconnectSeconds, lostPods: observations.stoppedPods - stoppedBefore };
  console.error(`  ${JSON.stringify(restart)}`);
  return {
    ...results,
    ...restart,
    mainThreadPercent: percentOf("main"),
    workerThreadsPercent: percentOf("workers"),
    helperThreadsPercent: percentOf("helpers"),
  };
}

export function startControlPlane(system: SystemUnderTest): Promise<UpstreamServer> {
  system.start();
  const path = "/api/v1/namespaces/default/serviceaccounts/default";
  const probe = async () => {
    const server = serverFromKubeconfig(system.kubeconfig);
    return isSuccess(await new ApiServerConnection(server).send({ method: "GET", path })) && server;
  };
  return eventually("the control plane is ready", probe, patienceMs, 500);
}

const namespaceOf = (index: number): string => `team-${Math.floor(index / deploymentsPerNamespace)}`;
const deploymentsOf = (index: number): string => `/apis/apps/v1/namespaces/${namespaceOf(index)}/deployments`;
const deploymentPath = (index: number): string => `${deploymentsOf(index)}/app-${index}`;

async function createDeployment(admin: ApiServerConnection, index: number): Promise<void> {
  const create = (path: string, body: BenchRequest["body"] & object) =>
    until(`POST ${path}`, async () => {
      const reply = await admin.send({ method: "POST", path, body });
      if (isSuccess(reply) || reply.status === 409) return true;
      throw new Error(`${reply.status} ${reply.text}`);
    });
  if (index % deploymentsPerNamespace === 0)
    await create("/api/v1/namespaces", { metadata: { name: namespaceOf(index) } });
  const labels = { app: `app-${index}` };
  const container = { name: "main", image: "app:1", resources: { requests: { cpu: "10m", memory: "16Mi" } } };
  const template = { metadata: { labels }, spec: { nodeSelector: hollowNodeLabels, containers: [container] } };
  const spec = { replicas, revisionHistoryLimit: 1, selector: { matchLabels: labels }, template };
  await create(deploymentsOf(index), { metadata: { name: labels.app }, spec });
}

/** Starts `work` on schedule, even if earlier calls have not finished. */
async function atRate(perSecond: number, seconds: number, work: (count: number) => Promise<void>): Promise<void> {
  const startMs = performance.now();
  const running: Promise<void>[] = [];
  for (let count = 0; count < perSecond * seconds; count++) {
    running.push(work(count));
    await Bun.sleep(Math.max(0, startMs + ((count + 1) * 1000) / perSecond - performance.now()));
  }
  await Promise.all(running);
}

async function untilRolloutsEnd(observations: ScaleRunStats): Promise<void> {
  for (let last = -1; last !== observations.stoppedPods; await Bun.sleep(5_000)) last = observations.stoppedPods;
}

function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<unknown> {
  return eventually(what, async () => isTrue(), patienceMs, 50);
}

/** Returns the step's duration in seconds. */
async function step(what: string, work: () => Promise<void>): Promise<number> {
  console.error(`  ${what}`);
  const startMs = performance.now();
  await work();
  return Math.round((performance.now() - startMs) / 1000);
}
