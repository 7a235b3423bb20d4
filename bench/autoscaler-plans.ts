/**
 * Benchmarks both autoscalers in one process: a scale-up simulation for 5,000 full nodes and 1,000 pending pods, one
 * pass over 1,000 HorizontalPodAutoscalers through the API server, and simulated days with failing providers.
 *
 * ```
 * bun bench/autoscaler-plans.ts [-o json] [--days 5]
 * ```
 */
import { resourceReferences } from "#api/client/index.ts";
import { findCondition } from "#api/index.ts";
import { planScaling } from "#features/autoscaler/controllers/index.ts";
import { simulateDay } from "#test/autoscaler/day.ts";
import { scalingInputOf, node, pod, pool } from "#test/autoscaler/objects.ts";
import { newDeployment, startFakeKubelet, startCluster } from "#test/integration/controllers/cluster.ts";
import { exposeWeb } from "#test/integration/controllers/traffic.ts";
import { printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

const range = (length: number): readonly number[] => Array.from({ length }, (_, at) => at);

/** Measures CPU time, which other load on the machine barely affects. */
async function cpuMsOf(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** Includes the time to copy the cluster state. */
function whatIfMs(): Promise<number> {
  const nodes = range(5000).map((at) => node(`n${at}`));
  const placed = range(20_000).map((at) => pod(`placed-${at}`, "1", { nodeName: `n${at % 5000}` }));
  const pending = range(1000).map((at) => pod(`pending-${at}`, `${100 + 50 * (at % 20)}m`, {}, `app-${at % 20}`));
  const pools = [4, 8, 16].map((cpu) =>
    pool(`cpu${cpu}`, { maxNodes: 500, price: cpu, capacity: { cpu, memory: "64Gi" } }),
  );
  return cpuMsOf(() => {
    const { unhelped } = planScaling(scalingInputOf({ pools, nodes, pods: [...placed, ...pending] }));
    if (unhelped.length > 0) throw new Error(`${unhelped.length} pods got no node`);
  });
}

/** All autoscalers target one Service, so one traffic report makes each of them reconcile and write its status. */
async function roundMs(count: number): Promise<number> {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const web = await exposeWeb(cluster);
  const autoscalers = cluster.informers.informer(resourceReferences.horizontalPodAutoscalers);
  const describedObject = { apiVersion: "v1", kind: "Service", name: "web" };
  const target = { type: "AverageValue", averageValue: "100" };
  const metrics = [
    { type: "Object", object: { describedObject, target, metric: { name: "kubun-requests-per-second" } } },
  ];
  for (const at of range(count)) {
    const { metadata } = await cluster.client.create(resourceReferences.deployments, newDeployment(`app-${at}`, 1));
    await cluster.client.create(resourceReferences.horizontalPodAutoscalers, {
      metadata: { name: metadata.name!, namespace: "default" },
      spec: {
        scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: metadata.name! },
        maxReplicas: 5,
        metrics,
      },
    });
  }
  const round = async (requests: number): Promise<void> => {
    const waiting = new Set(range(count).map((at) => `app-${at}`));
    const { promise, resolve } = Promise.withResolvers<void>();
    const unsubscribe = autoscalers.subscribe(({ object: { metadata, status } }) => {
      const isActive = findCondition(status?.conditions, "ScalingActive")?.status === "True";
      if (isActive && status?.currentMetrics?.[0]?.object?.current.averageValue === String(requests))
        waiting.delete(metadata.name!);
      if (waiting.size === 0) resolve();
    });
    await web.report({ requests });
    // On a slow machine, the report would otherwise go stale.
    const repeating = setInterval(() => void web.report({ requests }), 15_000);
    await promise;
    clearInterval(repeating);
    unsubscribe();
  };
  await round(10);
  return await cpuMsOf(() => round(20));
}

const days = range(numberFlag("--days", 5)).map((seed) => simulateDay(seed + 1));
const total = (of: (day: (typeof days)[number]) => number): number => days.reduce((sum, day) => sum + of(day), 0);
printResults({
  whatIfCpuMs: await whatIfMs(),
  roundOf1000AutoscalersCpuMs: await roundMs(1000),
  simulatedDays: days.length,
  nodesMax: Math.max(...days.map((day) => day.nodesMax)),
  machinesCreated: total((day) => day.created),
  machinesFailed: total((day) => day.failed),
  evictions: total((day) => day.evictions),
  longestWaitSeconds: Math.max(...days.map((day) => day.longestWaitSeconds)),
  pendingTooLong: total((day) => day.violations.pendingTooLong),
  idleTooLong: total((day) => day.violations.idleTooLong),
  brokenBudgets: total((day) => day.violations.brokenBudgets),
  oscillations: total((day) => day.violations.oscillations),
});
process.exit(0);
