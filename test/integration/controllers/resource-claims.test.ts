/**
 * Tests the creation, allocation and release of ResourceClaims from templates, with the API server, scheduler and
 * controllers.
 */
import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { testClass, testRequest, testSlice } from "#control/scheduler/devices/test-devices.ts";
import { addNode, newDeployment, newNode, newPod, startFakeKubelet, setPodStatus, startCluster } from "./cluster.ts";

async function startWithDevices(count: number) {
  const cluster = await startCluster({ controllers: true, scheduler: true });
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  const devices = Array.from({ length: count }, (_, at) => ({ name: `gpu-${at}` }));
  await client.create(resources.resourceSlices, testSlice("n1", devices, { nodeName: "n1" }));
  await client.create(resources.deviceClasses, testClass("gpu"));
  const claims = cluster.informers.informer(resources.resourceClaims);
  return Object.assign(cluster, { claims });
}

const template = {
  metadata: { name: "one-gpu", namespace: "default" },
  spec: { spec: { devices: { requests: [testRequest("gpu")] } } },
};
const resourceClaims = [{ name: "gpu", resourceClaimTemplateName: "one-gpu" }];

const claimOf = (pod: Pod | undefined) => pod?.status?.resourceClaimStatuses?.[0]?.resourceClaimName;

test("a pod gets its own ResourceClaim, which is deleted when the pod has finished", async () => {
  await using cluster = await startWithDevices(1);
  const { client, claims, pods } = cluster;
  await client.create(resources.resourceClaimTemplates, template);
  await client.create(resources.pods, newPod("p", { resourceClaims }));
  const pod = await cluster.until(() => (pods.get("default/p")?.spec?.nodeName ? pods.get("default/p") : undefined));
  const events = cluster.informers.informer(resources.events);
  await cluster.until(() => [...events.list()].some(({ reason }) => reason === "Scheduled"), events);
  // Waiting for the claim to be created must not cause a warning.
  expect([...events.list()].filter(({ type }) => type === "Warning")).toEqual([]);
  const name = claimOf(pod)!;
  expect(name).toMatch(/^p-gpu-\w{5}$/);
  const claim = await client.get(resources.resourceClaims, { name, namespace: "default" });
  expect(claim.metadata.ownerReferences).toMatchObject([{ kind: "Pod", name: "p", controller: true }]);
  expect(claim.status?.reservedFor).toMatchObject([{ resource: "pods", name: "p" }]);
  await setPodStatus(client, pod, { ready: false, phase: "Succeeded" });
  await cluster.until(() => [...claims.list()].length === 0, claims);
});

test("a rollout waits for free devices, and leaks no ResourceClaims", async () => {
  await using cluster = await startWithDevices(3);
  startFakeKubelet(cluster);
  const { client, claims, pods } = cluster;
  await client.create(resources.resourceClaimTemplates, template);
  const deployment = newDeployment("web", 3);
  deployment.spec!.template.spec!.resourceClaims = resourceClaims;
  deployment.spec!.strategy = { type: "RollingUpdate", rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } };
  const created = await client.create(resources.deployments, deployment);
  const running = (image: string) =>
    [...pods.list()].filter(({ spec, status, metadata }) => {
      return status?.phase === "Running" && !metadata.deletionTimestamp && spec?.containers[0]?.image === image;
    });
  await cluster.until(() => running("example.test/app:1").length === 3);
  const patch = { spec: { template: { spec: { containers: [{ name: "c", image: "example.test/app:2" }] } } } };
  const target = { name: created.metadata.name, namespace: "default" };
  await client.patch(resources.deployments, target, patch, { type: "strategic" });
  await cluster.until(() => running("example.test/app:2").length === 3 && [...pods.list()].length === 3);
  await cluster.until(() => [...claims.list()].length === 3, claims);
  const taken = [...claims.list()].flatMap((each) => each.status?.allocation?.devices?.results ?? []);
  expect(taken.map(({ device }) => device).sort()).toEqual(["gpu-0", "gpu-1", "gpu-2"]);
});

