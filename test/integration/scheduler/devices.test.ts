/** Devices for ResourceClaims, with the real API server. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { testClass, testDriver, testRequest, testSlice } from "#control/scheduler/devices/test-devices.ts";
import { addNode, newNode, newPod, startCluster, type TestCluster } from "../controllers/cluster.ts";

/** Two nodes with some devices each, and their device class. */
async function startWithDevices(perNode: Readonly<Record<string, number>>, watchDelayMs = 0): Promise<TestCluster> {
  const cluster = await startCluster({ scheduler: true, watchDelayMs });
  const { client } = cluster;
  const expression = `device.driver == "${testDriver}"`;
  await client.create(resources.deviceClasses, testClass("gpu", { selectors: [{ cel: { expression } }] }));
  for (const [name, count] of Object.entries(perNode)) {
    await addNode(cluster, newNode(name));
    await client.create(resources.resourceSlices, testSlice(name, devices(count), { nodeName: name }));
  }
  return cluster;
}

const devices = (count: number) => Array.from({ length: count }, (_, at) => ({ name: `gpu-${at}` }));

const newClaim = (name: string, count = 1): Draft<ResourceClaim> => ({
  metadata: { name, namespace: "default" },
  spec: { devices: { requests: [testRequest("gpu", { count })] } },
});

const using = (name: string, ...claims: string[]): Draft<Pod> =>
  newPod(name, { resourceClaims: claims.map((claim) => ({ name: claim, resourceClaimName: claim })) });

const nodeOf = (cluster: TestCluster, name: string) =>
  cluster.until(() => cluster.pods.get(`default/${name}`)?.spec?.nodeName);

const whyNot = (cluster: TestCluster, name: string, text: string) =>
  cluster.until(() => {
    const conditions = cluster.pods.get(`default/${name}`)?.status?.conditions ?? [];
    return conditions.find((each) => each.type === "PodScheduled" && each.message?.includes(text));
  });

const getClaim = ({ client }: TestCluster, name: string) =>
  client.get(resources.resourceClaims, { name, namespace: "default" });

test("a pod is scheduled where its claim can be allocated, and the allocation is written before the binding", async () => {
  await using cluster = await startWithDevices({ n1: 1, n2: 2 });
  const { client } = cluster;
  await client.create(resources.resourceClaims, newClaim("two", 2));
  const pod = await client.create(resources.pods, using("p", "two"));
  expect(await nodeOf(cluster, "p")).toBe("n2");
  const claim = await getClaim(cluster, "two");
  expect(claim.metadata.finalizers).toEqual(["resource.kubernetes.io/delete-protection"]);
  expect(claim.status?.reservedFor).toEqual([{ resource: "pods", name: "p", uid: pod.metadata.uid }]);
  expect(claim.status?.allocation?.devices?.results).toEqual([
    { request: "gpu", driver: testDriver, pool: "n2", device: "gpu-0" },
    { request: "gpu", driver: testDriver, pool: "n2", device: "gpu-1" },
  ]);
});

test("a device selector error on one node makes the pod unschedulable until that device is removed", async () => {
  await using cluster = await startWithDevices({ n1: 1 });
  const { client } = cluster;
  await addNode(cluster, newNode("n2"));
  const selectors = [{ cel: { expression: `device.attributes["${testDriver}"].fast` } }];
  const spec = { devices: { requests: [testRequest("gpu", { selectors })] } };
  const fast = [{ name: "gpu-0", attributes: { fast: { bool: true } } }];
  const { items: withoutAttribute } = await client.list(resources.resourceSlices, {});
  await client.create(resources.resourceSlices, testSlice("n2", fast, { nodeName: "n2" }));
  await client.create(resources.resourceClaims, { ...newClaim("fast"), spec });
  await client.create(resources.pods, using("p", "fast"));
  const { message } = await whyNot(cluster, "p", "CEL runtime error: no such key: fast");
  expect(message).toStartWith("0/2 nodes are available: claim default/fast, request gpu: selector #0");
  await client.delete(resources.resourceSlices, { name: withoutAttribute[0]!.metadata.name });
  expect(await nodeOf(cluster, "p")).toBe("n2");
});

