/** High-priority pods arrive while many others are being scheduled, and preempt the lowest-priority ones. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { addNode, newNode, newPod, startFakeKubelet, startCluster } from "../controllers/cluster.ts";

const asking = (name: string, cpu: string, priorityClassName?: string): Draft<Pod> =>
  newPod(name, {
    terminationGracePeriodSeconds: 0,
    containers: [{ name: "c", image: "example.test/app:1", resources: { requests: { cpu } } }],
    ...(priorityClassName ? { priorityClassName } : {}),
  });

test("high-priority pods do not wait for lower-priority pods", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client, pods } = cluster;
  startFakeKubelet(cluster);
  await client.create(resources.priorityClasses, { metadata: { name: "high" }, value: 1000 });
  await Promise.all(Array.from({ length: 10 }, (_, at) => addNode(cluster, newNode(`n${at}`))));
  const before = Array.from({ length: 40 }, (_, at) => client.create(resources.pods, asking(`low-${at}`, "900m")));
  await Promise.all(before);
  await cluster.until(() => [...pods.list()].filter((pod) => pod.spec?.nodeName).length === 40);
  const others = Array.from({ length: 60 }, (_, at) => client.create(resources.pods, asking(`other-${at}`, "100m")));
  const important = Array.from({ length: 10 }, (_, at) =>
    client.create(resources.pods, asking(`high-${at}`, "3", "high")),
  );
  await Promise.all([...others, ...important]);
  const placements = await cluster.until(() => {
    const bound = [...pods.list()].filter(({ metadata, spec }) => metadata.name.startsWith("high") && spec?.nodeName);
    return bound.length === 10 && bound.map((pod) => pod.spec.nodeName);
  });
  expect(new Set(placements).size).toBe(10);
});
