/**
 * Measures reconciliation latency with simulated nodes:
 *
 * ```
 * change ──► observed (observedGeneration) ──► written (ReplicaSet updated) ──► settled (pods ready)
 * ```
 */
import { type Client, createInformerSet, type Informer, resourceReferences } from "#api/client/index.ts";
import { controllerOf, keyOf, type KubeObject } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Node, Pod, PodSpec } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import { type HollowNodes, podLifecyclesWithFailures, type PodFailures } from "#lab/hollow/index.ts";
import { createApplication, namespace } from "./application.ts";
import { reconcileRatesBetween, type ApiCallRates } from "./calls.ts";
import { type ControlPlaneOptions, startControlPlane } from "./control-plane.ts";
import { trackProcessUsage } from "./usage.ts";
import { quantile, round } from "./statistics.ts";
import { inParallel } from "./in-parallel.ts";

export interface ReconcileBenchOptions extends ControlPlaneOptions {
  readonly nodes: number;
  /** Number of Deployments changed concurrently in each step. The largest is also used for the rollout step. */
  readonly deployments: readonly number[];
  /** Replicas of the large Deployment. */
  readonly replicas: number;
  readonly idleSeconds: number;
  /** Whether each Deployment gets a Service and a PodDisruptionBudget. */
  readonly services: boolean;
  readonly podFailures: Omit<PodFailures, "unready">;
  readonly onProgress: (what: string) => void;
}

/** Results by name. Names include the unit, as in `change100SettledP99Ms`. */
export type ReconcileBenchResults = Readonly<Record<string, number | ApiCallRates>>;

const {
  deployments: deploymentResource,
  nodes: nodeResource,
  pods: podResource,
  replicaSets: replicaSetResource,
} = resourceReferences;
const writesAtOnce = 200;

export async function runReconcileBench(options: ReconcileBenchOptions): Promise<ReconcileBenchResults> {
  const { world, nodes, deployments, replicas, idleSeconds, onProgress } = options;
  const plane = await startControlPlane(options);
  const informers = createInformerSet({ client: plane.client, world });
  const results: Record<string, number | ApiCallRates> = { nodes, replicas, members: options.members };

  /** Runs a step and records its CPU time, API calls and reconciles, divided by `count`. */
  async function step<T>(name: string, count: number, thing: string, work: () => Promise<T>): Promise<T> {
    const usage = trackProcessUsage(world.clock);
    const before = controllers.stats();
    plane.calls.take(1);
    const result = await work();
    results[`${name}CpuMicrosecondsPer${thing}`] = round(usage.stop().cpuMicroseconds / count, 0);
    results[`${name}CallsPer${thing}`] = plane.calls.take(count);
    results[`${name}RunsPer${thing}`] = reconcileRatesBetween(before, controllers.stats(), count);
    return result;
  }

  let controllers = await plane.startControllers();
  try {
    await plane.startScheduler();
    const podsPerNode = String(Math.ceil(((replicas + 4 * Math.max(...deployments)) / nodes) * 2));
    const resources = { cpu: "64", memory: "256Gi", pods: podsPerNode };
    const names = Array.from({ length: nodes }, (_, index) => `node-${index}`);
    const lifeOf = podLifecyclesWithFailures({ ...options.podFailures, unready: 0 });
    const hollow = await plane.startHollowNodes({ nodes: names.map((name) => ({ name, resources })), lifeOf });
    const cluster = new ObservedCluster(options, plane.client, informers);
    await informers.synced();
    await cluster.nodesConfigured();

    onProgress("an idle cluster");
    const idle = () => new Promise<void>((resolve) => world.clock.after(idleSeconds * 1_000, resolve));
    await step("idle", idleSeconds / 60, "Minute", idle);
    for (const count of deployments) {
      onProgress(`${count} Deployments change`);
      await cluster.createMany(`change${count}`, count, 1);
      const change = () => cluster.scaleMany(`change${count}`, count, 2);
      Object.assign(results, await step(`change${count}`, count, "Deployment", change));
    }
    const most = Math.max(...deployments);
    onProgress(`${most} Deployments are rolled out`);
    const rollOut = () => cluster.rollOut(`change${most}`, most);
    results[`rollout${most}Ms`] = await step(`rollout${most}`, most, "Deployment", rollOut);

    onProgress(`0 → ${replicas} replicas`);
    await cluster.createMany("large", 1, 0);
    results["largeReadyMs"] = await step("large", replicas, "Pod", () => cluster.scale("large-0", replicas));
    onProgress("a node is lost");
    const lose = () => cluster.loseOne(hollow, "large-0", replicas);
    results["nodeLossReplacedMs"] = await step("nodeLoss", replicas / nodes, "Pod", lose);

    onProgress("a new leader");
    await controllers.stop();
    const startMs = world.clock.monotonicMs();
    const scaled = cluster.scaleMany("large", 1, replicas + 1, "newLeader");
    controllers = await plane.startControllers();
    results["newLeaderStartedMs"] = round(world.clock.monotonicMs() - startMs);
    results["newLeaderFirstReconcileMs"] = (await scaled)["newLeaderObservedP50Ms"]!;
    return results;
  } finally {
    informers.stop();
    await plane.close();
  }
}

