/**
 * A whole cluster in simulated time: the real API server, controllers and scheduler, and hollow nodes with random faults.
 * Minutes of simulated time take a second.
 */
import type { KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import { createClient, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import {
  type HollowNodes,
  type HollowPodLifecycle,
  startHollowNodes,
  podLifecyclesWithFailures,
} from "#lab/hollow/index.ts";
import { admin } from "../integration/apiserver/harness.ts";
import { startCluster, type TestCluster } from "../integration/controllers/cluster.ts";

/** Some pods with this image crash or never become ready. Pods with other images run. */
export const badImage = "example.test/bad";
/** Pods with this image exit after a few seconds, some with an error. */
export const jobImage = "example.test/job";

const stepMs = 100;
/** Longer than usual, because each heartbeat takes real time. */
const heartbeatMs = 5_000;
const nodeResources = { cpu: "4", memory: "8Gi", pods: "20" };

export class ClusterChurnSimulation {
  readonly #world: FakeWorld;
  readonly cluster: TestCluster;
  readonly nodes: HollowNodes;
  readonly nodeNames: readonly string[];

  static async begin(seed: number, nodes: number): Promise<ClusterChurnSimulation> {
    const world = createFakeWorld({ seed });
    const cluster = await passing(world, startCluster({ controllers: true, scheduler: true, world }));
    const names = Array.from({ length: nodes }, (_, index) => `node-${index}`);
    const client = () =>
      createClient({ transport: cluster.transportAs(admin), userAgent: "test", batches: queueMicrotask });
    const troubled = podLifecyclesWithFailures({ startMs: 500, crashing: 0.2, unready: 0.2 });
    const well = podLifecyclesWithFailures({ startMs: 500, crashing: 0, unready: 0 });
    const lives: Readonly<Record<string, (pod: Pod) => HollowPodLifecycle>> = {
      [badImage]: troubled,
      [jobImage]: (pod) => ({ ...well(pod), runMs: 3_000, exitCode: troubled(pod).exitCode ?? 0 }),
    };
    const hollow = startHollowNodes({
      world,
      client: client(),
      heartbeats: client(),
      heartbeatMs,
      nodes: names.map((name) => ({ name, resources: nodeResources })),
      lifeOf: (pod) => (lives[pod.spec.containers[0]!.image!] ?? well)(pod),
    });
    await passing(world, hollow.registered);
    return new ClusterChurnSimulation(world, cluster, hollow, names);
  }

  private constructor(world: FakeWorld, cluster: TestCluster, nodes: HollowNodes, nodeNames: readonly string[]) {
    this.#world = world;
    this.cluster = cluster;
    this.nodes = nodes;
    this.nodeNames = nodeNames;
  }

  get random(): World["random"] {
    return this.#world.random;
  }

  /** The fake world retains all log records, which a memory test must not count. */
  clearLog(): void {
    (this.#world.logs as unknown[]).length = 0;
  }

  /** Lets simulated time pass until `work` is settled. */
  during<T>(work: Promise<T>): Promise<T> {
    return passing(this.#world, work);
  }

  /** Longer steps are faster, and suit a cluster that has little to do. */
  pass(ms: number, step = stepMs): Promise<void> {
    return passing(this.#world, new Promise((resolve) => void this.#world.clock.after(ms, resolve)), step);
  }

  get elapsedMs(): number {
    return this.#world.clock.monotonicMs();
  }

  /** Returns the changes to objects of these kinds during the next `ms`. */
  async changesDuring(ms: number, ...resources: readonly ResourceReference<KubeObject>[]): Promise<readonly string[]> {
    const changes: string[] = [];
    let isListening = false;
    const unsubscribe = resources.map((resource) =>
      this.cluster.informers.informer(resource).subscribe(({ type, object }) => {
        if (isListening) changes.push(`${type} ${resource.kind} ${object.metadata.name}`);
      }),
    );
    await this.during(this.cluster.informers.synced());
    isListening = true;
    await this.pass(ms);
    for (const end of unsubscribe) end();
    return changes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.during(this.nodes.stop());
    await this.during(Promise.resolve(this.cluster[Symbol.asyncDispose]()));
  }
}

export const workloadResources = [
  resourceReferences.deployments,
  resourceReferences.replicaSets,
  resourceReferences.statefulSets,
  resourceReferences.daemonSets,
  resourceReferences.jobs,
  resourceReferences.pods,
  resourceReferences.endpointSlices,
  resourceReferences.podDisruptionBudgets,
] as unknown as readonly ResourceReference<KubeObject>[];

/** Requests and responses need the real event loop, so this yields to it between simulated clock steps. */
async function passing<T>(world: FakeWorld, work: Promise<T>, step = stepMs): Promise<T> {
  let isOver = false;
  const over = () => {
    isOver = true;
  };
  work.then(over, over);
  while (!isOver) {
    for (let turn = 0; turn < 2; turn++) await new Promise<void>((resolve) => void setImmediate(resolve));
    await world.advance(step);
  }
  return work;
}
