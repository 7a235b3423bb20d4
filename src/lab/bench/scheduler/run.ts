/** Runs one workload: creates nodes and initial pods, then measures the scheduling of further pods. */
import { type Client, createInformer, resourceReferences } from "#api/client/index.ts";
import { findCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { nodeObject } from "#lab/hollow/index.ts";
import { type ControlPlaneOptions, type ControlPlane, startControlPlane } from "../control-plane.ts";
import { trackProcessUsage } from "../usage.ts";
import { countPerInterval, quantile, round } from "../statistics.ts";
import { inParallel } from "../in-parallel.ts";
import { findViolations } from "../invariants.ts";
import {
  newResourceClaimTemplate,
  newBenchCsiNode,
  deviceClass,
  podBatchNamespaces,
  newBenchNode,
  newBenchPod,
  podNamePrefixOf,
  newBenchResourceSlice,
  boundClaimAndVolume,
} from "./objects.ts";
import type { Churn, PodBatch, WorkloadSize, SchedulerWorkload } from "./workload.ts";

export interface SchedulerBenchOptions extends ControlPlaneOptions {
  readonly workload: SchedulerWorkload;
  readonly size: WorkloadSize;
  readonly onProgress: (what: string, done: number, of: number) => void;
}

/** The output of `-o json`. Field names include the unit. */
export interface SchedulerBenchResults extends WorkloadSize {
  readonly workload: string;
  readonly members: number;
  readonly batches: boolean;
  readonly podsPerSecond: number;
  /** Percentiles of the per-second throughput. */
  readonly podsPerSecondP10: number;
  readonly podsPerSecondP50: number;
  readonly podsPerSecondP90: number;
  readonly createToBoundP50Ms: number;
  readonly createToBoundP99Ms: number;
  /** CPU time of the whole process: client, API server, store and scheduler. */
  readonly cpuMicrosecondsPerPod: number;
  readonly peakRssMegabytes: number;
  /**
   * Upstream's CI fails below this rate, on its own machines. The field is absent if the size differs from upstream's.
   */
  readonly upstreamFloorPodsPerSecond?: number;
  readonly boundEachSecond: readonly number[];
  readonly violations: readonly string[];
}

const writesAtOnce = 1_000;
const stuckMs = 60_000;
const settleMs = 10_000;
const { nodes, pods, namespaces, serviceAccounts, priorityClasses, services } = resourceReferences;
const { persistentVolumes, persistentVolumeClaims, csiNodes } = resourceReferences;
const { deviceClasses, resourceClaims, resourceClaimTemplates, resourceSlices } = resourceReferences;
const churnNamespace = "churn";

export async function runSchedulerBench(options: SchedulerBenchOptions): Promise<SchedulerBenchResults> {
  const { workload, size, members, batches, onProgress } = options;
  const plane = await startControlPlane(options);
  const run = new Run(options, plane);
  try {
    await run.prepare();
    for (const group of workload.before ?? []) await run.fill(group);
    const churn = run.churn();
    const usage = trackProcessUsage(options.world.clock);
    const measured = await run.measure(workload.measured, size.pods, (done) => onProgress("pods", done, size.pods));
    const { cpuMicroseconds, peakRssMegabytes } = usage.stop();
    churn.stop();
    const { startMs, endMs, boundMs, latenciesMs } = measured;
    const perSecond = countPerInterval(boundMs, startMs);
    const isUpstreams = Object.entries(workload.size).every(
      ([key, value]) => size[key as keyof WorkloadSize] === value,
    );
    return {
      workload: workload.name,
      ...size,
      members,
      batches,
      podsPerSecond: round(size.pods / ((endMs - startMs) / 1_000)),
      podsPerSecondP10: quantile(perSecond, 0.1),
      podsPerSecondP50: quantile(perSecond, 0.5),
      podsPerSecondP90: quantile(perSecond, 0.9),
      createToBoundP50Ms: round(quantile(latenciesMs, 0.5)),
      createToBoundP99Ms: round(quantile(latenciesMs, 0.99)),
      cpuMicrosecondsPerPod: round(cpuMicroseconds / size.pods, 0),
      peakRssMegabytes: round(peakRssMegabytes, 0),
      ...(isUpstreams && workload.floorPodsPerSecond
        ? { upstreamFloorPodsPerSecond: workload.floorPodsPerSecond }
        : {}),
      boundEachSecond: perSecond,
      violations: await run.check(),
    };
  } finally {
    await run.stop();
    await plane.close();
  }
}

interface Measured {
  readonly startMs: number;
  readonly endMs: number;
  readonly boundMs: readonly number[];
  readonly latenciesMs: readonly number[];
}

class Run {
  readonly #options: SchedulerBenchOptions;
  readonly #plane: ControlPlane;
  readonly #client: Client;
  #isStopped = false;
  /** Creations and deletions that run during the measurement. */
  readonly #background: Promise<void>[] = [];

  constructor(options: SchedulerBenchOptions, plane: ControlPlane) {
    this.#options = options;
    this.#plane = plane;
    this.#client = plane.client;
  }

  async prepare(): Promise<void> {
    const { workload, size, world, onProgress } = this.#options;
    const groups = [...(workload.before ?? []), workload.measured];
    const names = new Set([...groups.flatMap(podBatchNamespaces), churnNamespace]);
    const labels = { ...workload.namespaceLabels };
    for (const name of names) {
      await this.#client.create(namespaces, { metadata: { name, labels } });
      // As in upstream's benchmark, no controller runs that would create the account.
      await this.#client.create(serviceAccounts, { metadata: { name: "default", namespace: name } });
    }
    await this.#client.create(priorityClasses, { metadata: { name: "high" }, value: 10 });
    if (workload.service) {
      const metadata = { name: "service", namespace: workload.measured.namespace };
      await this.#client.create(services, { metadata, spec: workload.service });
    }
    const { attachable, devicesPerNode } = workload;
    await inParallel(size.nodes, writesAtOnce, async (index) => {
      const node = newBenchNode(workload, index);
      await this.#client.create(nodes, nodeObject(node, world.clock.now()));
      if (attachable) await this.#client.create(csiNodes, newBenchCsiNode(attachable, node.name));
      if (devicesPerNode) await this.#client.create(resourceSlices, newBenchResourceSlice(node.name, devicesPerNode));
      onProgress("nodes", index + 1, size.nodes);
    });
    if (devicesPerNode) {
      await this.#client.create(deviceClasses, deviceClass);
      for (const each of groups.flatMap(podBatchNamespaces)) {
        await this.#client.create(resourceClaimTemplates, newResourceClaimTemplate(each));
      }
      // As in upstream's benchmark, this controller creates the ResourceClaims.
      await this.#plane.startControllers(["resource-claim-controller"]);
    }
    await this.#plane.startScheduler();
  }

  /** Creates the pods of a group. Resolves when they are bound, or when they are created if `staysPending` is set. */
  async fill(group: PodBatch): Promise<void> {
    const { size, onProgress } = this.#options;
    const count = Math.floor(size.initPods / (group.share ?? 1));
    const progress = (done: number) => onProgress(`pods in ${group.namespace}`, done, count);
    if (group.staysPending) await this.#create(group, count, progress);
    else await this.measure(group, count, progress);
    const { deletedPerSecond } = group;
    if (deletedPerSecond !== undefined) this.#background.push(this.#deleteSlowly(group, count, deletedPerSecond));
  }

  async measure(group: PodBatch, count: number, onProgress: (done: number) => void): Promise<Measured> {
    const { clock } = this.#options.world;
    const prefix = podNamePrefixOf(group);
    const createdMs = new Float64Array(count);
    const boundMs: number[] = [];
    const latenciesMs: number[] = [];
    const isBound = new Uint8Array(count);
    const done = Promise.withResolvers<void>();
    const informer = createInformer({
      client: this.#client,
      world: this.#options.world,
      resource: pods,
      ...(group.namespaces === undefined ? { namespace: group.namespace } : {}),
      fieldSelector: "spec.nodeName!=",
    });
    informer.subscribe(({ type, object }) => {
      const name = object.metadata.name;
      if (type === "deleted" || !name.startsWith(prefix)) return;
      const index = Number(name.slice(prefix.length));
      if (isBound[index] === 1) return;
      isBound[index] = 1;
      const nowMs = clock.monotonicMs();
      boundMs.push(nowMs);
      latenciesMs.push(nowMs - createdMs[index]!);
      onProgress(boundMs.length);
      if (boundMs.length === count) done.resolve();
    });
    informer.start();
    await informer.synced;
    const startMs = clock.monotonicMs();
    const stopWatching = this.#failWhenStuck(group, count, () => boundMs.length, done.reject);
    await Promise.all([
      this.#create(
        group,
        count,
        () => {},
        (index) => (createdMs[index] = clock.monotonicMs()),
      ),
      count === 0 ? undefined : done.promise,
    ]);
    stopWatching();
    informer.stop();
    return { startMs, endMs: boundMs.at(-1) ?? startMs, boundMs, latenciesMs };
  }

  /** Calls `fail` if no pod was bound for a minute. Otherwise a pod that fits on no node would block the benchmark. */
  #failWhenStuck(group: PodBatch, count: number, bound: () => number, fail: (error: Error) => void): () => void {
    let cancel = () => {};
    const check = (before: number) => {
      cancel = this.#options.world.clock.after(stuckMs, () => {
        if (bound() > before) check(bound());
        else fail(new Error(`${count - bound()} of ${count} pods of the group ${group.name} are still pending`));
      });
    };
    check(0);
    return () => cancel();
  }

  /** Creates and deletes objects until `stop` is called. */
  churn(): { stop(): void } {
    const { churn } = this.#options.workload;
    let isOver = churn === undefined;
    const again = async (index: number): Promise<void> => {
      if (isOver || this.#isStopped) return;
      await this.#churnOnce(churn!, index);
      await this.#pause(churn!.everyMs);
      return again(index + 1);
    };
    this.#background.push(again(0));
    return { stop: () => (isOver = true) };
  }

  async #churnOnce({ template, isRecreated }: Churn, index: number): Promise<void> {
    const client = this.#client;
    const location = { name: `churn-${index}`, namespace: churnNamespace };
    await client.create(pods, newBenchPod({ name: "churn", template, namespace: churnNamespace }, index));
    if (!isRecreated) return;
    const node = { name: location.name, resources: { pods: "0" } };
    await client.create(nodes, nodeObject(node, this.#options.world.clock.now()));
    await client.create(services, { metadata: location, spec: { ports: [{ protocol: "TCP", port: 80 }] } });
    if (index === 0) return;
    const last = { name: `churn-${index - 1}`, namespace: churnNamespace };
    await client.delete(pods, last, { gracePeriodSeconds: 0 });
    await client.delete(nodes, { name: last.name });
    await client.delete(services, last);
  }

  async check(): Promise<readonly string[]> {
    const client = this.#client;
    const allPods = await this.#settledPods();
    const [allNodes, allNamespaces, claims, volumes, limits, deviceClaims] = await Promise.all([
      client.list(nodes),
      client.list(namespaces),
      client.list(persistentVolumeClaims),
      client.list(persistentVolumes),
      client.list(csiNodes),
      client.list(resourceClaims),
    ]);
    return findViolations({
      nodes: allNodes.items,
      pods: allPods,
      namespaces: allNamespaces.items,
      claims: claims.items,
      volumes: volumes.items,
      csiNodes: limits.items,
      deviceClaims: deviceClaims.items,
    });
  }

  /** Waits until the scheduler has handled every pod: some were created just before the end of the measurement. */
  async #settledPods(): Promise<readonly Pod[]> {
    const { clock } = this.#options.world;
    const untilMs = clock.monotonicMs() + settleMs;
    for (;;) {
      const { items } = await this.#client.list(pods);
      if (isSettled(items) || clock.monotonicMs() > untilMs) return items;
      await this.#pause(100);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#background);
  }

  #create(
    group: PodBatch,
    count: number,
    onProgress: (done: number) => void,
    onStart: (index: number) => void = () => {},
  ): Promise<void> {
    return inParallel(count, writesAtOnce, async (index) => {
      onStart(index);
      await this.#createStorage(group, index);
      await this.#client.create(pods, newBenchPod(group, index));
      onProgress(index + 1);
    });
  }

  /**
   * Creates the PVC and its volume before the pod. As in upstream's benchmark, that time is included in the
   * measurement. Their status needs a second write, because the API server drops the status at creation.
   */
  async #createStorage(group: PodBatch, index: number): Promise<void> {
    const storage = boundClaimAndVolume(group, index);
    if (!storage) return;
    const client = this.#client;
    const toStatus = { subresource: "status" } as const;
    const volume = await client.create(persistentVolumes, storage.volume);
    await client.update(persistentVolumes, { ...volume, status: { phase: "Bound" } }, toStatus);
    const claim = await client.create(persistentVolumeClaims, storage.claim);
    await client.update(persistentVolumeClaims, { ...claim, status: { phase: "Bound" } }, toStatus);
  }

  async #deleteSlowly(group: PodBatch, count: number, perSecond: number): Promise<void> {
    for (let index = 0; index < count && !this.#isStopped; index++) {
      const { name, namespace } = newBenchPod(group, index).metadata;
      await this.#client.delete(pods, { name: name!, namespace }, { gracePeriodSeconds: 0 });
      await this.#pause(1_000 / perSecond);
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#options.world.clock.after(delayMs, resolve));
  }
}

/**
 * Reports whether every pod is bound, unschedulable, or waiting for preempted pods to terminate. Preempted pods never
 * terminate here, because no kubelet runs.
 */
function isSettled(all: readonly Pod[]): boolean {
  const nodesWithVictims = new Set(
    all.flatMap(({ metadata, spec }) => (metadata.deletionTimestamp ? (spec?.nodeName ?? []) : [])),
  );
  return all.every(({ metadata, spec, status }) => {
    const isRefused = findCondition(status?.conditions, "PodScheduled") !== undefined;
    const target = status?.nominatedNodeName;
    return spec?.nodeName || metadata.deletionTimestamp || (isRefused && (!target || nodesWithVictims.has(target)));
  });
}