/** Changes objects, and waits until its informers show the result. */
class ObservedCluster {
  readonly #world: World;
  readonly #isServed: boolean;
  readonly #client: Client;
  readonly #deployments: ObjectWaiter<Deployment>;
  /** Keyed by the owning Deployment. */
  readonly #replicaSets: ObjectWaiter<ReplicaSet>;
  readonly #pods: Informer<Pod>;
  readonly #nodes: Informer<Node>;

  constructor(
    { world, services }: ReconcileBenchOptions,
    client: Client,
    informers: ReturnType<typeof createInformerSet>,
  ) {
    this.#world = world;
    this.#isServed = services;
    this.#client = client;
    this.#deployments = new ObjectWaiter(informers.informer(deploymentResource), keyOf);
    this.#replicaSets = new ObjectWaiter(
      informers.informer(replicaSetResource),
      (each) => `${namespace}/${controllerOf(each)?.name}`,
    );
    this.#pods = informers.informer(podResource);
    this.#nodes = informers.informer(nodeResource);
  }

  get #nowMs(): number {
    return this.#world.clock.monotonicMs();
  }

  /** Resolves when all nodes have their pod CIDR. Before that, the cluster is not idle. */
  async nodesConfigured(): Promise<void> {
    while (![...this.#nodes.list()].every(({ spec }) => spec?.podCIDR)) await this.#pause(100);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#world.clock.after(ms, resolve));
  }

  async createMany(prefix: string, count: number, replicas: number): Promise<void> {
    await inParallel(count, writesAtOnce, async (index) => {
      const application = { name: `${prefix}-${index}`, replicas, podSpec, isServed: this.#isServed };
      const made = await createApplication(this.#client, application);
      await this.#settled(made, replicas);
    });
  }

  /** Scales `count` Deployments at the same time. */
  async scaleMany(
    prefix: string,
    count: number,
    replicas: number,
    label = prefix,
  ): Promise<Readonly<Record<string, number>>> {
    const observedMs: number[] = [];
    const writtenMs: number[] = [];
    const settledMs: number[] = [];
    await inParallel(count, count, async (index) => {
      const startMs = this.#nowMs;
      const changed = await this.#patch(`${prefix}-${index}`, { spec: { replicas } });
      const since = (samples: number[]) => () => void samples.push(this.#nowMs - startMs);
      await Promise.all([
        this.#deployments.until(keyOf(changed), (each) => isObserved(each, changed)).then(since(observedMs)),
        this.#replicaSets.until(keyOf(changed), (each) => each.spec?.replicas === replicas).then(since(writtenMs)),
        this.#settled(changed, replicas).then(since(settledMs)),
      ]);
    });
    return Object.fromEntries(
      Object.entries({ Observed: observedMs, Written: writtenMs, Settled: settledMs }).flatMap(([step, samples]) => [
        [`${label}${step}P50Ms`, round(quantile(samples, 0.5))],
        [`${label}${step}P99Ms`, round(quantile(samples, 0.99))],
      ]),
    );
  }

  async scale(name: string, replicas: number): Promise<number> {
    const startMs = this.#nowMs;
    await this.#settled(await this.#patch(name, { spec: { replicas } }), replicas);
    return round(this.#nowMs - startMs);
  }

  async rollOut(prefix: string, count: number): Promise<number> {
    const startMs = this.#nowMs;
    await inParallel(count, count, async (index) => {
      const containers = [{ name: "main", image: "example.com/app:2" }];
      const changed = await this.#patch(`${prefix}-${index}`, { spec: { template: { spec: { containers } } } });
      await this.#settled(changed, changed.spec.replicas);
    });
    return round(this.#nowMs - startMs);
  }

  /** Stops a node, and waits until all replicas run on the other nodes. */
  async loseOne(hollow: HollowNodes, name: string, replicas: number): Promise<number> {
    const isReplica = (pod: Pod) => pod.metadata.labels?.["app"] === name;
    const lost = [...this.#pods.list()].find(isReplica)!.spec.nodeName!;
    const startMs = this.#nowMs;
    hollow.lose([lost]);
    const { promise, resolve } = Promise.withResolvers<void>();
    const running = new Set<string>();
    const unsubscribe = this.#pods.subscribe(({ type, object }) => {
      const isRunning = type !== "deleted" && object.status?.phase === "Running" && object.spec?.nodeName !== lost;
      if (isReplica(object) && isRunning) running.add(object.metadata.uid);
      else running.delete(object.metadata.uid);
      if (running.size >= replicas) resolve();
    });
    await promise;
    unsubscribe();
    return round(this.#nowMs - startMs);
  }

  #patch(name: string, patch: object): Promise<Deployment> {
    return this.#client.patch(deploymentResource, { name, namespace }, patch, { type: "strategic" });
  }

  #settled(changed: Deployment, replicas: number): Promise<void> {
    return this.#deployments.until(keyOf(changed), (each) => {
      const { readyReplicas = 0, updatedReplicas = 0, replicas: present = 0 } = each.status ?? {};
      const isAll = [readyReplicas, updatedReplicas, present].every((count) => count === replicas);
      return isObserved(each, changed) && isAll;
    });
  }
}

const isObserved = ({ status }: Deployment, { metadata }: Deployment): boolean =>
  (status?.observedGeneration ?? 0) >= metadata.generation!;

/** Waits for conditions of objects. A condition is only checked when its own object changes. */
class ObjectWaiter<T extends KubeObject> {
  readonly #informer: Informer<T>;
  readonly #waiters = new Map<string, Set<(object: T) => void>>();

  constructor(informer: Informer<T>, keyFor: (object: T) => string) {
    this.#informer = informer;
    informer.addIndex("waiting", (object) => [keyFor(object)]);
    informer.subscribe(({ object }) => {
      for (const ask of this.#waiters.get(keyFor(object)) ?? []) ask(object);
    });
  }

  until(key: string, check: (object: T) => boolean): Promise<void> {
    if (this.#informer.byIndex("waiting", key).some(check)) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiters = this.#waiters.get(key) ?? new Set();
    this.#waiters.set(key, waiters);
    const ask = (object: T) => {
      if (!check(object)) return;
      waiters.delete(ask);
      if (waiters.size === 0) this.#waiters.delete(key);
      resolve();
    };
    waiters.add(ask);
    return promise;
  }
}

const podSpec: PodSpec = { containers: [{ name: "main", image: "example.com/app:1" }] };
