/** Tests HorizontalPodAutoscalers with the real API server and the other controllers. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { findCondition, zeroTrafficCounts, serviceTraffic } from "#api/index.ts";
import type { HorizontalPodAutoscalerSpec } from "#api/types/autoscaling.v2.ts";
import { workerGroup } from "#apiserver/index.ts";
import { newDeployment, startFakeKubelet, startCluster, type TestCluster } from "./cluster.ts";
import { exposeWeb } from "./traffic.ts";

const { deployments, horizontalPodAutoscalers } = resourceReferences;

const object = {
  describedObject: { apiVersion: "v1", kind: "Service", name: "web" },
  metric: { name: "kubun-requests-per-second" },
  target: { type: "AverageValue", averageValue: "100" },
};

function autoscale(cluster: TestCluster, name: string, spec: Partial<HorizontalPodAutoscalerSpec>) {
  return cluster.client.create(horizontalPodAutoscalers, {
    metadata: { name, namespace: "default" },
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
      maxReplicas: 10,
      metrics: [{ type: "Object", object }],
      ...spec,
    },
  });
}

async function start() {
  const cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  await cluster.client.create(deployments, newDeployment("web", 1));
  const autoscalers = cluster.informers.informer(horizontalPodAutoscalers);
  const hasReason = (name: string, type: string, reason: string) =>
    cluster.until(
      () => findCondition(autoscalers.get(`default/${name}`)?.status?.conditions, type)?.reason === reason,
      autoscalers,
    );
  const hasReplicas = (count: number) =>
    cluster.until(() => cluster.deployments.get("default/web")?.spec?.replicas === count);
  return Object.assign(cluster, { hasReason, hasReplicas });
}

test("the HPA scales to and from zero on request load, even after a leader change", async () => {
  await using cluster = await start();
  const web = await exposeWeb(cluster);
  await autoscale(cluster, "web", { minReplicas: 0, behavior: { scaleDown: { stabilizationWindowSeconds: 0 } } });
  await cluster.hasReplicas(0);
  await cluster.until(() => web.spec()?.holdRequests, web.informer);
  await cluster.restartControllers();
  await web.report({ requests: 250 });
  await cluster.hasReplicas(3);
  await cluster.hasReason("web", "ScaledToZero", "NotScaledToZero");
  await web.report(null);
  await cluster.hasReplicas(0);
  await cluster.client.delete(horizontalPodAutoscalers, { name: "web", namespace: "default" });
  await cluster.until(() => web.spec() === undefined, web.informer);
});

test("the HPA enforces minReplicas and maxReplicas without metrics, and reports errors in conditions", async () => {
  await using cluster = await start();
  await autoscale(cluster, "web", { minReplicas: 2 });
  await cluster.hasReplicas(2);
  await cluster.until(() => [...cluster.pods.list()].length === 2);
  await cluster.restartControllers();
  await cluster.hasReason("web", "ScalingActive", "FailedGetObjectMetric");
  await autoscale(cluster, "rival", {});
  await cluster.hasReason("rival", "ScalingActive", "AmbiguousSelector");
  await autoscale(cluster, "job", { scaleTargetRef: { apiVersion: "batch/v1", kind: "Job", name: "once" } });
  await cluster.hasReason("job", "AbleToScale", "FailedGetScale");
  await expect(autoscale(cluster, "cpu", { minReplicas: 0, metrics: [] })).rejects.toThrow(
    "at least one Object or External metric",
  );
});

test("a worker can write and remove only the traffic reports of its own proxies", async () => {
  await using cluster = await start();
  const web = await exposeWeb(cluster);
  await autoscale(cluster, "web", {});
  await cluster.until(web.spec, web.informer);
  const write = (node: string, reports: object | null) =>
    cluster
      .clientAs({ username: "system:kube-proxy", groups: [workerGroup(node), "system:authenticated"] })
      .patch(
        serviceTraffic,
        { name: "web", namespace: "default" },
        { status: { reports } },
        { type: "merge", subresource: "status" },
      )
      .then(({ status }) => Object.keys(status?.reports ?? {}).sort(), String);
  const report = { ...zeroTrafficCounts, periodMs: 1000, time: "1" };
  expect(await write("n1", { "n1/ingress": report })).toEqual(["n1/ingress"]);
  expect(await write("n2", { "n2/proxy": report })).toEqual(["n1/ingress", "n2/proxy"]);
  const forgeries = [
    { "n1/ingress": { requests: 9 } },
    { "n1/ingress": null },
    null,
    { "n3/proxy": report },
    { "n2/third": report },
  ];
  for (const reports of forgeries) {
    expect(await write("n2", reports)).toEndWith('node "n2" can only change the reports n2/proxy and n2/ingress');
  }
  expect(await write("n2", { "n2/proxy": null })).toEqual(["n1/ingress"]);
});
