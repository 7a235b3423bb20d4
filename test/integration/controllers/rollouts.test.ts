/** Tests the rollout features that Deployment annotations enable (docs/guides/continuous-deployment.md). */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { type Draft, findCondition } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { addNode, newDeployment, newNode, startFakeKubelet, setPodStatus, startCluster } from "./cluster.ts";
import { exposeWeb } from "./traffic.ts";

const { configMaps, deployments, events, nodes, pods, secrets } = resourceReferences;
const name = { name: "web", namespace: "default" };
const imageOf = (pod: Pick<Draft<Pod>, "spec"> | undefined) => pod?.spec?.containers[0]?.image;

const annotated = (deployment: Draft<Deployment>, annotations: Record<string, string>): Draft<Deployment> => ({
  ...deployment,
  metadata: { ...deployment.metadata, annotations },
});

/** Pods with the image `broken` never become ready. */
async function start(
  annotations: Record<string, string>,
  replicas: number,
  spec: Partial<Draft<Deployment>["spec"]> = {},
) {
  const cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true, becomesReady: (pod) => imageOf(pod) !== "broken" });
  const web = await exposeWeb(cluster);
  const { client, until } = cluster;
  const deployment = () => cluster.deployments.get("default/web");
  await client.create(deployments, annotated(newDeployment("web", replicas, spec), annotations));
  await until(() => deployment()?.status?.availableReplicas === replicas);
  const change = (patch: object) => client.patch(deployments, name, patch, { type: "strategic" });
  const reports = cluster.informers.informer(events);
  return Object.assign(cluster, {
    web,
    deployment,
    change,
    setImage: (image: string) => change({ spec: { template: { spec: { containers: [{ name: "c", image }] } } } }),
    /** Waits until the pod count for each image matches `counts`. */
    hasPods(counts: Record<string, number>) {
      const present = () => Object.groupBy(cluster.pods.list(), (pod) => imageOf(pod)!);
      return until(() =>
        Bun.deepEquals(
          Object.fromEntries(Object.entries(present()).map(([image, all]) => [image, all!.length])),
          counts,
        ),
      );
    },
    message: (reason: string) =>
      until(() => [...reports.list()].find((each) => each.reason === reason)?.message, reports),
  });
}

const first = "example.test/app:1";

test("a canary scales up in steps alongside all old pods, and its revision is then marked good", async () => {
  await using cluster = await start({ "kubun.dev/canary": "10%,50%", "kubun.dev/observe-for": "1h" }, 4);
  const { web, until } = cluster;
  await cluster.setImage("two");
  await cluster.hasPods({ [first]: 4, two: 1 });
  await until(() => web.spec()?.canary?.percent === 10 && web.spec()?.canary?.addresses.length === 1, web.informer);
  await until(() => findCondition(cluster.deployment()?.status?.conditions, "Progressing")?.reason === "CanaryRunning");
  await cluster.change({ spec: { replicas: 12 } });
  await cluster.hasPods({ [first]: 12, two: 2 });

  await cluster.restartControllers();
  const halfway = cluster.hasPods({ [first]: 12, two: 6 });
  await cluster.change({ metadata: { annotations: { "kubun.dev/observe-for": "1s" } } });
  await halfway;
  await cluster.hasPods({ two: 12 });
  expect(await cluster.message("RolloutVerified")).toBe("Revision 2 works");
  await until(() => web.spec()?.canary === undefined, web.informer);

  // A rollback to a good revision skips the canary.
  await cluster.change({ metadata: { annotations: { "kubun.dev/observe-for": "1h" } } });
  await cluster.setImage(first);
  await cluster.hasPods({ [first]: 12 });
});

