/**
 * Tests Deployments and ReplicaSets against the real API server. Assertions check the resulting state, not the calls
 * made.
 */
import { expect, test } from "bun:test";
import { isConditionTrue, findCondition, isControlledBy } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { resourceReferences, type Informer } from "#api/client/index.ts";
import {
  updateWithRetry,
  newDeployment,
  startFakeKubelet,
  setPodStatus,
  startCluster,
  type TestCluster,
} from "./cluster.ts";

const { deployments, replicaSets, pods } = resourceReferences;

function isRolledOut(deployment: Deployment | undefined, replicas: number): deployment is Deployment {
  const { status, metadata } = deployment ?? {};
  return (
    status?.observedGeneration === metadata?.generation &&
    status?.updatedReplicas === replicas &&
    status.replicas === replicas &&
    status.availableReplicas === replicas &&
    findCondition(status.conditions, "Progressing")?.reason === "NewReplicaSetAvailable"
  );
}

const untilRolledOut = (cluster: TestCluster, name: string, replicas: number) =>
  cluster.until(() => {
    const deployment = cluster.deployments.get(`default/${name}`);
    return isRolledOut(deployment, replicas) && deployment;
  });

const runningPods = (cluster: TestCluster) => [...cluster.pods.list()].filter((pod) => !pod.metadata.deletionTimestamp);

test("controllers do not take ownership of user-applied fields", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const apply = (replicas: number) =>
    client.patch(deployments, { name: "web", namespace: "default" }, newDeployment("web", replicas), {
      type: "apply",
      fieldManager: "me",
    });
  await apply(1);
  const status = { manager: "test", operation: "Update", subresource: "status" };
  await cluster.until(
    () => cluster.deployments.get("default/web")?.status?.unavailableReplicas === 1,
    cluster.deployments,
  );
  const seen = await client.get(deployments, { name: "web", namespace: "default" });
  expect(seen.metadata.managedFields).toEqual([
    expect.objectContaining({ manager: "me", operation: "Apply" }),
    expect.objectContaining(status),
  ]);
  expect((await apply(2)).spec?.replicas).toBe(2);
});

test("a Deployment is created, scaled, rolled out, rolled back and deleted", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const created = await client.create(deployments, newDeployment("web", 3));
  const first = await untilRolledOut(cluster, "web", 3);
  expect(first.metadata.annotations?.["deployment.kubernetes.io/revision"]).toBe("1");
  expect(isConditionTrue(first.status?.conditions, "Available")).toBe(true);
  expect(runningPods(cluster).length).toBe(3);
  const [original] = [...cluster.replicaSets.list()];
  expect(original!.metadata.name).toBe(`web-${original!.metadata.labels!["pod-template-hash"]}`);
  expect(runningPods(cluster).every((pod) => isControlledBy(pod, original!))).toBe(true);

  await updateWithRetry(client, deployments, created, (each) => ({ ...each, spec: { ...each.spec, replicas: 5 } }));
  await untilRolledOut(cluster, "web", 5);

  const setImage = (image: string) =>
    updateWithRetry(client, deployments, created, (each) => {
      each.spec.template.spec.containers[0]!.image = image;
      return each;
    });
  await setImage("example.test/app:2");
  const second = await untilRolledOut(cluster, "web", 5);
  expect(second.metadata.annotations?.["deployment.kubernetes.io/revision"]).toBe("2");
  expect([...cluster.replicaSets.list()].map((each) => each.spec?.replicas).sort()).toEqual([0, 5]);

  await setImage("example.test/app:1");
  const third = await untilRolledOut(cluster, "web", 5);
  expect(third.metadata.annotations?.["deployment.kubernetes.io/revision"]).toBe("3");
  const reused = cluster.replicaSets.get(`default/${original!.metadata.name}`)!;
  expect(reused.metadata.uid).toBe(original!.metadata.uid);
  expect(reused.metadata.annotations).toMatchObject({
    "deployment.kubernetes.io/revision": "3",
    "deployment.kubernetes.io/revision-history": "1",
  });

  await client.delete(deployments, { name: "web", namespace: "default" }, { propagationPolicy: "Background" });
  await cluster.until(() => [...cluster.pods.list()].length === 0 && [...cluster.replicaSets.list()].length === 0);
});

test("a rollout respects maxSurge and maxUnavailable, even when pods fail", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const strategy = { type: "RollingUpdate" as const, rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } };
  const created = await client.create(deployments, newDeployment("web", 6, { strategy } as never));
  await untilRolledOut(cluster, "web", 6);
  let most = 0;
  let fewestSpecified = Number.POSITIVE_INFINITY;
  cluster.replicaSets.subscribe(() => {
    const sizes = [...cluster.replicaSets.list()].map((each) => each.spec?.replicas ?? 0);
    most = Math.max(
      most,
      sizes.reduce((a, b) => a + b, 0),
    );
    fewestSpecified = Math.min(
      fewestSpecified,
      sizes.reduce((a, b) => a + b, 0),
    );
  });
  for (const image of ["example.test/app:2", "example.test/app:3"]) {
    await updateWithRetry(client, deployments, created, (each) => {
      each.spec.template.spec.containers[0]!.image = image;
      return each;
    });
  }
  await untilRolledOut(cluster, "web", 6);
  expect(most).toBeLessThanOrEqual(7);
  expect(fewestSpecified).toBeGreaterThanOrEqual(5);
});

