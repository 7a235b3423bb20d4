/** Tests Service endpoints, namespaces, ownership and nodes against the real API server. */
import { expect, test } from "bun:test";
import { type Draft, findCondition, formatMicroTime, isReason } from "#api/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { ConfigMap, Endpoints, Namespace, Pod, Service, ServiceAccount } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import {
  addNode,
  newDeployment,
  newNode,
  newPod,
  startFakeKubelet,
  setPodStatus,
  startCluster,
  testRootCa,
  type TestCluster,
} from "./cluster.ts";

const resources = resourceReferences;

function newService(name: string, spec: Partial<Draft<Service>["spec"]> = {}): Draft<Service> {
  const ports = [{ name: "http", port: 80, targetPort: "web", protocol: "TCP" as const }];
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: "default", labels: { tier: "front" } },
    spec: { selector: { app: name }, ports, ...spec } as Draft<Service>["spec"],
  };
}

function newServerPod(name: string, app: string): Draft<Pod> {
  const pod = newPod(name, {
    containers: [{ name: "c", image: "example.test/app:1", ports: [{ name: "web", containerPort: 8080 }] }],
  });
  pod.metadata.labels = { app };
  return pod;
}

const namespaceOf = (name: string): Draft<Namespace> => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } });

function configMap(name: string, owners: OwnerReference[] = [], finalizers: string[] = []): Draft<ConfigMap> {
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name, namespace: "default", ownerReferences: owners, finalizers },
  };
}

function owner(of: Draft<ConfigMap>, blockOwnerDeletion = false): OwnerReference {
  return { apiVersion: "v1", kind: "ConfigMap", name: of.metadata.name!, uid: of.metadata.uid!, blockOwnerDeletion };
}

const slicesOf = (cluster: TestCluster, service: string): Draft<EndpointSlice>[] =>
  [...cluster.informers.informer(resources.endpointSlices).list()].filter(
    (each) => each.metadata.labels?.["kubernetes.io/service-name"] === service,
  );

test("a Service's EndpointSlices and Endpoints track its pods", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const slices = cluster.informers.informer(resources.endpointSlices);
  const endpoints = cluster.informers.informer(resources.endpoints);
  const until = <T>(check: () => T | false | undefined) => cluster.until(check, slices, endpoints);
  await client.create(resources.services, newService("web"));
  const [empty] = await until(() => slicesOf(cluster, "web").length === 1 && slicesOf(cluster, "web"));
  expect(empty!.endpoints ?? []).toEqual([]);

  const a = await client.create(resources.pods, newServerPod("a", "web"));
  const b = await client.create(resources.pods, newServerPod("b", "web"));
  const ready = await setPodStatus(client, a, { ready: true, ip: "10.42.0.5" });
  await setPodStatus(client, b, { ready: false, ip: "10.42.0.6" });
  const slice = await until(() => slicesOf(cluster, "web").find((each) => each.endpoints?.length === 2));
  expect(slice.ports).toEqual([{ name: "http", port: 8080, protocol: "TCP" }]);
  expect(slice.metadata.labels).toMatchObject({
    tier: "front",
    "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
  });
  expect(
    slice.endpoints!.map(({ addresses, conditions, targetRef }) => ({ addresses, conditions, pod: targetRef?.name })),
  ).toEqual([
    { addresses: ["10.42.0.5"], conditions: { ready: true, serving: true, terminating: false }, pod: "a" },
    { addresses: ["10.42.0.6"], conditions: { ready: false, serving: false, terminating: false }, pod: "b" },
  ]);
  const object = await until(() => {
    const found: Draft<Endpoints> | undefined = endpoints.get("default/web");
    return found?.subsets?.[0]?.notReadyAddresses && found;
  });
  expect(object.subsets).toMatchObject([
    {
      addresses: [{ ip: "10.42.0.5", targetRef: { kind: "Pod", name: "a" } }],
      notReadyAddresses: [{ ip: "10.42.0.6" }],
      ports: [{ name: "http", port: 8080, protocol: "TCP" }],
    },
  ]);

  await setPodStatus(client, ready, { ready: false, ip: "10.42.0.5" });
  await until(() => slicesOf(cluster, "web")[0]!.endpoints!.every((each) => !each.conditions?.ready));
  await client.delete(resources.services, { name: "web", namespace: "default" });
  await until(() => slicesOf(cluster, "web").length === 0 && !endpoints.get("default/web"));
});

