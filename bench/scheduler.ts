/**
 * Benchmarks the scheduling engine in isolation. Reports decisions per CPU second, which reduces noise from other load.
 * `agent bench scheduler` runs the same workloads with an API server and a store.
 *
 * ```
 * bun bench/scheduler.ts [--nodes 500,5000,15000] [--only PodAffinity] [-o json]
 * ```
 */
import { parseArgs } from "node:util";
import type { PersistentVolume, PersistentVolumeClaim, Pod, PodSpec } from "#api/types/core.v1.ts";
import { asEvictedPod } from "#control/scheduler/preemption/evict.ts";
import type { PodInfo } from "#control/scheduler/state/pod-template.ts";
import { WorkloadSelectors } from "#control/scheduler/state/workload-selectors.ts";
import { noStorage, testState } from "#control/scheduler/test-objects.ts";
import { newBenchCsiNode, newBenchNode, newBenchPod, boundClaimAndVolume } from "#lab/bench/scheduler/objects.ts";
import {
  initPodBatch,
  type PodBatch,
  hostnameTopologyKey,
  inZone,
  measuredPodBatch,
  podRequestingCpu,
  initPodsNamespace,
  measuredPodsNamespace,
  type SchedulerWorkload,
  zoneTopologyKey,
} from "#lab/bench/scheduler/workload.ts";
import { schedulerWorkloads } from "#lab/bench/scheduler/workloads.ts";
import { nodeObject } from "#lab/hollow/index.ts";

interface Result {
  readonly workload: string;
  readonly nodes: number;
  readonly pods: number;
  readonly decisionsPerSecond: number;
  readonly p50Us: number;
}

/** Number of preempting pods that accumulate before their victims are deleted. */
const burst = 100;

const size = { nodes: 5_000, initPods: 20_000, pods: 1_000 };
const filled = {
  size,
  node: inZone("a", "b", "c"),
  before: [initPodBatch(podRequestingCpu("900m", {}, { app: "batch" }))],
};
const important = (spec: Partial<PodSpec>) =>
  measuredPodBatch(podRequestingCpu("3", { priorityClassName: "high", ...spec }, { app: "web" }));
const awayFrom = (app: string): Partial<PodSpec> => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        {
          labelSelector: { matchLabels: { app } },
          topologyKey: hostnameTopologyKey,
          namespaces: [initPodsNamespace, measuredPodsNamespace],
        },
      ],
    },
  },
});

/** Preemption with anti-affinity and topology spread constraints. Upstream has no such workloads. */
const preemptions: readonly SchedulerWorkload[] = [
  { name: "Preemption, away from each other", ...filled, measured: important(awayFrom("web")) },
  { name: "Preemption, away from the victims", ...filled, measured: important(awayFrom("batch")) },
  {
    name: "Preemption, spread over zones",
    ...filled,
    measured: important({
      topologySpreadConstraints: [
        {
          maxSkew: 1,
          topologyKey: zoneTopologyKey,
          whenUnsatisfiable: "DoNotSchedule",
          labelSelector: { matchLabels: { app: "web" } },
        },
      ],
    }),
  },
];

const { values } = parseArgs({
  options: { nodes: { type: "string" }, only: { type: "string" }, output: { type: "string", short: "o" } },
});
const sizes = (values.nodes ?? "500,5000,15000").split(",").map(Number);
const results: Result[] = [];
for (const workload of [...schedulerWorkloads, ...preemptions].filter(
  (each) => !values.only || each.name.includes(values.only),
)) {
  // These workloads need the ResourceClaim controller, which does not run here.
  if (workload.devicesPerNode) continue;
  // Single-node workloads ignore `--nodes`.
  for (const nodes of workload.size.nodes === 1 ? [1] : sizes) {
    const result = run(workload, nodes);
    results.push(result);
    if (values.output === "json") continue;
    const size = String(nodes).padStart(6);
    const rate = String(result.decisionsPerSecond).padStart(8);
    console.log(`${workload.name.padEnd(54)} ${size} nodes ${rate}/s   p50 ${result.p50Us} µs`);
  }
}
if (values.output === "json") console.log(JSON.stringify({ results }));