test("a shared ResourceClaim is released when its last pod is gone", async () => {
  await using cluster = await startWithDevices(1);
  startFakeKubelet(cluster);
  const { client, claims } = cluster;
  const claim = { metadata: { name: "shared", namespace: "default" }, spec: template.spec.spec };
  await client.create(resources.resourceClaims, claim);
  const using = [{ name: "gpu", resourceClaimName: "shared" }];
  for (const name of ["a", "b"]) await client.create(resources.pods, newPod(name, { resourceClaims: using }));
  const users = () =>
    claims
      .get("default/shared")
      ?.status?.reservedFor?.map(({ name }) => name)
      .sort() ?? [];
  await cluster.until(() => users().join() === "a,b", claims);
  await client.delete(resources.pods, { name: "a", namespace: "default" });
  await cluster.until(() => users().join() === "b", claims);
  // The claim is in use, so its deletion is deferred.
  await client.delete(resources.resourceClaims, { name: "shared", namespace: "default" });
  await cluster.until(() => claims.get("default/shared")?.metadata.deletionTimestamp, claims);
  expect(users()).toEqual(["b"]);
  await client.delete(resources.pods, { name: "b", namespace: "default" });
  await cluster.until(() => !claims.get("default/shared"), claims);
});

test("a missing ResourceClaimTemplate is reported in an Event", async () => {
  await using cluster = await startWithDevices(1);
  const { client } = cluster;
  const events = cluster.informers.informer(resources.events);
  await client.create(resources.pods, newPod("p", { resourceClaims }));
  const event = await cluster.until(() => {
    return [...events.list()].find(({ reason }) => reason === "FailedResourceClaimCreation");
  }, events);
  expect(event.message).toBe('PodResourceClaim gpu: resource claim template "one-gpu": not found');
  await client.create(resources.resourceClaimTemplates, template);
  await cluster.until(() => cluster.pods.get("default/p")?.spec?.nodeName);
});

test("pods are evicted from a tainted device when the toleration of their claim has expired", async () => {
  await using cluster = await startWithDevices(4);
  startFakeKubelet(cluster);
  const { client, pods } = cluster;
  const tolerate = (tolerationSeconds?: number) => [{ operator: "Exists" as const, tolerationSeconds }];
  const claimed = { calm: tolerate(), patient: tolerate(3600), brief: tolerate(1), touchy: [] };
  for (const [name, tolerations] of Object.entries(claimed)) {
    const requests = [testRequest("gpu", { tolerations })];
    await client.create(resources.resourceClaims, {
      metadata: { name, namespace: "default" },
      spec: { devices: { requests } },
    });
    await client.create(resources.pods, newPod(name, { resourceClaims: [{ name: "gpu", resourceClaimName: name }] }));
  }
  const running = () =>
    [...pods.list()].flatMap(({ metadata, status }) => (status?.phase === "Running" ? [metadata.name] : []));
  await cluster.until(() => running().length === 4);
  const slice = await client.get(resources.resourceSlices, { name: "n1" });
  const taints = [{ key: "gpu.example.com/broken", effect: "NoExecute" as const }];
  const devices = slice.spec.devices!.map((each) => ({ ...each, taints }));
  await client.update(resources.resourceSlices, { ...slice, spec: { ...slice.spec, devices } });
  await cluster.until(() => !pods.get("default/touchy") && !pods.get("default/brief"));
  expect(running().toSorted()).toEqual(["calm", "patient"]);
});

test("a DeviceTaintRule previews its effect, evicts pods, and blocks new pods until it is deleted", async () => {
  await using cluster = await startWithDevices(1);
  startFakeKubelet(cluster);
  const { client, pods } = cluster;
  const rules = cluster.informers.informer(resources.deviceTaintRules);
  const untilSays = (text: string) =>
    cluster.until(() => JSON.stringify(rules.get("repair")?.status ?? {}).includes(text), rules);
  await client.create(resources.resourceClaimTemplates, template);
  await client.create(resources.pods, newPod("first", { resourceClaims }));
  await cluster.until(() => pods.get("default/first")?.status?.phase === "Running");
  const spec = { deviceSelector: { device: "gpu-0" }, taint: { key: "repair", effect: "None" as const } };
  await client.create(resources.deviceTaintRules, { metadata: { name: "repair" }, spec });
  await untilSays("1 pod would be evicted");
  await client.patch(
    resources.deviceTaintRules,
    { name: "repair" },
    { spec: { taint: { effect: "NoExecute" } } },
    { type: "merge" },
  );
  await cluster.until(() => [...pods.list(), ...cluster.claims.list()].length === 0, pods, cluster.claims);
  await client.create(resources.pods, newPod("second", { resourceClaims }));
  await cluster.until(() =>
    pods.get("default/second")?.status?.conditions?.some(({ message }) => message?.includes("cannot allocate")),
  );
  await client.delete(resources.deviceTaintRules, { name: "repair" });
  await cluster.until(() => pods.get("default/second")?.status?.phase === "Running");
});

