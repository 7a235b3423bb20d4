/**
 * Creates Deployments with very many pods. Controllers create ReplicaSets and pods, the scheduler binds them, and
 * simulated kubelets report them Running. All writes are durable.
 */
import { type Client, createInformer, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PodSpec } from "#api/types/core.v1.ts";
import { sleep, type World } from "#lib/base/index.ts";
import { podLifecyclesWithFailures, type PodFailures } from "#lab/hollow/index.ts";
import { createApplication, namespace } from "./application.ts";
import { reconcileRatesBetween, type ApiCallRates } from "./calls.ts";
import { type ControlPlaneOptions, startControlPlane } from "./control-plane.ts";
import { rssMegabytes, trackProcessUsage } from "./usage.ts";
import { quantile, round } from "./statistics.ts";
import { inParallel } from "./in-parallel.ts";
import { NodeUsage } from "./invariants.ts";

export interface MillionPodsOptions extends ControlPlaneOptions {
  readonly nodes: number;
  readonly deployments: number;
  readonly pods: number;
  /** Whether each Deployment gets a Service and a PodDisruptionBudget. */
  readonly services: boolean;
  readonly podFailures: Omit<PodFailures, "unready">;
  readonly onProgress: (sample: MillionPodsSample) => void;
}

export interface MillionPodsSample {
  readonly seconds: number;
  readonly running: number;
  readonly podsPerSecond: number;
  readonly rssMegabytes: number;
}

export interface MillionPodsResults {
  readonly nodes: number;
  readonly deployments: number;
  readonly pods: number;
  readonly members: number;
  readonly batches: boolean;
  readonly services: boolean;
  readonly seconds: number;
  readonly podsPerSecond: number;
  /** Throughput for each tenth of the pods. It must not drop as the cluster grows. */
  readonly podsPerSecondByTenth: readonly number[];
  readonly podsPerSecondP10: number;
  readonly cpuMicrosecondsPerPod: number;
  readonly peakRssMegabytes: number;
  /** Scheduling latency of one additional pod while all others run and the nodes send heartbeats. */
  readonly furtherPodBoundP50Ms: number;
  readonly furtherPodBoundP99Ms: number;
  readonly requestsPerPod: number;
  readonly callsPerPod: ApiCallRates;
  /** Reconciles by controller. */
  readonly runsPerPod: ApiCallRates;
  /** Number of Event objects at the end. */
  readonly events: number;
  /**
   * Total store revisions. `revisionsRetained` counts those still readable at the end. A revision holds one or more
   * writes.
   */
  readonly revisions: number;
  readonly revisionsRetained: number;
  /** Pods recreated because their node's heartbeats were late. */
  readonly replacedPods: number;
  readonly samples: readonly MillionPodsSample[];
  readonly violations: readonly string[];
}

const { deployments: deploymentResource, pods: podResource, nodes: nodeResource } = resourceReferences;
/** Number of Deployments created concurrently. */
const createdAtOnce = 20;
/** Upstream's kubelet interval. Nodes must not be considered lost just because this machine is busy. */
const heartbeatMs = 10_000;
const sampleMs = 1_000;
const furtherNamespace = "further";
const furtherPods = 200;
const furtherPauseMs = 20;

