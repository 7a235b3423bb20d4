/** HTTP extenders remove nodes, score, preempt and bind. */
import { expect, test } from "bun:test";
import { findCondition } from "#api/index.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { parseSchedulerConfiguration } from "#control/scheduler/index.ts";
import { addNode, newNode, newPod, startCluster, type TestCluster } from "../controllers/cluster.ts";

const bound = (cluster: TestCluster, name: string) =>
  cluster.until(() => cluster.pods.get(`default/${name}`)?.spec?.nodeName);

const configuration = (extender: object) =>
  parseSchedulerConfiguration({
    apiVersion: "kubescheduler.config.k8s.io/v1",
    kind: "KubeSchedulerConfiguration",
    extenders: [{ urlPrefix: "http://extender.test/v1", weight: 5, nodeCacheCapable: true, ...extender }],
  });

test("extenders receive node names, and their responses are honored", async () => {
  const asked: string[] = [];
  await using cluster = await startCluster({
    scheduler: {
      options: configuration({ filterVerb: "filter", prioritizeVerb: "prioritize" }),
      callExtender: async (url, body) => {
        const { NodeNames: names } = body as { readonly NodeNames: readonly string[] };
        asked.push(`${url} ${[...names].sort().join()}`);
        if (url.endsWith("prioritize")) return [{ Host: "n3", Score: 10 }];
        return { NodeNames: names.filter((name) => name !== "n1"), FailedNodes: { n1: "node(s) were too hot" } };
      },
    },
  });
  for (const name of ["n1", "n2", "n3"]) await addNode(cluster, newNode(name));
  await cluster.client.create(resources.pods, newPod("p"));
  expect(await bound(cluster, "p")).toBe("n3");
  expect(asked).toEqual(["http://extender.test/v1/filter n1,n2,n3", "http://extender.test/v1/prioritize n2,n3"]);
});

test("extender failure reasons appear in pod status, and cluster changes during an extender call are detected", async () => {
  const thinking = Promise.withResolvers<void>();
  let isHot = true;
  await using cluster = await startCluster({
    scheduler: {
      options: configuration({ filterVerb: "filter" }),
      callExtender: async (_url, body) => {
        const { NodeNames: names } = body as { readonly NodeNames: readonly string[] };
        if (isHot) return { NodeNames: [], FailedNodes: { n1: "node(s) were too hot" } };
        await thinking.promise;
        return { NodeNames: names };
      },
    },
  });
  await addNode(cluster, newNode("n1"));
  await cluster.client.create(resources.pods, newPod("p"));
  const condition = await cluster.until(() => {
    const found = findCondition(cluster.pods.get("default/p")?.status?.conditions, "PodScheduled");
    return found?.status === "False" && found;
  });
  expect(condition.message).toBe("0/1 nodes are available: 1 node(s) were too hot.");
  isHot = false;
  // The next attempt asks about n1, which is cordoned before the extender responds.
  await addNode(cluster, newNode("n2", { unschedulable: true }));
  await cluster.client.patch(resources.nodes, { name: "n1" }, { spec: { unschedulable: true } }, { type: "merge" });
  await cluster.until(() => cluster.nodes.get("n1")?.spec?.unschedulable);
  thinking.resolve();
  await cluster.client.patch(resources.nodes, { name: "n2" }, { spec: { unschedulable: null } }, { type: "merge" });
  expect(await bound(cluster, "p")).toBe("n2");
});

/** Requests most of a node. With no grace period, a preempted pod is deleted immediately, without a kubelet. */
const greedy = {
  terminationGracePeriodSeconds: 0,
  containers: [{ name: "c", image: "example.test/app:1", resources: { requests: { cpu: "3" } } }],
};

test("extenders select among preemption candidates", async () => {
  await using cluster = await startCluster({
    scheduler: {
      options: configuration({ preemptVerb: "preempt" }),
      callExtender: async (_url, body) => {
        const { NodeNameToMetaVictims: victims } = body as { readonly NodeNameToMetaVictims: Record<string, unknown> };
        expect(Object.keys(victims).sort()).toEqual(["n1", "n2"]);
        return { NodeNameToMetaVictims: { n2: victims.n2 } };
      },
    },
  });
  const { client } = cluster;
  await client.create(resources.priorityClasses, { metadata: { name: "high" }, value: 10 });
  for (const name of ["n1", "n2"]) {
    await addNode(cluster, newNode(name));
    await client.create(
      resources.pods,
      newPod(`on-${name}`, { ...greedy, nodeSelector: { "kubernetes.io/hostname": name } }),
    );
    await bound(cluster, `on-${name}`);
  }
  await client.create(resources.pods, newPod("p", { ...greedy, priorityClassName: "high" }));
  expect(await bound(cluster, "p")).toBe("n2");
  expect([cluster.pods.get("default/on-n1"), cluster.pods.get("default/on-n2")]).toEqual([
    expect.anything(),
    undefined,
  ]);
});

test("extenders bind pods, and a failed binding is retried", async () => {
  let calls = 0;
  await using cluster = await startCluster({
    scheduler: {
      options: { ...configuration({ bindVerb: "bind" }), backoff: { initialMs: 1, maxMs: 1 } },
      callExtender: async (url, body) => {
        calls += 1;
        if (calls === 1) return { Error: "not now" };
        const { PodName: name, PodNamespace: namespace, Node: node } = body as Record<string, string>;
        expect(url).toBe("http://extender.test/v1/bind");
        const target = { apiVersion: "v1", kind: "Node", name: node };
        await cluster.client.createSubresource(resources.pods, { name: name!, namespace }, "binding", {
          apiVersion: "v1",
          kind: "Binding",
          metadata: { name, namespace },
          target,
        });
        return {};
      },
    },
  });
  await addNode(cluster, newNode("n1"));
  await cluster.client.create(resources.pods, newPod("p"));
  expect(await bound(cluster, "p")).toBe("n1");
  expect(calls).toBe(2);
});