/** Returns in-memory listers for PVCs, PersistentVolumes and Services, which replace the informers. */
function listersFor(
  { service, measured, namespaceLabels, attachable }: SchedulerWorkload,
  nodeNames: readonly string[],
) {
  const claims = new Map<string, PersistentVolumeClaim>();
  const volumes = new Map<string, PersistentVolume>();
  const csiNodes = new Map(attachable ? nodeNames.map((name) => [name, newBenchCsiNode(attachable, name)]) : []);
  const services = service ? [{ metadata: { namespace: measured.namespace }, spec: service }] : [];
  const selectors = new WorkloadSelectors({
    services: (namespace) => services.filter((each) => each.metadata.namespace === namespace),
    workload: () => undefined,
  });
  return {
    add({ claim, volume }: { readonly claim: PersistentVolumeClaim; readonly volume: PersistentVolume }) {
      claims.set(`${claim.metadata.namespace}/${claim.metadata.name}`, claim);
      volumes.set(volume.metadata.name!, volume);
    },
    listers: {
      namespaceLabels: () => namespaceLabels,
      spreadSelector: (template: Parameters<typeof selectors.selectorOf>[0]) => selectors.selectorOf(template),
      storage: {
        ...noStorage,
        claim: (key: string) => claims.get(key),
        volume: (name: string) => volumes.get(name),
        csiNode: (name: string) => csiNodes.get(name),
        attachableMin: () => attachable?.count ?? Number.POSITIVE_INFINITY,
      },
    },
  };
}

function run(workload: SchedulerWorkload, nodes: number): Result {
  const { name, size, before = [], measured } = workload;
  const scale = nodes / size.nodes;
  const hollow = Array.from({ length: nodes }, (_, at) => newBenchNode(workload, at));
  const { add, listers } = listersFor(
    workload,
    hollow.map((each) => each.name),
  );
  const { cluster, engine } = testState(
    hollow.map((each) => nodeObject(each, 0)),
    [],
    { listers },
  );
  const victims: PodInfo[] = [];
  const awaiting: PodInfo[] = [];
  const decide = (pod: Pod, seed: number) => {
    const info = cluster.podInfo(pod);
    const decision = engine.decide(info, { seed });
    if (decision.type === "bind") return cluster.assume(info, decision.nodeName);
    if (!decision.preemption) return;
    cluster.nominate(info, decision.preemption.nodeName);
    for (const each of decision.preemption.victims) {
      cluster.assumeUpdate(asEvictedPod(each.pod, { scheduler: "", nowMs: 0 }));
      victims.push(each);
    }
    awaiting.push(info);
    if (awaiting.length < burst) return;
    // Delete the victims, and reschedule the pods that preempted them.
    for (const { uid } of victims.splice(0)) cluster.deletePod(uid);
    for (const each of awaiting.splice(0)) {
      const second = engine.decide(each, { seed });
      if (second.type === "bind") cluster.assume(each, second.nodeName);
    }
  };
  const podsOf = (group: PodBatch, count: number): readonly Pod[] =>
    Array.from({ length: Math.max(1, Math.round(count * scale)) }, (_, at) => {
      const storage = boundClaimAndVolume(group, at);
      if (storage) add(storage);
      const { metadata, spec } = newBenchPod(group, at);
      const priority = spec?.priorityClassName ? 1_000 : 0;
      return { metadata: { ...metadata, uid: metadata.name }, spec: { ...spec!, priority } };
    });
  for (const group of before) podsOf(group, size.initPods / (group.share ?? 1)).forEach(decide);
  const pods = podsOf(measured, size.pods);
  const times = new Float64Array(pods.length);
  const started = process.cpuUsage();
  let last = performance.now();
  for (const [at, pod] of pods.entries()) {
    decide(pod, at * 2_654_435_761);
    const now = performance.now();
    times[at] = now - last;
    last = now;
  }
  const { user, system } = process.cpuUsage(started);
  times.sort();
  return {
    workload: name,
    nodes,
    pods: pods.length,
    decisionsPerSecond: Math.round(pods.length / ((user + system) / 1e6)),
    p50Us: Math.round(times[Math.floor(times.length / 2)]! * 1000),
  };
}
