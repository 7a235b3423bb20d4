/** Measurements that run containers. */
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { eventually } from "#test/support/eventually.ts";
import { cpuTicks } from "../support/agent.ts";
import { timeConcurrently, timeMs } from "../support/timing.ts";
import { Client } from "./client.ts";
import { workloadCommand } from "./images.ts";
import { type BenchmarkValues, podConcurrency, type BenchmarkSizes } from "./rows.ts";
import type { SystemUnderTest } from "./systems.ts";
import { benchConfigMapsPath, benchDeploymentsPath, benchPodsPath, deploymentOf, podOf } from "./workloads.ts";
import { commandsByPid, memoryMegabytes, sumOverProcesses } from "./usage.ts";

const settleMs = 5_000;
const waitMsMax = 300_000;

export async function measureStart(system: SystemUnderTest): Promise<BenchmarkValues> {
  const elapsed = stopwatch();
  system.start();
  await retry(system, (client) => client.send("GET", "/readyz"));
  const ready = elapsed();
  // The pod is rejected until a controller has created its ServiceAccount.
  await retry(system, async (client) => {
    using starter = await watchPods(client);
    await starter.run("first");
  });
  const firstPod = elapsed();
  await removePods(system);
  return { ready, firstPod };
}

/** Starts the system, and waits until it admits pods and its startup work has settled. */
export async function startWithoutPods(system: SystemUnderTest): Promise<void> {
  system.start();
  await retry(system, (client) => client.send("GET", "/readyz"));
  await retry(system, (client) => client.send("GET", "/api/v1/namespaces/default/serviceaccounts/default"));
  await Bun.sleep(settleMs);
}

export async function measureIdle(_: SystemUnderTest, { idleSeconds }: BenchmarkSizes): Promise<BenchmarkValues> {
  await Bun.sleep((idleSeconds * 1000) / 2);
  const ticks = () => sumOverProcesses(cpuTicks);
  const before = ticks();
  const elapsed = stopwatch();
  await Bun.sleep((idleSeconds * 1000) / 2);
  // A tick is one percent of a second.
  return { idleCpu: (ticks() - before) / elapsed(), idleMemory: memoryMegabytes() };
}

export async function measurePodStarts(system: SystemUnderTest, sizes: BenchmarkSizes): Promise<BenchmarkValues> {
  using client = new Client(system.kubeconfig);
  using starter = await watchPods(client);
  const serial = await timeConcurrently(sizes.serialPods, 1, (index) => starter.run(`serial-${index}`));
  const parallel = await timeConcurrently(sizes.parallelPods, podConcurrency, (index) =>
    starter.run(`parallel-${index}`),
  );
  await removePods(system);
  return {
    serialPodP50: quantile(serial.eachMs, 0.5),
    serialPodWorst: quantile(serial.eachMs, 1),
    parallelPodP50: quantile(parallel.eachMs, 0.5),
    parallelPodWorst: quantile(parallel.eachMs, 1),
  };
}

export async function measureDeployment(
  system: SystemUnderTest,
  { replicas, idleSeconds }: BenchmarkSizes,
): Promise<BenchmarkValues> {
  using client = new Client(system.kubeconfig);
  const path = `${benchDeploymentsPath}/many`;
  const createdMs = await untilAvailable(client, () =>
    client.send("POST", benchDeploymentsPath, deploymentOf("many", replicas)),
  );
  await Bun.sleep((idleSeconds * 1000) / 6);
  const podsMemory = memoryMegabytes();
  const change = { spec: { template: { metadata: { annotations: { version: "2" } } } } };
  const rolloutMs = await untilAvailable(client, () => client.send("PATCH", path, change));
  await client.send("DELETE", path);
  await removePods(system);
  return { deployment: createdMs / 1000, podsMemory, rollout: rolloutMs / 1000 };
}

export async function measureRecovery(system: SystemUnderTest): Promise<BenchmarkValues> {
  await system.killControlPlane();
  const elapsed = stopwatch();
  system.startControlPlane();
  await retry(system, (client) =>
    client.send("POST", benchConfigMapsPath, { metadata: { generateName: "recovered-" } }),
  );
  const recoveredApi = elapsed();
  await retry(system, (client) =>
    untilAvailable(client, () => client.send("POST", benchDeploymentsPath, deploymentOf("recovered", 1))),
  );
  return { recoveredApi, recoveredPod: elapsed() };
}

/** Watches pods. The returned `run` creates a pod and waits until it is Running. */
async function watchPods(client: Client): Promise<Disposable & { run(name: string): Promise<void> }> {
  const waiting = new Map<string | undefined, () => void>();
  const watch = await client.watch(benchPodsPath, (line) => {
    const { metadata, status } = (JSON.parse(line) as { object: Pod }).object;
    if (status?.phase === "Running") waiting.get(metadata.name)?.();
  });
  async function run(name: string): Promise<void> {
    const isRunning = new Promise<void>((resolve) => waiting.set(name, resolve));
    await client.send("POST", benchPodsPath, podOf(name));
    await isRunning;
  }
  return { ...watch, run };
}

/** Returns the milliseconds from a Deployment change until its rollout is complete. */
async function untilAvailable(client: Client, change: () => Promise<unknown>): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<void>();
  using _ = await client.watch(benchDeploymentsPath, (line) => {
    const { metadata, spec, status = {} } = (JSON.parse(line) as { object: Deployment }).object;
    const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
    if (status.observedGeneration === metadata.generation && counts.every((count) => count === spec?.replicas))
      resolve();
  });
  return await timeMs(() => Promise.all([change(), promise]));
}

/** Also waits for the pods' processes to exit, so that they do not disturb the next measurement. */
async function removePods(system: SystemUnderTest): Promise<void> {
  await retry(system, (client) => client.send("DELETE", benchPodsPath));
  const isOfPod = (command: string) =>
    command === workloadCommand.join(" ") || /^\/pause|containerd-shim/.test(command);
  await eventually("all pods have ended", async () => !commandsByPid().values().some(isOfPod), waitMsMax, 200);
}

/** Retries `attempt` until it succeeds, with a new connection each time. */
async function retry(system: SystemUnderTest, attempt: (client: Client) => Promise<unknown>): Promise<void> {
  const once = async () => {
    using client = new Client(system.kubeconfig);
    return await attempt(client).then(() => true);
  };
  await eventually(attempt.toString(), once, waitMsMax);
}

/** Returns a function that reports the elapsed seconds. */
function stopwatch(): () => number {
  const began = performance.now();
  return () => (performance.now() - began) / 1000;
}
