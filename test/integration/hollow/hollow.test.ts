/** Tests how hollow nodes appear to the real controllers and scheduler. */
import { afterEach, expect, test } from "bun:test";
import { findCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createLocalClient } from "#api/client/io.ts";
import { resourceReferences } from "#api/client/index.ts";
import { type HollowNodes, type HollowNodesOptions, startHollowNodes } from "#lab/hollow/index.ts";
import { admin } from "../apiserver/harness.ts";
import { startCluster, type TestCluster } from "../controllers/cluster.ts";

const running: { readonly cluster: TestCluster; readonly hollow: HollowNodes }[] = [];
afterEach(async () => {
  for (const { cluster, hollow } of running.splice(0)) {
    await hollow.stop();
    await cluster[Symbol.asyncDispose]();
  }
});

async function start(options: Partial<HollowNodesOptions> = {}) {
  const cluster = await startCluster({ controllers: true, scheduler: true });
  const names = Array.from({ length: 20 }, (_, index) => `hollow-${index}`);
  const client = () => createLocalClient({ transport: cluster.transportAs(admin), userAgent: "test" });
  const hollow = startHollowNodes({
    world: createSystemWorld({ level: "error" }),
    client: client(),
    heartbeats: client(),
    nodes: names.map((name) => ({ name, resources: { cpu: "4", memory: "8Gi", pods: "110" } })),
    ...options,
  });
  running.push({ cluster, hollow });
  await hollow.registered;
  return { cluster, hollow };
}

const phases = (cluster: TestCluster) => [...cluster.pods.list()].map((pod) => pod.status?.phase);

function deployment(replicas: number, spec: object = {}) {
  const labels = { app: "web" };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "web", namespace: "default" },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: "c", image: "i" }], ...spec } },
    },
  };
}

test("a Deployment runs on hollow nodes, scales down, and survives the loss of some nodes", async () => {
  const { cluster, hollow } = await start();
  const tolerations = ["not-ready", "unreachable"].map((why) => ({
    key: `node.kubernetes.io/${why}`,
    operator: "Exists",
    effect: "NoExecute",
    tolerationSeconds: 0,
  }));
  await cluster.client.create(resourceReferences.deployments, deployment(100, { tolerations }));
  const ready = (count: number) => () =>
    cluster.deployments.get("default/web")?.status?.readyReplicas === count && phases(cluster).length === count;
  await cluster.until(ready(100));
  const addresses = [...cluster.pods.list()].map((pod) => pod.status?.podIP);
  expect(new Set(addresses).size).toBe(100);

  const lost = new Set([...cluster.pods.list()].slice(0, 2).map((pod) => pod.spec.nodeName!));
  hollow.lose(lost);
  const isUnknown = (name: string) =>
    findCondition(cluster.nodes.get(name)?.status?.conditions, "Ready")?.status === "Unknown";
  await cluster.until(() => [...lost].every(isUnknown));
  const onLiving = () => [...cluster.pods.list()].filter((pod) => !lost.has(pod.spec?.nodeName ?? ""));
  await cluster.until(() => onLiving().filter((pod) => pod.status?.phase === "Running").length === 100);

  const patch = { spec: { replicas: 0 } };
  await cluster.client.patch(resourceReferences.deployments, { name: "web", namespace: "default" }, patch, {
    type: "merge",
  });
  await cluster.until(() => onLiving().length === 0);
  expect(hollow.stats.errors).toBe(0);
});

test("hollow pods follow their configured timing and outcome", async () => {
  const lifeOf = (pod: Pod) => ({
    startMs: 20,
    runMs: 20,
    stopMs: 0,
    exitCode: pod.metadata.name === "bad" ? 3 : 0,
  });
  const { cluster } = await start({ lifeOf });
  for (const name of ["good", "bad"]) {
    await cluster.client.create(resourceReferences.pods, {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "default" },
      spec: { restartPolicy: "Never", containers: [{ name: "c", image: "i" }] },
    });
  }
  const phaseOf = (name: string) => cluster.pods.get(`default/${name}`)?.status?.phase;
  await cluster.until(() => phaseOf("good") === "Succeeded" && phaseOf("bad") === "Failed");
  const state = cluster.pods.get("default/bad")?.status?.containerStatuses?.[0]?.state;
  expect(state?.terminated).toMatchObject({ exitCode: 3, reason: "Error" });
});