export async function runMillionPodsBench(options: MillionPodsOptions): Promise<MillionPodsResults> {
  const { world, nodes, deployments, pods, members, batches, services } = options;
  const plane = await startControlPlane(options);
  try {
    const controllers = await plane.startControllers();
    await plane.startScheduler();
    const lifeOf = podLifecyclesWithFailures({ ...options.podFailures, unready: 0 });
    const hollow = await plane.startHollowNodes({ nodes: nodesFor(options), heartbeatMs, lifeOf });
    await serviceAccountCreated(world, plane.client);

    plane.calls.take(1);
    const before = { ms: world.clock.monotonicMs(), requests: plane.requests(), runs: controllers.stats() };
    const usage = trackProcessUsage(world.clock);
    const ready = countReady(world, plane.client);
    const sampler = sample(options, { running: () => hollow.stats.started, ready: ready.count });
    await inParallel(deployments, createdAtOnce, (index) => {
      // The first Deployments get the remainder of the division.
      const replicas = Math.floor(pods / deployments) + (index < pods % deployments ? 1 : 0);
      return createApplication(plane.client, { name: `app-${index}`, replicas, podSpec, isServed: services });
    });
    const samples = await sampler;
    ready.stop();
    const seconds = (world.clock.monotonicMs() - before.ms) / 1_000;
    const { cpuMicroseconds, peakRssMegabytes } = usage.stop();
    const requests = plane.requests() - before.requests;
    const store = plane.store();
    const results = {
      nodes,
      deployments,
      pods,
      members,
      batches,
      services,
      seconds: round(seconds),
      podsPerSecond: round(pods / seconds),
      podsPerSecondByTenth: tenths(samples, pods),
      podsPerSecondP10: quantile(
        samples.map((each) => each.podsPerSecond),
        0.1,
      ),
      cpuMicrosecondsPerPod: round(cpuMicroseconds / pods, 0),
      peakRssMegabytes: round(peakRssMegabytes, 0),
      requestsPerPod: round(requests / pods, 3),
      callsPerPod: plane.calls.take(pods),
      runsPerPod: reconcileRatesBetween(before.runs, controllers.stats(), pods),
      events: await countOf(plane.client, resourceReferences.events),
      revisions: store.revision,
      revisionsRetained: store.revision - store.compactRevision,
      replacedPods: hollow.stats.stopped,
      samples,
      violations: await violationsOf(plane.client, pods),
    };
    const waitsMs = await bindOneByOne(world, plane.client, Math.min(pods, furtherPods));
    const [furtherPodBoundP50Ms = 0, furtherPodBoundP99Ms = 0] = [0.5, 0.99].map((q) => round(quantile(waitsMs, q)));
    return { ...results, furtherPodBoundP50Ms, furtherPodBoundP99Ms };
  } finally {
    await plane.close();
  }
}

/** Returns the time from the creation of each pod until it has a node. */
async function bindOneByOne(world: World, client: Client, count: number): Promise<readonly number[]> {
  const { clock } = world;
  const informer = createInformer({
    world,
    client,
    resource: podResource,
    namespace: furtherNamespace,
    fieldSelector: "spec.nodeName!=",
  });
  await client.create(resourceReferences.namespaces, { metadata: { name: furtherNamespace } });
  let onBound = (): void => undefined;
  informer.subscribe(({ type }) => type === "added" && onBound());
  informer.start();
  await Promise.all([informer.synced, serviceAccountCreated(world, client, furtherNamespace)]);
  const waitsMs: number[] = [];
  for (let index = 0; index < count; index++) {
    await sleep(clock, furtherPauseMs);
    const startMs = clock.monotonicMs();
    const bound = new Promise<void>((resolve) => (onBound = resolve));
    await client.create(podResource, {
      metadata: { name: `pod-${index}`, namespace: furtherNamespace },
      spec: podSpec,
    });
    await bound;
    waitsMs.push(clock.monotonicMs() - startMs);
  }
  informer.stop();
  return waitsMs;
}

/** The nodes can run a quarter more pods than needed, so that free nodes are easy to find for the last pods. */
function nodesFor({ nodes, pods }: MillionPodsOptions) {
  const podsMax = Math.max(110, Math.ceil((pods / nodes) * 1.25));
  const resources = { cpu: "32", memory: "256Gi", pods: String(podsMax) };
  return Array.from({ length: nodes }, (_, index) => ({ name: `node-${index}`, resources }));
}

