/** Pods of a gang are scheduled together or not at all. */
import { expect, test } from "bun:test";
import { type Draft, findCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { addNode, newNode, newPod, startCluster, type TestCluster } from "../controllers/cluster.ts";

const member = (name: string, cpu = "3"): Draft<Pod> =>
  newPod(name, {
    schedulingGroup: { podGroupName: "ring" },
    containers: [{ name: "c", image: "example.test/app:1", resources: { requests: { cpu } } }],
  });

const message = ({ pods }: TestCluster, name: string) =>
  findCondition(pods.get(`default/${name}`)?.status?.conditions, "PodScheduled")?.message ?? "";
const placed = ({ pods }: TestCluster) => [...pods.list()].filter((pod) => pod.spec?.nodeName).length;

test("a gang waits for its PodGroup, its pods, and capacity for minCount", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
  await client.create(resources.pods, member("a"));
  await cluster.until(() => message(cluster, "a").includes(`waiting for pods's pod group "ring" to appear`));
  const spec = { schedulingPolicy: { gang: { minCount: 3 } } };
  await client.create(resources.podGroups, { metadata: { name: "ring", namespace: "default" }, spec });
  await client.create(resources.pods, member("b"));
  await cluster.until(() => message(cluster, "b").includes("waiting for minCount pods from a gang to appear"));
  // Only two of the three fit.
  await client.create(resources.pods, member("c"));
  await cluster.until(() => {
    const told = ["a", "b", "c"].map((name) => message(cluster, name));
    const held = told.filter((each) => each === "waiting for minCount pods from a gang to be scheduled");
    return held.length === 2 && told.some((each) => each.startsWith("0/2 nodes are available: 2 Insufficient cpu."));
  });
  expect(placed(cluster)).toBe(0);
  // The rejected gang holds no reservations.
  await client.create(resources.pods, newPod("alone", { containers: member("x", "4").spec!.containers }));
  await cluster.until(() => cluster.pods.get("default/alone")?.spec?.nodeName);
  for (const name of ["n3", "n4"]) await addNode(cluster, newNode(name));
  await cluster.until(() => placed(cluster) === 4);
  // Later members of a complete gang are scheduled individually.
  await addNode(cluster, newNode("n5"));
  await client.create(resources.pods, member("d"));
  await cluster.until(() => cluster.pods.get("default/d")?.spec?.nodeName);
});

test("a bound pod has no stale Unschedulable condition", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  const spec = { schedulingPolicy: { gang: { minCount: 20 } } };
  await client.create(resources.podGroups, { metadata: { name: "ring", namespace: "default" }, spec });
  const names = Array.from({ length: 20 }, (_, at) => `p${at}`);
  await Promise.all(names.map((name) => client.create(resources.pods, member(name, "100m"))));
  await cluster.until(() => placed(cluster) === 20);
  await cluster.scheduler!.stop();
  const { items } = await client.list(resources.pods);
  const states = items.map(({ status }) => findCondition(status?.conditions, "PodScheduled")?.status);
  expect(new Set(states)).toEqual(new Set(["True"]));
});

test("a group with the basic policy schedules its pods individually; a group without a policy is invalid", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  const metadata = { name: "ring", namespace: "default" };
  await expect(client.create(resources.podGroups, { metadata, spec: { schedulingPolicy: {} } })).rejects.toThrow(
    "must specify one of: `basic`, `gang`",
  );
  await client.create(resources.podGroups, { metadata, spec: { schedulingPolicy: { basic: {} } } });
  for (const name of ["a", "b"]) await client.create(resources.pods, member(name));
  await cluster.until(() => placed(cluster) === 1);
});

test("a gang preempts only if that frees capacity for all required pods", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client } = cluster;
  await client.create(resources.priorityClasses, { metadata: { name: "high" }, value: 10 });
  for (const name of ["n1", "n2"]) {
    await addNode(cluster, newNode(name));
    const { containers } = member("x").spec!;
    const spec = { containers, terminationGracePeriodSeconds: 0, nodeSelector: { "kubernetes.io/hostname": name } };
    await client.create(resources.pods, newPod(`on-${name}`, spec));
    await cluster.until(() => cluster.pods.get(`default/on-${name}`)?.spec?.nodeName);
  }
  const gang = async (name: string, minCount: number) => {
    const spec = { schedulingPolicy: { gang: { minCount } } };
    await client.create(resources.podGroups, { metadata: { name, namespace: "default" }, spec });
    for (let at = 0; at < minCount; at++) {
      const { containers } = member("x").spec!;
      const own = { schedulingGroup: { podGroupName: name }, priorityClassName: "high" };
      await client.create(resources.pods, newPod(`${name}-${at}`, { containers, ...own }));
    }
  };
  // Three members do not fit on two nodes, even if all other pods are preempted.
  await gang("three", 3);
  await cluster.until(() => ["0", "1", "2"].every((at) => message(cluster, `three-${at}`).length > 0));
  await cluster.until(() => message(cluster, "three-0").includes("Insufficient cpu"));
  expect(placed(cluster)).toBe(2);
  expect(cluster.pods.get("default/on-n1")?.metadata.deletionTimestamp).toBeUndefined();
  await gang("two", 2);
  await cluster.until(() => ["0", "1"].every((at) => cluster.pods.get(`default/two-${at}`)?.spec?.nodeName));
  expect([cluster.pods.get("default/on-n1"), cluster.pods.get("default/on-n2")]).toEqual([undefined, undefined]);
});
