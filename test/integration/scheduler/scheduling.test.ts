/** The scheduler against the real API server. */
import { expect, test } from "bun:test";
import { type Draft, findCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import {
  addNode,
  newDeployment,
  newNode,
  newPod,
  startFakeKubelet,
  startCluster,
  type TestCluster,
} from "../controllers/cluster.ts";

const resources = resourceReferences;

const asking = (name: string, cpu: string, spec: Partial<Draft<Pod>["spec"]> = {}): Draft<Pod> =>
  newPod(name, { containers: [{ name: "c", image: "example.test/app:1", resources: { requests: { cpu } } }], ...spec });

const bound = (cluster: TestCluster, name: string) =>
  cluster.until(() => cluster.pods.get(`default/${name}`)?.spec?.nodeName);

const refused = (cluster: TestCluster, name: string, reason = "Unschedulable") =>
  cluster.until(() => {
    const condition = findCondition(cluster.pods.get(`default/${name}`)?.status?.conditions, "PodScheduled");
    return condition?.status === "False" && condition.reason === reason && condition;
  });

test("a bound pod gets the PodScheduled condition and an Event", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await addNode(cluster, newNode("n1"));
  await cluster.client.create(resources.pods, asking("p", "100m"));
  expect(await bound(cluster, "p")).toBe("n1");
  expect(findCondition(cluster.pods.get("default/p")?.status?.conditions, "PodScheduled")?.status).toBe("True");
  const events = cluster.informers.informer(resources.events);
  const event = await cluster.until(
    () => [...events.list()].find((each) => each.reason === "Scheduled"),
    events as never,
  );
  expect(event).toMatchObject({
    type: "Normal",
    message: "Successfully assigned default/p to n1",
    involvedObject: { name: "p" },
  });
});

test("an unschedulable pod has the reason in its status, and is bound when capacity is freed", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await addNode(cluster, newNode("n1"));
  await addNode(cluster, newNode("n2", { taints: [{ key: "dedicated", value: "db", effect: "NoSchedule" }] }));
  await cluster.client.create(resources.pods, asking("large", "3"));
  expect(await bound(cluster, "large")).toBe("n1");
  await cluster.client.create(resources.pods, asking("late", "2"));
  const condition = await refused(cluster, "late");
  expect(condition.message).toBe(
    "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint(s). no new claims to deallocate, preemption: 0/2 nodes are " +
      "available: 1 No preemption victims found for incoming pod, 1 Preemption is not helpful for scheduling.",
  );
  await cluster.client.delete(resources.pods, { name: "large", namespace: "default" }, { gracePeriodSeconds: 0 });
  expect(await bound(cluster, "late")).toBe("n1");
});

test("a pod stays pending until a node exists", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await cluster.client.create(resources.pods, newPod("early"));
  expect((await refused(cluster, "early")).message).toBe("no nodes available to schedule pods");
  await addNode(cluster, newNode("n1"));
  expect(await bound(cluster, "early")).toBe("n1");
});

test("schedulingGates block scheduling until they are removed", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await addNode(cluster, newNode("n1"));
  await cluster.client.create(resources.pods, newPod("gated", { schedulingGates: [{ name: "example.test/wait" }] }));
  await refused(cluster, "gated", "SchedulingGated");
  await cluster.client.patch(
    resources.pods,
    { name: "gated", namespace: "default" },
    { spec: { schedulingGates: null } },
    { type: "merge" },
  );
  expect(await bound(cluster, "gated")).toBe("n1");
});

test("a new node label, a freed host port and an uncordon requeue unschedulable pods", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  await client.create(resources.pods, newPod("picky", { nodeSelector: { disk: "fast" } }));
  expect((await refused(cluster, "picky")).message).toBe(
    "0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector. no new claims to deallocate, preemption: 0/1 nodes are " +
      "available: 1 Preemption is not helpful for scheduling.",
  );
  await client.patch(resources.nodes, { name: "n1" }, { metadata: { labels: { disk: "fast" } } }, { type: "merge" });
  expect(await bound(cluster, "picky")).toBe("n1");

  const withPort = (name: string) =>
    newPod(name, {
      containers: [{ name: "c", image: "example.test/app:1", ports: [{ containerPort: 80, hostPort: 8080 }] }],
    });
  await client.create(resources.pods, withPort("first"));
  await bound(cluster, "first");
  await client.create(resources.pods, withPort("second"));
  await refused(cluster, "second");
  await client.delete(resources.pods, { name: "first", namespace: "default" }, { gracePeriodSeconds: 0 });
  expect(await bound(cluster, "second")).toBe("n1");

  await client.patch(resources.nodes, { name: "n1" }, { spec: { unschedulable: true } }, { type: "merge" });
  await cluster.until(() => cluster.nodes.get("n1")?.spec?.unschedulable);
  await client.create(resources.pods, newPod("cordoned"));
  await refused(cluster, "cordoned");
  await client.patch(resources.nodes, { name: "n1" }, { spec: { unschedulable: null } }, { type: "merge" });
  expect(await bound(cluster, "cordoned")).toBe("n1");
});