const manyPorts = Array.from({ length: 101 }, (_, index) => ({ name: `p${index}`, port: index + 1 }));

// Another namespace's pod may get the address next, and the HTTP proxy passes its NetworkPolicies.
test.each([
  { trick: "removing the selector", patch: { spec: { selector: null } } },
  { trick: "becoming an ExternalName", patch: { spec: { type: "ExternalName", externalName: "example.test" } } },
  { trick: "making its slices invalid", patch: { spec: { ports: manyPorts } } },
  { trick: "delaying its deletion", patch: { metadata: { finalizers: ["example.test/hold"] } } },
])("a Service cannot keep the address of a finished pod by $trick", async ({ patch }) => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const slices = cluster.informers.informer(resources.endpointSlices);
  const endpoints = cluster.informers.informer(resources.endpoints);
  const key = { name: "web", namespace: "default" };
  const hasAddress = () => JSON.stringify(slicesOf(cluster, "web")).includes("10.42.0.5");
  await client.create(resources.services, newService("web"));
  const pod = await client.create(resources.pods, newServerPod("a", "web"));
  await setPodStatus(client, pod, { ready: true, ip: "10.42.0.5" });
  const other = await client.create(resources.pods, newServerPod("b", "web"));
  await setPodStatus(client, other, { ready: true, ip: "10.42.0.6" });
  const isListed = () => endpoints.get("default/web")?.subsets?.[0]?.addresses?.length === 2;
  await cluster.until(() => hasAddress() && isListed(), slices, endpoints);

  await client.patch(resources.services, key, patch, { type: "merge" });
  if ("metadata" in patch) await client.delete(resources.services, key);
  await client.delete(resources.pods, { name: "a", namespace: "default" });
  await cluster.until(() => !hasAddress(), slices);
});

test("a Service cannot keep the address of a finished pod by blocking the deletion of its EndpointSlice", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const slices = cluster.informers.informer(resources.endpointSlices);
  const hasAddress = () => JSON.stringify(slicesOf(cluster, "web")).includes("10.42.0.5");
  await client.create(resources.services, newService("web"));
  const pod = await client.create(resources.pods, newServerPod("a", "web"));
  await setPodStatus(client, pod, { ready: true, ip: "10.42.0.5" });
  await cluster.until(hasAddress, slices);

  const { name, uid } = slicesOf(cluster, "web")[0]!.metadata;
  const owner = { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", name: name!, uid: uid! };
  const ownerReferences = [{ ...owner, blockOwnerDeletion: true }];
  const metadata = { name: "hold", namespace: "default", finalizers: ["example.test/hold"], ownerReferences };
  await client.create(resources.configMaps, { metadata });
  await client.delete(resources.services, { name: "web", namespace: "default" }, { propagationPolicy: "Foreground" });
  await cluster.until(() => slices.get(`default/${name}`)?.metadata.deletionTimestamp !== undefined, slices);
  await client.delete(resources.pods, { name: "a", namespace: "default" });
  await cluster.until(() => !hasAddress(), slices);
});

test("a recreated Service does not inherit the deleted Service's EndpointSlices", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const slices = cluster.informers.informer(resources.endpointSlices);
  await client.create(resources.services, newService("web"));
  await cluster.until(() => slicesOf(cluster, "web").length === 1, slices);
  await client.delete(resources.services, { name: "web", namespace: "default" }, { propagationPolicy: "Orphan" });
  await cluster.until(() => slicesOf(cluster, "web").length === 0, slices);
});