// As in upstream's benchmarks, pods have no ServiceAccount token. The token's volume would make up a third of each
// pod's size.
const podSpec: PodSpec = {
  automountServiceAccountToken: false,
  containers: [
    { name: "main", image: "registry.k8s.io/pause:3.10", resources: { requests: { cpu: "10m", memory: "16Mi" } } },
  ],
};

/** Waits until a controller has created the ServiceAccount `default`, which pods need. */
async function serviceAccountCreated({ clock }: World, client: Client, of = namespace): Promise<void> {
  for (;;) {
    const { items } = await client.list(resourceReferences.serviceAccounts, { namespace: of });
    if (items.length > 0) return;
    await new Promise<void>((resolve) => clock.after(20, resolve));
  }
}

/** Counts the ready pods in the status of the Deployments, which `kubectl rollout status` also reads. */
function countReady(world: World, client: Client) {
  const readyOf = ({ status }: Deployment) => status?.readyReplicas ?? 0;
  const informer = createInformer({ world, client, resource: deploymentResource, namespace });
  let count = 0;
  informer.subscribe((change) => {
    if (change.type !== "deleted") count += readyOf(change.object);
    if (change.type !== "added") count -= readyOf(change.type === "updated" ? change.old : change.object);
  });
  informer.start();
  return { count: () => count, stop: () => informer.stop() };
}

interface Counts {
  /** Counts the pods that a kubelet has reported as Running. */
  readonly running: () => number;
  /** Counts the ready pods in the status of the Deployments, which is updated a little later. */
  readonly ready: () => number;
}

/** Takes one sample a second until all pods are ready. */
async function sample({ world, pods, onProgress }: MillionPodsOptions, counts: Counts): Promise<MillionPodsSample[]> {
  const samples: MillionPodsSample[] = [];
  const startMs = world.clock.monotonicMs();
  let last = { ms: startMs, running: 0 };
  while (counts.ready() < pods) {
    await new Promise<void>((resolve) => world.clock.after(sampleMs, resolve));
    const ms = world.clock.monotonicMs();
    const running = counts.running();
    const podsPerSecond = round((running - last.running) / ((ms - last.ms) / 1_000), 0);
    const seconds = round((ms - startMs) / 1_000);
    const taken = { seconds, running, podsPerSecond, rssMegabytes: round(rssMegabytes(), 0) };
    samples.push(taken);
    onProgress(taken);
    last = { ms, running };
  }
  return samples;
}

async function countOf(client: Client, resource: ResourceReference<KubeObject>): Promise<number> {
  const { items, metadata } = await client.list(resource, { limit: 1 });
  return items.length + (metadata.remainingItemCount ?? 0);
}

function tenths(samples: readonly MillionPodsSample[], pods: number): readonly number[] {
  const reached = (share: number) => samples.find(({ running }) => running >= pods * share)?.seconds ?? 0;
  return Array.from({ length: 10 }, (_, tenth) => {
    const seconds = reached((tenth + 1) / 10) - (tenth === 0 ? 0 : reached(tenth / 10));
    return round(pods / 10 / Math.max(seconds, sampleMs / 1_000), 0);
  });
}

/**
 * Reads the pods through a watch with initial events, which delivers them one by one, all at the same revision. A
 * paginated list would take so long that its continue token would expire before the last page.
 */
async function violationsOf(client: Client, pods: number): Promise<readonly string[]> {
  const usage = new NodeUsage((await client.list(nodeResource)).items);
  let running = 0;
  const abort = new AbortController();
  const events = client.watch(podResource, {
    namespace,
    sendInitialEvents: true,
    resourceVersionMatch: "NotOlderThan" as const,
    allowWatchBookmarks: true,
    signal: abort.signal,
  });
  for await (const { type, object } of events) {
    if (type === "BOOKMARK") break;
    usage.add(object);
    if (object.status?.phase === "Running") running += 1;
  }
  abort.abort();
  const missing = running === pods ? [] : [`${running} pods are running, expected ${pods}`];
  return [...missing, ...usage.violations()];
}
