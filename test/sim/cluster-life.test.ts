/** Simulated clusters with faults and changes, and their state afterwards. `SEEDS=n` runs more, from `FROM` on. */
import { describe, expect, test } from "bun:test";
import { type Draft, findCondition, isConditionTrue } from "#api/index.ts";
import type { DaemonSet, Deployment, StatefulSet } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { findViolations } from "#lab/bench/invariants.ts";
import { resourceReferences } from "#api/client/index.ts";
import { badImage, ClusterChurnSimulation, jobImage, workloadResources } from "./cluster-life.ts";
import { firstSeed } from "../support/seed.ts";

const { SEEDS, FROM } = process.env;
const seeds = Array.from({ length: Number(SEEDS ?? 2) }, (_, index) => Number(FROM ?? firstSeed) + index);

const nodeCount = 8;
const completions = 10;
const applications = ["red", "green", "blue"];
const goodImage = "example.test/good";
const references = resourceReferences;

const containers = (image: string) => [{ name: "c", image, resources: { requests: { cpu: "100m", memory: "64Mi" } } }];
const workload = (name: string, spec: Partial<PodSpec>) => ({
  selector: { matchLabels: { app: name } },
  template: { metadata: { labels: { app: name } }, spec: { containers: containers(goodImage), ...spec } },
});
const metadataOf = (name: string) => ({ metadata: { name, namespace: "default" } });

async function createWorkloads({ cluster: { client } }: ClusterChurnSimulation): Promise<void> {
  for (const name of applications) {
    const spec = { replicas: 5, ...workload(name, { containers: containers(badImage) }) };
    await client.create(references.deployments, { ...metadataOf(name), spec } as Draft<Deployment>);
    const { selector } = spec;
    const ports = [{ port: 80 }];
    await client.create(references.services, { ...metadataOf(name), spec: { selector: selector.matchLabels, ports } });
    await client.create(references.podDisruptionBudgets, { ...metadataOf(name), spec: { selector, minAvailable: 1 } });
  }
  const spec = { serviceName: "db", replicas: 3, ...workload("db", {}) };
  await client.create(references.statefulSets, { ...metadataOf("db"), spec } as Draft<StatefulSet>);
  await client.create(references.daemonSets, {
    ...metadataOf("agent"),
    spec: workload("agent", {}),
  } as Draft<DaemonSet>);
  const { template } = workload("job", { containers: containers(jobImage), restartPolicy: "Never" });
  const job = { completions, parallelism: 3, backoffLimit: 100, template };
  await client.create(references.jobs, { ...metadataOf("job"), spec: job } as Draft<Job>);
}

/** Causes one random fault or change. */
async function disturb(life: ClusterChurnSimulation): Promise<void> {
  const { cluster, nodes, nodeNames, random } = life;
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.float() * list.length)]!;
  const change = (spec: object) =>
    cluster.client.patch(
      references.deployments,
      { name: oneOf(applications), namespace: "default" },
      { spec },
      { type: "strategic" },
    );
  const release = `${random.float() < 0.5 ? badImage : goodImage}`;
  const somethings = [
    () => nodes.lose([oneOf(nodeNames)]),
    () => nodes.restore([oneOf(nodeNames)]),
    () => change({ replicas: Math.floor(random.float() * 12) }),
    () =>
      change({
        template: { metadata: { annotations: { at: `${random.float()}` } }, spec: { containers: containers(release) } },
      }),
    async () => {
      const pod = oneOf([...cluster.pods.list()]);
      const { name, namespace } = pod.metadata;
      await cluster.client.delete(references.pods, { name, namespace }).catch(() => undefined);
    },
    () => cluster.restartControllers(),
  ];
  await oneOf(somethings)();
}

/** Returns the differences from the expected state. */
function unsettled({ cluster }: ClusterChurnSimulation, replicas: number): readonly string[] {
  const { informers } = cluster;
  const pods = [...cluster.pods.list()];
  const isWell = (pod: Draft<Pod>) =>
    isConditionTrue(pod.status?.conditions, "Ready") &&
    !pod.metadata.deletionTimestamp &&
    pod.status?.phase === "Running";
  const of = (name: string) => pods.filter(({ metadata }) => metadata.labels?.["app"] === name);
  const problems: string[] = [];
  const should = (what: string, actual: unknown, expected: unknown) => {
    if (!Bun.deepEquals(actual, expected))
      problems.push(`${what}: ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`);
  };
  for (const name of applications) {
    const key = `default/${name}`;
    const { metadata, status } = cluster.deployments.get(key)!;
    should(`pods of ${name}`, [of(name).length, of(name).filter(isWell).length], [replicas, replicas]);
    const counts = [status?.replicas, status?.updatedReplicas, status?.readyReplicas, status?.availableReplicas];
    should(`status of ${name}`, counts, [replicas, replicas, replicas, replicas]);
    should(`generation of ${name}`, status?.observedGeneration, metadata.generation);
    const slices = [...informers.informer(references.endpointSlices).list()].filter(
      (each) => each.metadata.labels?.["kubernetes.io/service-name"] === name,
    );
    const addresses = slices.flatMap(({ endpoints }) => endpoints ?? []);
    should(
      `endpoints of ${name}`,
      addresses.map((each) => each.addresses[0]!).sort(),
      of(name)
        .map((pod) => pod.status?.podIP ?? "")
        .sort(),
    );
    const budget = informers.informer(references.podDisruptionBudgets).get(key)?.status;
    should(`budget of ${name}`, [budget?.currentHealthy, budget?.disruptionsAllowed], [replicas, replicas - 1]);
  }
  should("pods of db", of("db").filter(isWell).length, 3);
  should("pods of agent", [of("agent").length, of("agent").filter(isWell).length], [nodeCount, nodeCount]);
  const job = informers.informer(references.jobs).get("default/job")?.status;
  should("job", [job?.succeeded, findCondition(job?.conditions, "Complete")?.status], [completions, "True"]);
  return problems;
}

describe("a cluster after many faults", () => {
  test.each(seeds)("converges to the desired state and stays stable (seed %d)", async (seed) => {
    await using life = await ClusterChurnSimulation.begin(seed, nodeCount);
    const { cluster, nodes, nodeNames, random } = life;
    await life.during(createWorkloads(life));
    for (let round = 0; round < 20; round++) {
      await life.pass(random.float() * 8_000);
      await life.during(disturb(life));
    }

    nodes.restore(nodeNames);
    const replicas = 6;
    const spec = { replicas, template: { spec: { containers: containers(`${goodImage}:last`) } } };
    for (const name of applications) {
      const patched = cluster.client.patch(
        references.deployments,
        { name, namespace: "default" },
        { spec },
        { type: "strategic" },
      );
      await life.during(patched);
    }
    await life.during(cluster.informers.synced());
    for (let minute = 0; minute < 15 && unsettled(life, replicas).length > 0; minute++) await life.pass(60_000);
    expect(unsettled(life, replicas)).toEqual([]);
    expect(findViolations({ nodes: [...cluster.nodes.list()], pods: [...cluster.pods.list()] })).toEqual([]);
    expect(nodes.stats.started).toBeGreaterThan(60);

    expect(await life.changesDuring(6 * 60_000, ...workloadResources)).toEqual([]);
  });
});