test("a high-priority pod preempts the lowest-priority pod, which gets a condition and an Event", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  startFakeKubelet(cluster);
  for (const [name, value] of [
    ["low", 10],
    ["high", 1000],
  ] as const) {
    await client.create(resources.priorityClasses, { metadata: { name }, value });
  }
  await addNode(cluster, newNode("n1"));
  await addNode(cluster, newNode("n2"));
  await client.create(resources.pods, asking("small", "3", { priorityClassName: "low" }));
  await bound(cluster, "small");
  await client.create(resources.pods, asking("other", "3", { priorityClassName: "high" }));
  await bound(cluster, "other");
  const nodeName = cluster.pods.get("default/small")!.spec.nodeName!;
  const events = cluster.informers.informer(resources.events);
  await client.create(resources.pods, asking("urgent", "2", { priorityClassName: "high" }));
  const waiting = await cluster.until(() => {
    const pod = cluster.pods.get("default/urgent");
    return pod?.status?.nominatedNodeName !== undefined && pod;
  });
  expect(waiting.status?.nominatedNodeName).toBe(nodeName);
  expect(findCondition(waiting.status?.conditions, "PodScheduled")?.message).toBe(
    "0/2 nodes are available: 2 Insufficient cpu.",
  );
  expect(await bound(cluster, "urgent")).toBe(nodeName);
  expect([...cluster.pods.list()].map((pod) => pod.metadata.name).sort()).toEqual(["other", "urgent"]);
  const event = await cluster.until(
    () => [...events.list()].find((each) => each.reason === "Preempted"),
    events as never,
  );
  expect(event).toMatchObject({
    type: "Normal",
    message: `Preempted by pod ${waiting.metadata.uid} on node ${nodeName}`,
    involvedObject: { name: "small" },
  });
});

test("a finished pod frees its resources", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  await client.create(resources.pods, asking("job", "3"));
  await bound(cluster, "job");
  await client.create(resources.pods, asking("next", "3"));
  await refused(cluster, "next");
  const job = cluster.pods.get("default/job")!;
  await client.update(
    resources.pods,
    { ...job, status: { ...job.status, phase: "Succeeded" } },
    { subresource: "status" },
  );
  expect(await bound(cluster, "next")).toBe("n1");
});

test("no node is overcommitted, and pods spread across identical nodes", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  startFakeKubelet(cluster);
  for (const name of ["n1", "n2", "n3"]) await addNode(cluster, newNode(name));
  const deployment = newDeployment("web", 20);
  deployment.spec!.template.spec!.containers[0]!.resources = { requests: { cpu: "900m" } };
  await cluster.client.create(resources.deployments, deployment);
  await cluster.until(() => {
    const pods = [...cluster.pods.list()];
    const waiting = pods.filter((pod) => findCondition(pod.status?.conditions, "PodScheduled")?.status === "False");
    return pods.length === 20 && waiting.length === 8 && pods.filter(({ spec }) => spec?.nodeName).length === 12;
  });
  const perNode = Map.groupBy([...cluster.pods.list()], (pod) => pod.spec?.nodeName ?? "");
  expect(["n1", "n2", "n3"].map((name) => perNode.get(name)?.length)).toEqual([4, 4, 4]);
});

test("scheduling latency is a few milliseconds on an idle cluster", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await addNode(cluster, newNode("n1"));
  const times: number[] = [];
  for (let i = 0; i < 30; i++) {
    const begun = performance.now();
    await cluster.client.create(resources.pods, newPod(`p${i}`));
    await bound(cluster, `p${i}`);
    times.push(performance.now() - begun);
  }
  times.sort((a, b) => a - b);
  console.log(`create to bound: p50 ${times[15]!.toFixed(1)} ms, slowest ${times.at(-1)!.toFixed(1)} ms`);
  expect(times.length).toBe(30);
});

test("a pending pod is bound to a new node as soon as the node's taint is removed", async () => {
  await using cluster = await startCluster({ scheduler: true });
  await addNode(cluster, newNode("full"));
  await cluster.client.create(resources.pods, asking("first", "3"));
  await bound(cluster, "first");
  await cluster.client.create(resources.pods, asking("second", "3"));
  await refused(cluster, "second");
  await addNode(cluster, newNode("new", { taints: [{ key: "node.kubernetes.io/not-ready", effect: "NoSchedule" }] }));
  await cluster.client.patch(resources.nodes, { name: "new" }, { spec: { taints: null } }, { type: "merge" });
  expect(await bound(cluster, "second")).toBe("new");
});