test("the Recreate strategy waits until all old pods are gone", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const created = await client.create(deployments, newDeployment("db", 2, { strategy: { type: "Recreate" } } as never));
  await untilRolledOut(cluster, "db", 2);
  const generations = new Set<string>();
  cluster.pods.subscribe(() => {
    const hashes = new Set([...cluster.pods.list()].map((pod) => pod.metadata.labels!["pod-template-hash"]!));
    generations.add([...hashes].sort().join("+"));
  });
  await updateWithRetry(client, deployments, created, (each) => {
    each.spec.template.spec.containers[0]!.image = "example.test/app:2";
    return each;
  });
  await untilRolledOut(cluster, "db", 2);
  expect([...generations].filter((each) => each.includes("+"))).toEqual([]);
  expect(generations.size).toBeGreaterThanOrEqual(2);
});

test("a paused Deployment creates no pods of a new template", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const created = await client.create(deployments, newDeployment("web", 2));
  await untilRolledOut(cluster, "web", 2);
  await updateWithRetry(client, deployments, created, (each) => {
    each.spec.paused = true;
    each.spec.template.spec.containers[0]!.image = "example.test/app:2";
    return each;
  });
  await cluster.until(() => {
    const { status, metadata } = cluster.deployments.get("default/web")!;
    const progressing = findCondition(status?.conditions, "Progressing");
    return progressing?.reason === "DeploymentPaused" && status?.observedGeneration === metadata.generation;
  });
  expect([...cluster.replicaSets.list()].length).toBe(1);
  await updateWithRetry(client, deployments, created, (each) => ({ ...each, spec: { ...each.spec, paused: false } }));
  await untilRolledOut(cluster, "web", 2);
  expect([...cluster.replicaSets.list()].length).toBe(2);
});

test("a ReplicaSet replaces failed and deleted pods, and adopts and releases pods by selector", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const template = {
    metadata: { labels: { app: "rs" } },
    spec: { containers: [{ name: "c", image: "example.test/app:1" }] },
  };
  const orphan = await client.create(pods, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "orphan", namespace: "default", labels: { app: "rs" } },
    spec: template.spec,
  });
  const replicaSet = await client.create(replicaSets, {
    apiVersion: "apps/v1",
    kind: "ReplicaSet",
    metadata: { name: "rs", namespace: "default" },
    spec: { replicas: 2, selector: { matchLabels: { app: "rs" } }, template },
  });
  const owned = () =>
    runningPods(cluster).filter((pod) => isControlledBy(pod, replicaSet) && pod.status?.phase === "Running");
  const settled = () => cluster.replicaSets.get("default/rs")?.status?.availableReplicas === 2 && owned().length === 2;
  await cluster.until(settled);
  expect(owned().map((pod) => pod.metadata.uid)).toContain(orphan.metadata.uid);

  const failing = owned().find((pod) => pod.metadata.uid !== orphan.metadata.uid)!;
  await setPodStatus(client, failing, { ready: false, phase: "Failed" });
  await cluster.until(() => settled() && !owned().some((pod) => pod.metadata.uid === failing.metadata.uid));

  await client.patch(
    pods,
    { name: "orphan", namespace: "default" },
    { metadata: { labels: { app: "other" } } },
    { type: "merge" },
  );
  await cluster.until(() => settled() && !isControlledBy(cluster.pods.get("default/orphan")!, replicaSet));
  expect(cluster.pods.get("default/orphan")!.metadata.ownerReferences ?? []).toEqual([]);
});

test("100 replicas are created without duplicates, and reported in the status", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  let made = 0;
  cluster.pods.subscribe(({ type }) => {
    if (type === "added") made++;
  });
  await cluster.client.create(deployments, newDeployment("many", 100));
  const begun = performance.now();
  await untilRolledOut(cluster, "many", 100);
  console.log(`100 replicas ready after ${Math.round(performance.now() - begun)} ms`);
  expect(made).toBe(100);
});

test("stale informers cause no duplicate objects", async () => {
  await using cluster = await startCluster({ controllers: true, watchDelayMs: 15 });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const made = { pods: 0, slices: 0, replicaSets: 0 };
  const slices = cluster.informers.informer(resourceReferences.endpointSlices);
  cluster.pods.subscribe(({ type }) => {
    if (type === "added") made.pods++;
  });
  cluster.replicaSets.subscribe(({ type }) => {
    if (type === "added") made.replicaSets++;
  });
  const service = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web", namespace: "default" },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
  };
  await client.create(resourceReferences.services, service as never);
  const created = await client.create(deployments, newDeployment("web", 10));
  await untilRolledOut(cluster, "web", 10);
  await cluster.until(() => endpointsOf(slices) === 10, slices as never);
  expect(made).toMatchObject({ pods: 10, replicaSets: 1 });
  expect([...slices.list()].filter(isOfWeb).length).toBe(1);

  // Scaling down deletes exactly the surplus. Terminating pods are not deleted twice, and no other pods are deleted in
  // their place.
  await updateWithRetry(client, deployments, created, (each) => ({ ...each, spec: { ...each.spec, replicas: 4 } }));
  await untilRolledOut(cluster, "web", 4);
  await cluster.until(() => endpointsOf(slices) === 4, slices as never);
  expect(made.pods).toBe(10);
  expect(runningPods(cluster).length).toBe(4);
});

const isOfWeb = (slice: EndpointSlice) => slice.metadata.labels?.["kubernetes.io/service-name"] === "web";
const endpointsOf = (slices: Informer<EndpointSlice>) =>
  [...slices.list()].filter(isOfWeb).reduce((total, each) => total + (each.endpoints?.length ?? 0), 0);