test("a canary with more errors than the old version is rolled back, and can be retried", async () => {
  await using cluster = await start({ "kubun.dev/canary": "25%", "kubun.dev/observe-for": "1h" }, 2);
  const { web, until } = cluster;
  const before = [...cluster.pods.list()].map(({ metadata }) => metadata.uid);
  await cluster.setImage("two");
  await until(() => web.spec()?.canary?.addresses.length === 1, web.informer);
  // Both versions have the same error rate.
  await web.report({ responses: 200, errors: 60, canaryResponses: 50, canaryErrors: 15 });
  await web.report({ responses: 200, errors: 50, canaryResponses: 50, canaryErrors: 50 });
  expect(await cluster.message("RolledBack")).toBe(
    "Revision 2 is replaced by revision 1, because it has failed 65 of 100 requests (65%; the version before: 15%)",
  );
  await cluster.hasPods({ [first]: 2 });
  expect([...cluster.pods.list()].map(({ metadata }) => metadata.uid)).toEqual(before);
  await until(() => cluster.deployment()?.metadata.annotations?.["deployment.kubernetes.io/revision"] === "3");
  await cluster.setImage("two");
  await cluster.hasPods({ [first]: 2, two: 1 });
});

test.each(["RollingUpdate", "Recreate"] as const)(
  "%s: a revision that exceeds its progress deadline is rolled back",
  async (type) => {
    const spec = { strategy: { type }, revisionHistoryLimit: 0 };
    await using cluster = await start({ "kubun.dev/auto-rollback": "true" }, 2, spec);
    await cluster.change({ spec: { progressDeadlineSeconds: 1 } });
    await cluster.setImage("broken");
    expect(await cluster.message("RolledBack")).toEndWith("because it has made no progress for 1 seconds");
    await cluster.until(() => imageOf(cluster.deployment()?.spec?.template) === first);
    await cluster.hasPods({ [first]: 2 });
  },
);

test("a misspelled annotation is rejected", async () => {
  await using cluster = await startCluster();
  const create = cluster.client.create(
    deployments,
    annotated(newDeployment("web", 1), { "kubun.dev/canary": "50%,10%" }),
  );
  await expect(create).rejects.toThrow("must be at most 20 rising percentages, such as 10%,50%");
});

test("new data in a ConfigMap or Secret starts a rollout; new labels and a deletion do not", async () => {
  const envFrom = [{ configMapRef: { name: "web" } }, { secretRef: { name: "web" } }];
  const template = {
    metadata: { labels: { app: "web" } },
    spec: { containers: [{ name: "c", image: first, envFrom }] },
  };
  await using cluster = await start({ "kubun.dev/restart-on-change": "true" }, 1, { template });
  const { client, until } = cluster;
  const annotations = () => cluster.deployment()?.metadata.annotations ?? {};
  await client.create(configMaps, { metadata: name, data: { a: "1" } });
  await client.create(secrets, { metadata: name, stringData: { password: "one" } });
  await until(() => annotations()["kubun.dev/config-checksums"]?.includes("Secret/web"));
  await client.patch(configMaps, name, { metadata: { labels: { a: "b" } } }, { type: "merge" });
  await client.delete(configMaps, name);
  await client.patch(secrets, name, { stringData: { password: "two" } }, { type: "merge" });
  expect(await cluster.message("ConfigChanged")).toBe("Restarting pods because Secret/web changed");
  await until(() => annotations()["deployment.kubernetes.io/revision"] === "2");
});

test("the only replica is evicted when its replacement is ready", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  const { client, until } = cluster;
  startFakeKubelet(cluster, { becomesReady: ({ spec }) => spec?.nodeName === "old" });
  const podOn = (node: string) =>
    [...cluster.pods.list()].find(({ spec, status }) => spec?.nodeName === node && status?.podIP);
  await addNode(cluster, newNode("old"));
  await client.create(deployments, annotated(newDeployment("web", 1), { "kubun.dev/replace-before-eviction": "true" }));
  const key = { ...name, name: (await until(() => podOn("old"))).metadata.name };
  const evict = () =>
    client.createSubresource(pods, key, "eviction", { apiVersion: "policy/v1", kind: "Eviction", metadata: key });
  await addNode(cluster, newNode("new"));
  await client.patch(nodes, { name: "old" }, { spec: { unschedulable: true } }, { type: "merge" });
  const replacement = await until(() => podOn("new"));
  await expect(evict()).rejects.toMatchObject({ reason: "TooManyRequests" });
  await setPodStatus(client, replacement, { ready: true });
  await evict();
  await until(() => podOn("old") === undefined);
  expect([...cluster.pods.list()].map(({ metadata }) => metadata.uid)).toEqual([replacement.metadata.uid]);
});