test("each namespace's default ServiceAccount and root CA ConfigMap are created, and recreated if deleted", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const accounts = cluster.informers.informer(resources.serviceAccounts);
  const configMaps = cluster.informers.informer(resources.configMaps);
  const both = () => {
    const account: Draft<ServiceAccount> | undefined = accounts.get("team/default");
    const ca = configMaps.get("team/kube-root-ca.crt");
    return account && ca && { account, ca };
  };
  const until = <T>(check: () => T | false | undefined) => cluster.until(check, accounts, configMaps);
  await client.create(resources.namespaces, namespaceOf("team"));
  const first = await until(both);
  expect(first.ca.data).toEqual({ "ca.crt": testRootCa });
  await client.delete(resources.serviceAccounts, { name: "default", namespace: "team" });
  await client.patch(
    resources.configMaps,
    { name: "kube-root-ca.crt", namespace: "team" },
    { data: { "ca.crt": "x" } },
    { type: "merge" },
  );
  await until(() => {
    const now = both();
    return now && now.account.metadata.uid !== first.account.metadata.uid && now.ca.data?.["ca.crt"] === testRootCa;
  });
});

test("a deleted namespace is emptied, waits for finalizers, and is removed", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const namespaces = cluster.informers.informer(resources.namespaces);
  await client.create(resources.namespaces, namespaceOf("gone"));
  const deployment = newDeployment("web", 2);
  deployment.metadata.namespace = "gone";
  await client.create(resources.deployments, deployment);
  const held = configMap("held", [], ["example.test/hold"]);
  held.metadata.namespace = "gone";
  await client.create(resources.configMaps, held);
  await cluster.until(() => [...cluster.pods.list()].filter((pod) => pod.status?.phase === "Running").length === 2);

  await client.delete(resources.namespaces, { name: "gone" });
  const waiting = await cluster.until(() => {
    const namespace = namespaces.get("gone");
    const remaining = findCondition(namespace?.status?.conditions, "NamespaceFinalizersRemaining");
    return remaining?.status === "True" && namespace;
  }, namespaces);
  expect(waiting.status?.phase).toBe("Terminating");
  expect(findCondition(waiting.status?.conditions, "NamespaceFinalizersRemaining")?.message).toBe(
    "Some content in the namespace has finalizers remaining: example.test/hold in 1 resource instances",
  );
  expect([...cluster.pods.list()]).toEqual([]);
  await client.patch(
    resources.configMaps,
    { name: "held", namespace: "gone" },
    { metadata: { finalizers: null } },
    { type: "merge" },
  );
  await cluster.until(() => !namespaces.get("gone"), namespaces);
  await expect(client.get(resources.namespaces, { name: "gone" })).rejects.toThrow("not found");
});

test("garbage collection handles background, orphan and foreground deletion, two owners, a missing owner and a cycle", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const configMaps = cluster.informers.informer(resources.configMaps);
  const create = (name: string, owners: OwnerReference[] = [], finalizers: string[] = []) =>
    client.create(resources.configMaps, configMap(name, owners, finalizers));
  const get = (name: string) => configMaps.get(`default/${name}`);
  const remove = (name: string, propagationPolicy: "Background" | "Foreground" | "Orphan") =>
    client.delete(resources.configMaps, { name, namespace: "default" }, { propagationPolicy });
  const until = <T>(check: () => T | false | undefined) => cluster.until(check, configMaps);

  const background = await create("background");
  const child = await create("background-child", [owner(background)]);
  await create("background-grandchild", [owner(child)]);
  await remove("background", "Background");
  await until(() => !get("background") && !get("background-child") && !get("background-grandchild"));

  const orphaning = await create("orphaning");
  await create("orphan-child", [owner(orphaning)]);
  await until(() => get("orphan-child"));
  await remove("orphaning", "Orphan");
  await until(() => !get("orphaning") && (get("orphan-child")?.metadata.ownerReferences ?? []).length === 0);
  expect(get("orphan-child")).toBeDefined();

  const foreground = await create("foreground");
  await create("foreground-child", [owner(foreground, true)], ["example.test/hold"]);
  await until(() => get("foreground-child"));
  await remove("foreground", "Foreground");
  await until(() => get("foreground-child")?.metadata.deletionTimestamp);
  expect(get("foreground")?.metadata.finalizers).toEqual(["foregroundDeletion"]);
  await client.patch(
    resources.configMaps,
    { name: "foreground-child", namespace: "default" },
    { metadata: { finalizers: null } },
    { type: "merge" },
  );
  await until(() => !get("foreground") && !get("foreground-child"));

  const left = await create("left");
  const right = await create("right");
  await create("shared", [owner(left), owner(right)]);
  await until(() => get("shared"));
  await remove("left", "Background");
  const shared = await until(() => {
    const now = get("shared");
    return now?.metadata.ownerReferences?.length === 1 && now;
  });
  expect(shared.metadata.ownerReferences![0]!.uid).toBe(right.metadata.uid);

  await create("ghost-child", [{ apiVersion: "v1", kind: "ConfigMap", name: "right", uid: crypto.randomUUID() }]);
  await until(() => !get("ghost-child"));
  expect(get("right")).toBeDefined();

  const x = await create("x");
  const y = await create("y", [owner(x, true)]);
  const reference = { metadata: { ownerReferences: [owner(y, true)] } };
  await client.patch(resources.configMaps, { name: "x", namespace: "default" }, reference, { type: "merge" });
  await until(() => get("x")?.metadata.ownerReferences?.length === 1 && get("y"));
  await remove("x", "Foreground");
  await until(() => !get("x") && !get("y"));
});

