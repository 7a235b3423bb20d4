/** Tests evictions and PodDisruptionBudgets against the real API server. */
import { expect, test } from "bun:test";
import { ApiError } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { newDeployment, startFakeKubelet, startCluster, type TestCluster } from "./cluster.ts";

const { deployments, podDisruptionBudgets, pods } = resourceReferences;

async function evict(cluster: TestCluster, name: string): Promise<string> {
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace: "default" } };
  try {
    await cluster.client.createSubresource(pods, { name, namespace: "default" }, "eviction", eviction);
    return "evicted";
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.status.details?.causes?.[0]?.message ?? error.message;
  }
}

test("a PDB allows further evictions when the evicted pods are replaced", async () => {
  await using cluster = await startCluster({ controllers: true });
  let isQuick = true;
  startFakeKubelet(cluster, { anyPod: true, becomesReady: () => isQuick });
  const { client } = cluster;
  const budgets = cluster.informers.informer(podDisruptionBudgets);
  await client.create(deployments, newDeployment("web", 3));
  await client.create(podDisruptionBudgets, {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: { name: "web", namespace: "default" },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: "web" } } },
  });
  const allows = (count: number) => () => budgets.get("default/web")?.status?.disruptionsAllowed === count;
  await cluster.until(allows(1), budgets);
  isQuick = false;
  const names = [...cluster.pods.list()].map((pod) => pod.metadata.name);
  const answers = await Promise.all(names.map((name) => evict(cluster, name)));
  // Only one of the concurrent requests gets the last eviction.
  expect(answers.filter((each) => each === "evicted")).toHaveLength(1);
  expect(answers.find((each) => each !== "evicted")).toStartWith("The disruption budget web needs 2 healthy pods");
  await cluster.until(() => !cluster.pods.get(`default/${names[answers.indexOf("evicted")]}`));
  await cluster.until(allows(0), budgets);
  // An unready pod can be evicted as long as enough others are ready.
  const isNew = (name: string | undefined) => !names.includes(name!);
  const sick = await cluster.until(() =>
    [...cluster.pods.list()].find(({ metadata, status }) => isNew(metadata.name) && status?.phase === "Running"),
  );
  expect(await evict(cluster, sick.metadata.name)).toBe("evicted");
});
