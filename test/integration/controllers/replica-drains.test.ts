/** The replicas of `agent deploy` and Compose prefer different nodes, and are evicted one at a time. */
import { expect, test } from "bun:test";
import { applicationManifestsOf } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { findCondition, isConditionTrue, isReason } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { awaitsReplacement } from "#apiserver/registry/lifecycle/eviction-pace.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { addNode, newNode, startFakeKubelet, setPodStatus, startCluster } from "./cluster.ts";

const { deployments, nodes, podDisruptionBudgets, pods } = resourceReferences;
const web = { name: "web", namespace: "default" };
const merge = { type: "merge" } as const;

/** All replicas start on the node `old`. Pods on the node `slow` do not become ready by themselves. */
async function start(replicas: number) {
  const cluster = await startCluster({ controllers: true, scheduler: true });
  const { client, until } = cluster;
  startFakeKubelet(cluster, { becomesReady: ({ spec }) => spec?.nodeName !== "slow" });
  const add = async (name: string, spec = {}, status = {}) => {
    const node = newNode(name);
    const metadata = { name, labels: { "kubernetes.io/hostname": name } };
    await addNode(cluster, { metadata, spec: { ...node.spec, ...spec }, status: { ...node.status, ...status } });
  };
  // The scheduler prefers a node that has the image.
  await add("old", {}, { images: [{ names: ["web:1"], sizeBytes: 5e9 }] });
  const application = { ...web, image: "web:1", args: [], port: 80, hosts: [], volumes: [], memory: undefined };
  const [deployment] = applicationManifestsOf({ ...application, env: new Map(), replicas });
  await client.create(deployments, { ...(deployment as Deployment), metadata: web });
  const all = () => [...cluster.pods.list()].filter(({ metadata }) => !metadata.deletionTimestamp);
  await until(() => all().filter(({ status }) => isConditionTrue(status?.conditions, "Ready")).length === replicas);
  const left = new Set(all().map(({ metadata }) => metadata.name));
  /** Tries all evictions at once, as kubectl does. Returns the number of pods that are left. */
  async function drain(): Promise<number> {
    await client.patch(nodes, { name: "old" }, { spec: { unschedulable: true } }, merge);
    const evict = (name: string) =>
      client.createSubresource(pods, { ...web, name }, "eviction", { metadata: { name } }).then(
        () => left.delete(name),
        (error: unknown) => expect(isReason(error, "TooManyRequests")).toBe(true),
      );
    await Promise.all(Array.from(left, evict));
    return left.size;
  }
  return Object.assign(cluster, { add, all, drain });
}

test("a drain evicts each replica only after the previous replacement is ready", async () => {
  await using cluster = await start(3);
  await cluster.add("slow");
  expect(await cluster.drain()).toBe(2);
  const replacement = await cluster.until(() =>
    cluster.all().find(({ spec, status }) => spec?.nodeName === "slow" && status?.podIP),
  );
  expect(await cluster.drain()).toBe(2);
  await setPodStatus(cluster.client, replacement, { ready: true });
  expect(await cluster.drain()).toBe(1);
});

test.each([
  ["replica", 1, ["slow"]],
  ["node", 3, []],
])("a single %s never blocks a drain", async (_, replicas, others) => {
  await using cluster = await start(replicas);
  for (const name of others) await cluster.add(name);
  expect(await cluster.drain()).toBe(0);
});

test("replicas that fit on no other node do not block a drain", async () => {
  await using cluster = await start(3);
  await cluster.add("tainted", { taints: [{ key: "gpu", effect: "NoSchedule" }] });
  await cluster.drain();
  await cluster.until(() =>
    cluster.all().some(({ status }) => findCondition(status?.conditions, "PodScheduled")?.status === "False"),
  );
  expect(await cluster.drain()).toBe(0);
});

test("a user's own PodDisruptionBudget takes precedence", async () => {
  await using cluster = await start(3);
  await cluster.add("slow");
  const budgets = cluster.informers.informer(podDisruptionBudgets);
  const spec = { minAvailable: 1, selector: { matchLabels: { app: "web" } } };
  await cluster.client.create(podDisruptionBudgets, { metadata: web, spec });
  await cluster.until(() => budgets.get("default/web")?.status?.disruptionsAllowed === 2);
  expect(await cluster.drain()).toBe(1);
});

test("a rollout spreads replicas regardless of old pod placement and image locality", async () => {
  await using cluster = await start(2);
  await cluster.add("new");
  await cluster.client.patch(deployments, web, { spec: { template: { metadata: { labels: { v: "2" } } } } }, merge);
  await cluster.until(() => cluster.all().every(({ metadata, spec }) => metadata.labels!["v"] && spec?.nodeName));
  expect(
    cluster
      .all()
      .map(({ spec }) => spec.nodeName!)
      .sort(),
  ).toEqual(["new", "old"]);
});

const epoch = "1970-01-01T00:00:00Z";
const ready = { conditions: [{ type: "Ready", status: "True", lastTransitionTime: epoch }] };
const waiting = (reason: string) => ({ containerStatuses: [{ restartCount: 0, state: { waiting: { reason } } }] });

test.each([
  ["is starting", true, waiting("ContainerCreating"), 100],
  ["is ready, but not for minReadySeconds", true, ready, 1],
  ["is available", false, ready, 3],
  ["crashes", false, waiting("CrashLoopBackOff"), 1],
  ["has been starting for minutes", false, waiting("ContainerCreating"), 120],
])("a drain waits for a replacement that %s: %p", (_, expected, status, seconds) => {
  const podOn = (nodeName: string, of: object): Pod => ({
    metadata: namespacedMeta({ creationTimestamp: epoch }),
    spec: { nodeName, containers: [] },
    status: of as PodStatus,
  });
  const owner = { metadata: {}, spec: { replicas: 2, minReadySeconds: 3 } } as ReplicaSet;
  const pod = podOn("old", ready);
  expect(awaitsReplacement(pod, owner, [pod, podOn("new", status)], seconds * 1000)).toBe(expected);
});