test("nodes get non-overlapping pod CIDRs, even with stale informers", async () => {
  await using cluster = await startCluster({ controllers: true, watchDelayMs: 15 });
  await Promise.all(["n1", "n2", "n3"].map((name) => addNode(cluster, newNode(name))));
  const ranges = await cluster.until(() => {
    const found = [...cluster.nodes.list()].map((node) => node.spec?.podCIDR);
    return found.length === 3 && found.every((each) => each !== undefined) && found;
  });
  expect([...ranges].sort()).toEqual(["10.42.0.0/24", "10.42.1.0/24", "10.42.2.0/24"]);
});

test("an unresponsive node gets conditions and taints, and its pods are evicted; a cordoned node is tainted", async () => {
  // Missed heartbeats are measured with this clock. It advances with the heartbeats, so a process pause cannot make a
  // node look dead.
  let passedMs = 0;
  const system = createSystemWorld({ level: "error" });
  const world = { ...system, clock: { ...system.clock, monotonicMs: () => passedMs } };
  await using cluster = await startCluster({ world, controllers: true });
  const { client } = cluster;
  const lease = (name: string, renewTime: string): Draft<Lease> => ({
    apiVersion: "coordination.k8s.io/v1",
    kind: "Lease",
    metadata: { name, namespace: "kube-node-lease" },
    // These nodes time out after one second without a heartbeat.
    spec: { holderIdentity: name, leaseDurationSeconds: 1, renewTime },
  });
  await Promise.all(["dead", "alive"].map((name) => addNode(cluster, newNode(name))));
  const alive = await client.create(resources.leases, lease("alive", formatMicroTime(Date.now())));
  const heartbeat = setInterval(() => {
    const patch = { spec: { renewTime: formatMicroTime(Date.now()) } };
    void client
      .patch(resources.leases, { name: alive.metadata.name, namespace: "kube-node-lease" }, patch, { type: "merge" })
      .then(() => (passedMs += 100));
  }, 100);
  try {
    const tolerations = [{ operator: "Exists" as const }];
    const doomed = await client.create(
      resources.pods,
      newPod("doomed", {
        nodeName: "dead",
        tolerations: [
          { key: "node.kubernetes.io/unreachable", operator: "Exists", effect: "NoExecute", tolerationSeconds: 0 },
        ],
      }),
    );
    const tolerant = await client.create(resources.pods, newPod("tolerant", { nodeName: "dead", tolerations }));
    await setPodStatus(client, doomed, { ready: true, ip: "10.42.0.9" });
    await setPodStatus(client, tolerant, { ready: true, ip: "10.42.0.10" });
    // The short grace period begins with the Lease. An earlier eviction would conflict with the writes above.
    await client.create(resources.leases, lease("dead", formatMicroTime(Date.now())));
    const node = await cluster.until(() => {
      const found = cluster.nodes.get("dead");
      return found?.spec?.taints?.some((each) => each.effect === "NoExecute") && found;
    });
    expect(findCondition(node.status?.conditions, "Ready")).toMatchObject({
      status: "Unknown",
      reason: "NodeStatusUnknown",
    });
    expect(node.spec?.taints?.map((each) => `${each.key}:${each.effect}`).sort()).toEqual([
      "node.kubernetes.io/unreachable:NoExecute",
      "node.kubernetes.io/unreachable:NoSchedule",
    ]);
    await cluster.until(() => {
      const pod = cluster.pods.get("default/doomed");
      return !pod || pod.metadata.deletionTimestamp;
    });
    await cluster.until(
      () => findCondition(cluster.pods.get("default/tolerant")?.status?.conditions, "Ready")?.status === "False",
    );
    expect(cluster.pods.get("default/tolerant")?.metadata.deletionTimestamp).toBeUndefined();
    expect(cluster.nodes.get("alive")?.spec?.taints ?? []).toEqual([]);

    await client.patch(resources.nodes, { name: "alive" }, { spec: { unschedulable: true } }, { type: "merge" });
    await cluster.until(
      () => cluster.nodes.get("alive")?.spec?.taints?.[0]?.key === "node.kubernetes.io/unschedulable",
    );
  } finally {
    clearInterval(heartbeat);
  }
});

