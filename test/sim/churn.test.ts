/**
 * Namespaces with a Deployment and a Service come and go, always with new names. After a rest in which Events expire and
 * caches may forget, the heap must be about as small as it was before.
 */
import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";
import { ClusterLife } from "./cluster-life.ts";

const { namespaces, deployments, services } = resourceReferences;
const warmUpRounds = 20;
const rounds = 60;
/** Events live for an hour, and the limit of their rate remembers an object for 125 minutes. */
const restMs = 130 * 60_000;
/** If the caches never forget, each round leaves about 1,500. */
const objectsPerRoundMax = 150;

test("rounds of churn leave almost nothing in the heap", async () => {
  await using life = await ClusterLife.begin(1, 1);
  for (let round = 0; round < warmUpRounds; round++) await deployAndDelete(life, `warm-up-${round}`);
  const before = await objectsAtRest(life);
  for (let round = 0; round < rounds; round++) await deployAndDelete(life, `round-${round}`);
  const after = await objectsAtRest(life);
  expect(life.nodes.stats.started).toBe(2 * (warmUpRounds + rounds));
  expect((after - before) / rounds).toBeLessThan(objectsPerRoundMax);
});

async function deployAndDelete(life: ClusterLife, name: string): Promise<void> {
  const { cluster } = life;
  const { client } = cluster;
  const metadata = { name, namespace: name };
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: `example.test/${name}` }] } };
  const known = cluster.informers.informer(namespaces);
  const round = async (): Promise<void> => {
    await client.create(namespaces, { apiVersion: "v1", kind: "Namespace", metadata: { name } });
    const spec = { replicas: 2, selector: { matchLabels: labels }, template };
    await client.create(deployments, { apiVersion: "apps/v1", kind: "Deployment", metadata, spec });
    const ports = [{ port: 80 }];
    await client.create(services, { apiVersion: "v1", kind: "Service", metadata, spec: { selector: labels, ports } });
    await cluster.until(() => cluster.deployments.get(`${name}/${name}`)?.status?.readyReplicas === 2);
    await client.delete(namespaces, { name });
    await cluster.until(() => known.get(name) === undefined, known);
  };
  await life.during(round());
}

/** Counts only plain objects and strings, because the amount of compiled code depends on the speed of the machine. */
async function objectsAtRest(life: ClusterLife): Promise<number> {
  for (let ms = 0; ms < restMs; ms += expiryIntervalMs) {
    await life.pass(expiryIntervalMs);
    expireCaches();
  }
  const { storage } = life.cluster.api;
  await life.during(storage.compact(storage.revision));
  await life.pass(60_000);
  life.clearLog();
  Bun.gc(true);
  const { Object: objects = 0, string: strings = 0 } = heapStats().objectTypeCounts;
  return objects + strings;
}