test("a device is never allocated twice, and all devices are eventually released", async () => {
  await using cluster = await startWithDevices(5);
  startFakeKubelet(cluster);
  const { client, claims, pods } = cluster;
  const owned = () => {
    const results = [...claims.list()].flatMap(({ status }) => status?.allocation?.devices?.results ?? []);
    return results.map(({ device }) => device);
  };
  let most = 0;
  let isShared = false;
  claims.subscribe(() => {
    most = Math.max(most, owned().length);
    isShared ||= new Set(owned()).size < owned().length;
  });
  await client.create(resources.resourceClaimTemplates, template);
  const remove = (pod: Pod | undefined, options = {}) =>
    pod && client.delete(resources.pods, { name: pod.metadata.name, namespace: "default" }, options).catch(() => {});
  for (let at = 0; at < 60; at++) {
    await client.create(resources.pods, newPod(`p${at}`, { resourceClaims }));
    const there = [...pods.list()];
    if (there.length > 8) await remove(there[(at * 7) % there.length], at % 2 ? { gracePeriodSeconds: 0 } : {});
  }
  await cluster.until(() => most === 5, claims);
  for (const pod of [...pods.list()]) await remove(pod);
  await cluster.until(() => [...pods.list(), ...claims.list()].length === 0, claims);
  expect(isShared).toBe(false);
});

test("devices can be requested as extended resources of their class", async () => {
  await using cluster = await startWithDevices(2);
  const { client, claims, pods } = cluster;
  await client.create(resources.deviceClasses, testClass("named", { extendedResourceName: "example.com/gpu" }));
  const asking = (name: string, resource: string) => {
    const amounts = { [resource]: "1" };
    return newPod(name, { containers: [{ name: "c", image: "i", resources: { requests: amounts, limits: amounts } }] });
  };
  await client.create(resources.pods, asking("explicit", "example.com/gpu"));
  await client.create(resources.pods, asking("implicit", "deviceclass.resource.kubernetes.io/gpu"));
  const placed = (name: string) => {
    const pod = pods.get(`default/${name}`);
    return pod?.spec?.nodeName ? pod : undefined;
  };
  const pod = await cluster.until(() => placed("explicit"));
  await cluster.until(() => placed("implicit"));
  const { resourceClaimName, requestMappings } = pod.status!.extendedResourceClaimStatus!;
  expect(requestMappings).toEqual([
    { containerName: "c", resourceName: "example.com/gpu", requestName: "container-0-request-0" },
  ]);
  const claim = claims.get(`default/${resourceClaimName}`)!;
  expect(resourceClaimName).toStartWith("explicit-extended-resources-");
  expect(claim.status?.reservedFor).toMatchObject([{ name: "explicit" }]);
  // No claim is needed on a node that advertises the resource itself.
  await client.create(resources.deviceClasses, testClass("nic", { extendedResourceName: "example.com/nic" }));
  const counting = newNode("n2");
  const amounts = { ...counting.status!.allocatable, "example.com/nic": "1" };
  await addNode(cluster, { ...counting, status: { ...counting.status, capacity: amounts, allocatable: amounts } });
  await client.create(resources.pods, asking("counted", "example.com/nic"));
  const counted = await cluster.until(() => placed("counted"));
  expect([counted.spec.nodeName, counted.status?.extendedResourceClaimStatus]).toEqual(["n2", undefined]);
  for (const name of ["explicit", "implicit"]) {
    await client.delete(resources.pods, { name, namespace: "default" }, { gracePeriodSeconds: 0 });
  }
  await cluster.until(() => [...claims.list()].length === 0, claims);
});