test("pod GC deletes only pods bound to missing nodes", async () => {
  await using cluster = await startCluster({ controllers: true, controllerOptions: { orphanedPodQuarantineMs: 0 } });
  const { client } = cluster;
  await addNode(cluster, newNode("here"));
  await addNode(cluster, newNode("leaving"));
  await client.create(resources.pods, newPod("stays", { nodeName: "here" }));
  await client.create(resources.pods, newPod("goes", { nodeName: "leaving" }));
  await cluster.until(() => cluster.pods.get("default/goes"));
  await client.delete(resources.nodes, { name: "leaving" });
  await cluster.until(() => !cluster.pods.get("default/goes"));
  const absent = await client
    .get(resources.pods, { name: "goes", namespace: "default" })
    .catch((error: unknown) => error);
  expect(isReason(absent, "NotFound")).toBe(true);
  expect(cluster.pods.get("default/stays")).toBeDefined();
});

test("the kube-dns Service is recreated if deleted, unless its ClusterIP is taken", async () => {
  const dnsAddress = "10.43.0.10";
  await using cluster = await startCluster({ controllers: true, controllerOptions: { dnsAddress } });
  const { client } = cluster;
  const services = cluster.informers.informer(resources.services);
  const key = { namespace: "kube-system", name: "kube-dns" };
  const found = () => services.get("kube-system/kube-dns");
  const first = await cluster.until(found, services);
  expect(first.spec).toMatchObject({ type: "ClusterIP", clusterIP: dnsAddress });
  await client.delete(resources.services, key);
  await cluster.until(() => found() && found()!.metadata.uid !== first.metadata.uid, services);

  // An ExternalName Service has no cluster IP, so another DNS server's chart can take the address.
  const external = { spec: { type: "ExternalName", externalName: "dns.example.com" } };
  await client.patch(resources.services, key, external, { type: "merge" });
  const coredns = {
    ...newService("coredns", { clusterIP: dnsAddress }),
    metadata: { namespace: "kube-system", name: "coredns" },
  };
  await client.create(resources.services, coredns);
  await cluster.until(() => services.get("kube-system/coredns"), services);
  await client.delete(resources.services, key);
  await cluster.until(() => !found(), services);
  await client.delete(resources.services, { ...key, name: "coredns" });
  await cluster.until(found, services);
});

test("the default cluster objects exist once the controllers have settled", async () => {
  await using cluster = await startCluster({ controllers: true, controllerOptions: { volumeSnapshots: true } });
  await cluster.controllers!.settled();
  await cluster.client.get(resources.customResourceDefinitions, { name: "volumesnapshots.snapshot.storage.k8s.io" });
  const { items } = await cluster.client.list(resources.configMaps, {
    fieldSelector: "metadata.name=kube-root-ca.crt",
  });
  expect(items).toHaveLength(4);
});
