/**
 * Simulates a week of everyday load, always with new names. Each round has a rollout, two CronJobs, and a namespace
 * that is created and deleted. Nothing in the heap may be larger at the end than after the first day.
 * `KUBUN_ROUND_MINUTES=1` runs twenty times as many rounds.
 */
import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";
import { trackCollectionSizes } from "../support/collection-sizes.ts";
import { ClusterChurnSimulation, jobImage } from "./cluster-life.ts";

const { cronJobs, namespaces, deployments, secrets, services } = resourceReferences;
const roundMinutes = Number(process.env.KUBUN_ROUND_MINUTES ?? 20);
const roundsOfADay = (24 * 60) / roundMinutes;
/** The two samples catch Events, timers and caches at slightly different points in their life cycles. */
const mayBe = (first: number): number => first * 1.1 + 32;
/** A histogram has fewer than 300 buckets, and takes more than a day to see the rare durations. */
const fillsSlowly = (location: string): boolean => location.startsWith("src/lib/metrics/native-histogram.ts:");

test(
  "no in-memory collection grows between day one and day seven of simulated churn",
  async () => {
    using collections = trackCollectionSizes();
    await using life = await ClusterChurnSimulation.begin(1, 1);
    const { client } = life.cluster;
    await life.during(client.create(deployments, deploymentOf("web", "default", 3)));
    for (const name of ["a", "b"]) await life.during(client.create(cronJobs, cronJobOf(name)));
    const look = () => {
      life.clearLog();
      const sizes = collections.sizes();
      // These counts cover kubun's own arrays and tables. Compiled code is excluded, because it depends on the machine.
      const { Object: objects = 0, Array: arrays = 0, string: strings = 0 } = heapStats().objectTypeCounts;
      return new Map([...sizes, ...Object.entries({ objects, arrays, strings })]);
    };
    let first = look();
    for (let round = 1; round <= 7 * roundsOfADay; round++) {
      await life.during(work(life, round));
      await restUntil(life, round * roundMinutes * 60_000);
      if (round === roundsOfADay) first = look();
    }
    const grown = [...look()].filter(
      ([location, size]) => !fillsSlowly(location) && size > mayBe(first.get(location) ?? 0),
    );
    expect(grown.map(([location, size]) => `${location}: ${first.get(location) ?? 0} → ${size}`)).toEqual([]);
    expect(life.nodes.stats.started).toBeGreaterThan(7 * roundsOfADay * 5);
    expect(first.size).toBeGreaterThan(10);
  },
  7 * roundsOfADay * 6_000,
);

function deploymentOf(name: string, namespace: string, replicas: number) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: `example.test/${name}` }] } };
  return { metadata: { name, namespace }, spec: { replicas, selector: { matchLabels: labels }, template } };
}

function cronJobOf(name: string) {
  const template = { spec: { restartPolicy: "Never" as const, containers: [{ name, image: jobImage }] } };
  const spec = { schedule: `*/${roundMinutes} * * * *`, jobTemplate: { spec: { backoffLimit: 0, template } } };
  return { metadata: { name, namespace: "default" }, spec };
}

async function work({ cluster }: ClusterChurnSimulation, round: number): Promise<void> {
  const { client } = cluster;
  const name = `round-${round}`;
  const metadata = { name, namespace: name };
  const containers = [{ name: "web", image: `example.test/${name}` }];
  const change = { spec: { template: { spec: { containers } } } };
  await client.patch(deployments, { name: "web", namespace: "default" }, change, { type: "merge" });
  await client.create(namespaces, { metadata: { name } });
  await client.create(secrets, { metadata, stringData: { name } });
  await client.create(deployments, deploymentOf(name, name, 1));
  await client.create(services, { metadata, spec: { selector: { app: name }, ports: [{ port: 80 }] } });
  await cluster.until(() => cluster.deployments.get(`${name}/${name}`)?.status?.readyReplicas === 1);
  await client.delete(namespaces, { name });
  const known = cluster.informers.informer(namespaces);
  await cluster.until(() => known.get(name) === undefined, known);
}

/** The in-memory store does not compact itself, and no cache has a clock. */
async function restUntil(life: ClusterChurnSimulation, endMs: number): Promise<void> {
  const { storage } = life.cluster.api;
  const { revision } = storage;
  do {
    await life.pass(expiryIntervalMs, expiryIntervalMs / 4);
    expireCaches();
  } while (life.elapsedMs < endMs);
  await life.during(storage.compact(revision));
  life.clearLog();
}
