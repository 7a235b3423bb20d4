import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { formatTime, isConditionTrue, outOfServiceTaint, unreachableTaint } from "#api/index.ts";
import { isShutDown, rebootMsMax, shuttingDownMessage } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { planNodeHealth } from "#control/controllers/node/health.ts";
import { withEffectiveTolerations } from "#control/controllers/node/pinned-pods.ts";
import { evictionTimeMs, effectiveTaints } from "#control/controllers/node/taints.ts";
import { planReplacementPodNodes, takeSnapshot } from "#control/scheduler/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { asCreated } from "#test/support/live-objects.ts";
import { addNode, newDeployment, newNode, newPod, startCluster, type TestCluster } from "./cluster.ts";

const { deployments, nodes, podDisruptionBudgets, pods } = resourceReferences;
const ofStatus = { type: "strategic", subresource: "status" } as const;

test("a shutdown replaces the pods that fit elsewhere, exclusive ones only after they stop, and keeps the others", async () => {
  const world = createSystemWorld({ level: "error" });
  await using cluster: TestCluster = await startCluster({
    controllers: true,
    scheduler: true,
    controllerOptions: {
      nodeMonitorGraceMs: 3_600_000,
      placeReplacements: async (leaving) =>
        planReplacementPodNodes(leaving, await takeSnapshot({ client: cluster.client, world })),
    },
  });
  const { client } = cluster;
  const on = (node: string) => [...cluster.pods.list()].filter(({ spec }) => spec?.nodeName === node);
  const find = (node: string, name: string) => on(node).find(({ metadata }) => metadata.name.startsWith(name));
  const isMarked = (pod: Pod | undefined) => isConditionTrue(pod?.status?.conditions, "DisruptionTarget");
  const report = ({ metadata }: Pod, status: object) =>
    client.patch(pods, { name: metadata.name, namespace: "default" }, { status }, ofStatus);

  await addNode(cluster, newNode("a", {}, { gpu: "yes" }));
  const specs = {
    web: {},
    pinned: { nodeSelector: { "kubernetes.io/hostname": "a" } },
    unfit: { nodeSelector: { gpu: "yes" } },
    named: { nodeName: "a" },
  };
  for (const [name, spec] of Object.entries(specs)) {
    const template = { metadata: { labels: { app: name } }, spec: newPod(name, spec).spec };
    await client.create(deployments, newDeployment(name, 1, { template }));
  }
  await client.create(deployments, newDeployment("exclusive", 1, { strategy: { type: "Recreate" } }));
  await client.create(pods, newPod("bare"));
  await client.create(podDisruptionBudgets, {
    metadata: { name: "all", namespace: "default" },
    spec: { minAvailable: 6, selector: {} },
  });
  await cluster.until(() => on("a").length === 6);
  const conditions = ["PodScheduled", "Ready"].map((type) => ({ type, status: "True" }));
  for (const pod of on("a")) await report(pod, { phase: "Running", startTime: formatTime(0), conditions });
  await addNode(cluster, newNode("b"));
  await cluster.until(() => cluster.nodes.get("b") && !cluster.nodes.get("b")!.spec?.taints?.length);

  const status = { conditions: [{ type: "Ready", status: "False", message: shuttingDownMessage }] };
  const announced = await client.patch(nodes, { name: "a" }, { status }, ofStatus);
  await cluster.until(() => find("b", "web") && isMarked(find("a", "exclusive")));
  const exclusive = find("a", "exclusive")!;
  expect(exclusive.metadata.deletionTimestamp).toBeUndefined();
  await report(exclusive, { phase: "Failed", reason: "Terminated" });
  await cluster.until(() => find("b", "exclusive") && !find("a", "exclusive"));
  expect(on("a").filter(isMarked)).toEqual([find("a", "web")!]);

  // The machine is off now, and is declared lost at time 0.
  const plan = planNodeHealth({ node: announced, silentForMs: 1, graceMs: 1, nowMs: 0 });
  const off: Node = { ...announced, status: { conditions: plan.conditions } };
  expect(isShutDown(off)).toBeTrue();
  const evictedAtMs = (pod: Pod, node = off) => {
    const { spec } = withEffectiveTolerations(pod, node, () => undefined);
    return evictionTimeMs(spec.tolerations, [{ key: unreachableTaint, effect: "NoExecute" }], 0);
  };
  expect(["bare", "pinned", "unfit"].map((name) => evictedAtMs(find("a", name)!))).toEqual([
    undefined,
    undefined,
    rebootMsMax,
  ]);
  // Had the power failed before it stopped, this pod would be replaced as after a crash.
  expect(evictedAtMs(exclusive)).toBe(5_000);
  expect(
    evictedAtMs(find("a", "bare")!, { ...off, spec: { taints: [{ key: outOfServiceTaint, effect: "NoExecute" }] } }),
  ).toBe(300_000);
});

test("a rebooted node's stale taint does not evict its pods", () => {
  expect(
    effectiveTaints(asCreated(newNode("a", { taints: [{ key: unreachableTaint, effect: "NoExecute" }] }))),
  ).toEqual([]);
});

test("a deleted pod is removed without its kubelet only if the shutdown has stopped it", async () => {
  await using cluster = await startCluster({ controllers: true, controllerOptions: { nodeMonitorGraceMs: 100 } });
  const { client } = cluster;
  const states = { running: { running: {} }, stopped: { terminated: { exitCode: 0, reason: "NodeShutdown" } } };
  const conditions = [{ type: "PodReadyToStartContainers", status: "False" }];
  for (const [name, state] of Object.entries(states)) {
    await client.create(pods, newPod(name, { nodeName: "a" }));
    const status = { phase: "Running", conditions, containerStatuses: [{ name: "c", state }] };
    await client.patch(pods, { name, namespace: "default" }, { status }, ofStatus);
    await client.delete(pods, { name, namespace: "default" });
  }
  await cluster.until(() => cluster.pods.get("default/stopped"));
  await client.create(nodes, {
    ...newNode("a"),
    status: { conditions: [{ type: "Ready", status: "False", message: shuttingDownMessage }] },
  });
  await cluster.until(() => !cluster.pods.get("default/stopped"));
  expect((await client.list(pods, {})).items.map(({ metadata }) => metadata.name)).toEqual(["running"]);
});