test("each device is allocated to one pod, and a pending pod gets the next available device", async () => {
  await using cluster = await startWithDevices({ n1: 3, n2: 3 });
  const { client } = cluster;
  const names = Array.from({ length: 7 }, (_, at) => `p${at}`);
  await Promise.all(names.map((name) => client.create(resources.resourceClaims, newClaim(name))));
  await Promise.all(names.map((name) => client.create(resources.pods, using(name, name))));
  const bound = () => names.filter((name) => cluster.pods.get(`default/${name}`)?.spec?.nodeName);
  await cluster.until(() => bound().length === 6);
  const left = names.find((name) => !bound().includes(name))!;
  await whyNot(
    cluster,
    left,
    "0/2 nodes are available: 2 cannot allocate all claims. still not schedulable, preemption:",
  );
  const taken = async () => {
    const { items } = await client.list(resources.resourceClaims, { namespace: "default" });
    const results = items.flatMap((each) => each.status?.allocation?.devices?.results ?? []);
    return new Set(results.map(({ pool, device }) => `${pool}/${device}`));
  };
  expect((await taken()).size).toBe(6);
  await client.create(resources.resourceSlices, testSlice("late", devices(1), { nodeName: "n1" }));
  expect(await nodeOf(cluster, left)).toBe("n1");
  expect((await taken()).size).toBe(7);
});

test("pods that share a claim share its node, and the claim is reserved for all of them", async () => {
  await using cluster = await startWithDevices({ n1: 1, n2: 1 });
  const { client } = cluster;
  await client.create(resources.resourceClaims, newClaim("shared"));
  const names = ["a", "b", "c", "d"];
  await Promise.all(names.map((name) => client.create(resources.pods, using(name, "shared"))));
  const placements = await Promise.all(names.map((name) => nodeOf(cluster, name)));
  expect(new Set(placements).size).toBe(1);
  const { reservedFor = [] } = (await getClaim(cluster, "shared")).status!;
  expect(reservedFor.map((each) => each.name).sort()).toEqual(names);
});

test("a pod stays pending until its ResourceClaim and DeviceClass exist", async () => {
  await using cluster = await startWithDevices({ n1: 1 });
  const { client } = cluster;
  await client.create(resources.pods, using("p", "late"));
  await whyNot(cluster, "p", 'resourceclaim.resource.k8s.io "late" not found');
  const request = testRequest("gpu", { deviceClassName: "newer" });
  await client.create(resources.resourceClaims, { ...newClaim("late"), spec: { devices: { requests: [request] } } });
  await whyNot(cluster, "p", "request gpu: device class newer does not exist");
  await client.create(resources.deviceClasses, testClass("newer"));
  expect(await nodeOf(cluster, "p")).toBe("n1");
});

test("an unused claim is deallocated if the pod cannot reach its devices", async () => {
  await using cluster = await startWithDevices({ n1: 1, n2: 1 });
  const { client } = cluster;
  const created = await client.create(resources.resourceClaims, newClaim("gpu"));
  const results = [{ request: "gpu", driver: testDriver, pool: "n1", device: "gpu-0" }];
  const isThere = { key: "metadata.name", operator: "In" as const, values: ["n1"] };
  const allocation = { devices: { results }, nodeSelector: { nodeSelectorTerms: [{ matchFields: [isThere] }] } };
  await client.update(resources.resourceClaims, { ...created, status: { allocation } }, { subresource: "status" });
  const pod = using("p", "gpu");
  await client.create(resources.pods, {
    ...pod,
    spec: { ...pod.spec!, nodeSelector: { "kubernetes.io/hostname": "n2" } },
  });
  expect(await nodeOf(cluster, "p")).toBe("n2");
  expect((await getClaim(cluster, "gpu")).status?.allocation?.devices?.results?.[0]?.pool).toBe("n2");
});

test("binding waits until the devices are ready, even if the allocation is not yet observed", async () => {
  await using cluster = await startWithDevices({ n1: 0 }, 20);
  const { client } = cluster;
  const device = {
    name: "far",
    bindingConditions: ["example.com/attached"],
    bindingFailureConditions: ["example.com/failed"],
  };
  await client.create(resources.resourceSlices, testSlice("fabric", [device], { allNodes: true }));
  await client.create(resources.resourceClaims, newClaim("gpu"));
  await client.create(resources.pods, using("p", "gpu"));
  const claims = cluster.informers.informer(resources.resourceClaims);
  const claim = await cluster.until(() => {
    const each = claims.get("default/gpu");
    return each?.status?.allocation ? each : undefined;
  }, claims);
  // By the time that a later pod is bound, the scheduler has seen the allocation.
  await client.create(resources.pods, newPod("later"));
  await nodeOf(cluster, "later");
  expect(cluster.pods.get("default/p")!.spec?.nodeName).toBeUndefined();
  const lastTransitionTime = claim.status!.allocation!.allocationTimestamp!;
  const conditions = [
    { type: "example.com/attached", status: "True" as const, reason: "Plugged", message: "", lastTransitionTime },
  ];
  const status = { ...claim.status, devices: [{ driver: testDriver, pool: "fabric", device: "far", conditions }] };
  await client.update(resources.resourceClaims, { ...claim, status }, { subresource: "status" });
  expect(await nodeOf(cluster, "p")).toBe("n1");
});
