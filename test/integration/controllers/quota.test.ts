import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { ResourceQuota } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { startCluster, type TestCluster } from "./cluster.ts";

const { pods, resourceQuotas, configMaps, deployments, resourceClaims } = resourceReferences;

const name = "q";
const namespace = "default";

async function usedBecomes(cluster: TestCluster, expected: Record<string, string>): Promise<void> {
  const quotas = cluster.informers.informer(resourceQuotas);
  await cluster.until(
    () => Bun.deepEquals(quotas.get(`${namespace}/${name}`)?.status?.used, expected),
    quotas as never,
  );
}

const quota = (hard: Record<string, string>): Draft<ResourceQuota> => ({
  metadata: { name, namespace },
  spec: { hard },
});
const pod = (podName: string) => ({
  metadata: { name: podName, namespace },
  spec: { containers: [{ name: "c", image: "i", resources: { requests: { cpu: "250m" } } }] },
});

test("existing objects are counted, and deletions free quota", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  await client.create(pods, pod("before") as never);
  await client.create(resourceQuotas, quota({ pods: "2", cpu: "1" }));
  await usedBecomes(cluster, { pods: "1", cpu: "250m" });
  await client.create(pods, pod("second") as never);
  await usedBecomes(cluster, { pods: "2", cpu: "500m" });
  await expect(client.create(pods, pod("third") as never)).rejects.toThrow("exceeded quota: q, requested: pods=1");

  const ended = await client.get(pods, { name: "before", namespace });
  await client.update(pods, { ...ended, status: { phase: "Succeeded" } }, { subresource: "status" });
  await usedBecomes(cluster, { pods: "1", cpu: "250m" });
  await client.delete(pods, { name: "second", namespace }, { gracePeriodSeconds: 0 });
  await usedBecomes(cluster, { pods: "0", cpu: "0" });
});

test("a quota applies updated hard limits, and counts objects by kind", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const made = await client.create(resourceQuotas, quota({ pods: "2" }));
  await usedBecomes(cluster, { pods: "0" });
  const hard = { configmaps: "9", "count/deployments.apps": "1" };
  const current = await client.get(resourceQuotas, { name, namespace });
  await client.update(resourceQuotas, { ...current, spec: { ...made.spec, hard } });
  // The cluster's CA is published in each namespace.
  await usedBecomes(cluster, { configmaps: "1", "count/deployments.apps": "0" });
  const labels = { app: "d" };
  const deployment = {
    metadata: { name: "d", namespace },
    spec: { replicas: 0, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod("x").spec } },
  };
  await client.create(deployments, deployment as never);
  await client.create(configMaps, { metadata: { name: "c", namespace } });
  await usedBecomes(cluster, { configmaps: "2", "count/deployments.apps": "1" });
  await client.delete(deployments, { name: "d", namespace });
  await client.delete(configMaps, { name: "c", namespace });
  await usedBecomes(cluster, { configmaps: "1", "count/deployments.apps": "0" });
});

test("a quota counts devices per DeviceClass", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const devices = "gpu.deviceclass.resource.k8s.io/devices";
  await client.create(resourceQuotas, quota({ [devices]: "3" }));
  await usedBecomes(cluster, { [devices]: "0" });
  const claim = (claimName: string) => {
    const requests = [{ name: "r", exactly: { deviceClassName: "gpu", count: 2 } }];
    return client.create(resourceClaims, { metadata: { name: claimName, namespace }, spec: { devices: { requests } } });
  };
  await claim("one");
  await usedBecomes(cluster, { [devices]: "2" });
  await expect(claim("two")).rejects.toThrow(`exceeded quota: q, requested: ${devices}=2, used: ${devices}=2`);
  await client.delete(resourceClaims, { name: "one", namespace });
  await usedBecomes(cluster, { [devices]: "0" });
});
