import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  type KubeObject,
  volumeNodeAffinityFor,
  localVolumeAnnotations,
  localVolumeDriver,
  volumeMoves,
} from "#api/index.ts";
import type { PersistentVolumeSpec } from "#api/types/core.v1.ts";
import { kubeletKeysStoreKey } from "#apiserver/index.ts";
import {
  createLeaveClient,
  deleteNodeAndPods,
  evictPods,
  findNode,
  readMemberInfos,
  removeWorkersOfDeletedNodes,
  reportLostEntries,
  requestPodCidr,
  startVolumeMove,
} from "#cluster/membership/index.ts";
import {
  removedMemberKey,
  nodeRecordKey,
  putNodeRecord,
  readCredentialExposures,
  readNodeRecord,
  readNodeRecords,
  registerServer,
} from "#store/cluster/index.ts";
import { until } from "../../support/eventually.ts";
import {
  deleteRecord,
  electLeader,
  putRecord,
  readRecord,
  serverRecord,
  workerRecord,
} from "../../support/node-records.ts";
import { statusResponse } from "../../support/status-response.ts";
import { establishCrd } from "../apiserver/establish.ts";
import { admin } from "../apiserver/harness.ts";
import { formatErrorResponse, nodeUser, useClusters } from "./harness.ts";

const newCluster = useClusters();
const { nodes, pods, persistentVolumes, persistentVolumeClaims } = resourceReferences;
const namespace = "default";
const merge = { type: "merge" } as const;
const ownedBy = (kind: string, controller = true) => ({
  ownerReferences: [
    { apiVersion: "v1", kind: "ConfigMap", name: "other", uid: "2" },
    { apiVersion: "v1", kind, name: "owner", uid: "1", controller },
  ],
});

const acknowledging = (member: number) => ({ member, match: 5_001, isActive: true });
const noHooks = { beforeRemoval: async () => undefined, onRemoved: () => undefined };

describe("members", () => {
  test("are listed with their Raft role and progress", async () => {
    const { call, storage, update, member } = await newCluster();
    for (const id of [2, 3, 42]) await putNodeRecord(storage, serverRecord(id, { awaitsPeering: true }));
    await putNodeRecord(storage, workerRecord("w1", { awaitsPeering: true, peerAddress: "w1:2380", zone: "a" }));
    await putNodeRecord(storage, workerRecord("w2"));
    update({
      configuration: { voters: [[1], [2]], learners: [3] },
      followers: [
        { member: 2, match: 5_001, isActive: true },
        { member: 3, match: 4_990, isActive: false },
      ],
      lostEntries: new Map([[3, 4]]),
    });
    const server = (id: number) => ({
      name: `m${id}`,
      requestedRole: "auto",
      zone: "",
      address: `192.0.2.${id}`,
      peerAddress: `192.0.2.${id}:2380`,
    });
    const worker = { ...server(100), id: "", role: "worker", peerAddress: "" };
    expect((await call("GET", "members")).body).toEqual([
      { ...server(1), id: "1", role: "leader" },
      { ...server(2), id: "2", role: "voter", behind: 0, isActive: true },
      { ...server(3), id: "3", role: "learner", behind: 10, isActive: false, lostEntries: 4 },
      { ...server(42), id: "2a", role: "joining" },
      { ...worker, name: "w1", zone: "a", awaitsPeering: true },
      { ...worker, name: "w2" },
    ]);
    update({ leader: 0 });
    await putNodeRecord(storage, serverRecord(0));
    for (const each of [member, undefined])
      expect((await readMemberInfos(storage, each)).map(({ role }) => role)).not.toContain("leader");
  });

  test("have planned downtime from joining until they register", async () => {
    const { call, storage } = await newCluster();
    const downtime = async () => (await call("GET", "members")).body[1].plannedDowntime;
    await putNodeRecord(storage, serverRecord(2, { admittedMs: 0 }));
    expect(await downtime()).toEqual({ start: "1970-01-01T00:00:00Z", end: "1970-01-01T00:01:00Z" });
    await registerServer(storage, serverRecord(2));
    expect(await downtime()).toBeUndefined();
  });

  test("and servers are listed without a quorum", async () => {
    const { call, storage, faults, member } = await newCluster();
    await putNodeRecord(storage, workerRecord("w1"));
    const range = storage.range.bind(storage);
    const noQuorum = () => Promise.reject(new Error("no quorum"));
    faults.range = (request) => (request.serializable ? range(request) : noQuorum());
    member.followers = noQuorum;
    expect((await call("GET", "members")).body).toHaveLength(2);
    const list = {
      servers: [{ name: "m1", address: "192.0.2.1", port: 6443 }],
      clusterId: "cluster-1",
      isUpgrading: false,
      clusterFormat: 3,
    };
    for (const [name, role] of Object.entries({ m1: "server", w1: "worker", unknown: "worker" })) {
      expect((await call("GET", "servers", undefined, nodeUser(name))).body).toEqual({ ...list, role });
    }
  });

  test("return a timeout if the leader does not apply a role change", async () => {
    const { call, storage, update, tick } = await newCluster();
    await putNodeRecord(storage, serverRecord(2));
    update({ configuration: { voters: [[1]], learners: [2] }, followers: [acknowledging(2)] });
    const [answer] = await Promise.all([call("PATCH", "members/m2", { requestedRole: "voter" }), tick(60_000)]);
    expect(formatErrorResponse(answer)).toStartWith("504 m2 is not a voter yet");
    update({ configuration: { voters: [[2]], learners: [1] } });
    expect((await call("PATCH", "members/m2", { requestedRole: "voter" })).body[1]).toMatchObject({ role: "voter" });
  });

  test("keep their assigned role when they restart, but not when they rejoin", async () => {
    const { storage } = await newCluster();
    for (const requestedRole of ["promoted", "learner"] as const) {
      await putNodeRecord(storage, serverRecord(2, { requestedRole }));
      await registerServer(storage, serverRecord(2, { zone: "new" }));
      expect(await readNodeRecord(storage, "m2")).toEqual(serverRecord(2, { requestedRole, zone: "new" }));
    }
    await registerServer(storage, serverRecord(3, { name: "m2" }));
    expect((await readNodeRecord(storage, "m2"))?.requestedRole).toBe("auto");
  });

  test("of a cluster on an external etcd can be removed only while another server is ready", async () => {
    const { call, addNode } = await newCluster({ member: undefined });
    await addNode(serverRecord(2));
    expect(formatErrorResponse(await call("DELETE", "members/m1"))).toStartWith(
      "409 m1 is the only server that is ready",
    );
    expect(formatErrorResponse(await call("PATCH", "members/m2", { requestedRole: "voter" }))).toContain(
      "external etcd",
    );
    expect((await call("DELETE", "members/m2")).code).toBe(200);
  });

  test("can be removed again while an interrupted removal is still running", async () => {
    const { call, storage, update, beforeNextWrite } = await newCluster();
    await putNodeRecord(storage, serverRecord(2));
    update({ followers: [acknowledging(2)] });
    beforeNextWrite(() => deleteRecord(storage, nodeRecordKey("m2")));
    expect((await call("DELETE", "members/m2")).code).toBe(200);
  });

  test("reject invalid changes", async () => {
    const { call, storage, update } = await newCluster();
    await putNodeRecord(storage, serverRecord(2));
    await putNodeRecord(storage, workerRecord("w1"));
    update({ followers: [acknowledging(2)] });
    expect(formatErrorResponse(await call("DELETE", "members/m1"))).toContain('run "agent leave" on it');
    expect(formatErrorResponse(await call("PATCH", "members/m2", { requestedRole: "worker" }))).toBe(
      '400 wants must be "voter" or "learner"',
    );
    expect(formatErrorResponse(await call("PATCH", "members/w1", { requestedRole: "voter" }))).toBe(
      "400 w1 is a worker; it holds no replica that could vote",
    );
  });

  test("lose their keys when removed, and can reclaim only a Node that still exists", async () => {
    const { call, storage, addNode, client, update } = await newCluster();
    update({ followers: [acknowledging(2)] });
    const record = serverRecord(2, { nodeKey: "key" });
    await addNode(record);
    await putNodeRecord(storage, workerRecord("w1"));
    await putRecord(storage, kubeletKeysStoreKey("m2"), {});
    expect((await call("DELETE", "members/m2")).body).toEqual(record);
    expect((await call("DELETE", "members/m2")).code).toBe(200);
    await call("DELETE", "members/w1");
    expect(await readNodeRecords(storage)).toEqual([serverRecord(1)]);
    expect(await readRecord(storage, kubeletKeysStoreKey("m2"))).toBeUndefined();
    expect(await readRecord(storage, removedMemberKey("m2"))).toEqual({ keys: ["key"] });
    expect(await readRecord(storage, removedMemberKey("w1"))).toBeUndefined();
    expect(await findNode(client, "m2")).toBeDefined();
  });
});

describe("leaving the cluster", () => {
  test.each([
    ["forget", 1],
    ["forgetAndWipe", 0],
  ])("with the step %s records %d credential exposures for a server", async (step, count) => {
    const { call, storage, addNode } = await newCluster({ member: undefined });
    await addNode(serverRecord(2));
    expect((await call("POST", "leave", { step }, nodeUser("m2"))).code).toBe(200);
    expect(await readCredentialExposures(storage)).toHaveLength(count);
  });

  test("is rejected for the only server, for other users, and with invalid steps", async () => {
    const { call, storage } = await newCluster();
    await putNodeRecord(storage, workerRecord("w1"));
    const onlyServer = "409 m1 is the only server; without it there would be no cluster";
    expect(formatErrorResponse(await call("DELETE", "members/m1"))).toBe(onlyServer);
    expect(formatErrorResponse(await call("POST", "leave", { step: "forget" }, nodeUser("m1")))).toBe(onlyServer);
    expect(formatErrorResponse(await call("POST", "leave", { step: "forget" }))).toStartWith(
      "400 only nodes can leave;",
    );
    expect(formatErrorResponse(await call("POST", "leave", { step: "constructor" }, nodeUser("w1")))).toStartWith(
      "400 step must be",
    );
    expect(await readNodeRecords(storage)).toHaveLength(2);
  });

  test("cordons the node, and then deletes only its own Node, pods and record", async () => {
    const { storage, client, clientOf, addNode, addPod, podNames } = await newCluster();
    for (const name of ["w1", "w2"]) {
      await addNode(workerRecord(name));
      await addPod(`on-${name}`, name);
    }
    const beforeRemoval = async () => expect((await findNode(client, "w1"))?.spec?.unschedulable).toBe(true);
    const departure = createLeaveClient({ client: clientOf(nodeUser("w1")), ...noHooks, beforeRemoval });
    expect(await departure.evict()).toEqual(["default/on-w1"]);
    await departure.finish();
    expect(await podNames()).toEqual(["on-w2"]);
    expect((await client.list(nodes)).items).toMatchObject([{ metadata: { name: "w2" } }]);
    expect(await readNodeRecords(storage)).toEqual([serverRecord(1), workerRecord("w2")]);
  });

  test("does not remove an administrator's taint or cordon", async () => {
    const { storage } = (await newCluster()).api;
    const { client, clientOf } = await newCluster({ storage });
    const addNode = async (record: ReturnType<typeof workerRecord>) => {
      await putNodeRecord(storage, record);
      await client.create(nodes, { metadata: { name: record.name } });
    };
    const name = { name: "w1" };
    const own = clientOf(nodeUser("w1"));
    const departure = createLeaveClient({ client: own, ...noHooks });
    const rejoin = async () => {
      await departure.evict();
      await departure.finish();
      await addNode(workerRecord("w1"));
      const { spec } = await client.get(nodes, name);
      return [spec?.unschedulable ?? false, spec?.taints?.some(({ key }) => key === "quarantine") ?? false];
    };
    await addNode(workerRecord("w1"));
    await departure.evict();
    await client.patch(nodes, name, { spec: { unschedulable: false } }, merge);
    await client.patch(
      nodes,
      name,
      { spec: { unschedulable: true, taints: [{ key: "quarantine", effect: "NoExecute" }] } },
      merge,
    );
    const forged = { metadata: { annotations: { "kubun.dev/self-cordoned": "true" } } };
    await expect(own.patch(nodes, name, forged, merge)).rejects.toThrow("only when it cordons itself");
    expect(await rejoin()).toEqual([true, true]);
    expect(await rejoin()).toEqual([true, true]);
    await client.patch(nodes, name, { spec: { unschedulable: false, taints: null } }, merge);
    expect(await rejoin()).toEqual([false, false]);
  });

  test("evicts each pod once, except for DaemonSet pods, static pods and finished pods", async () => {
    const { api, client, clientOf, addPod } = await newCluster();
    await addPod("replica", "w1", { ...ownedBy("ReplicaSet"), annotations: { a: "b" } });
    await addPod("uncontrolled", "w1", ownedBy("DaemonSet", false));
    await addPod("daemon", "w1", ownedBy("DaemonSet"));
    await addPod("static", "w1", { annotations: { "kubernetes.io/config.mirror": "1" } });
    await addPod("elsewhere", "w2");
    for (const phase of ["Succeeded", "Failed"]) {
      const pod = await addPod(phase.toLowerCase(), "w1");
      await api.call("PUT", `/api/v1/namespaces/default/pods/${pod.metadata.name}/status`, {
        ...pod,
        status: { ...pod.status, phase },
      });
    }
    const evicted: string[] = [];
    const recording = clientOf(admin, async ({ url }) => {
      if (url.endsWith("/eviction")) evicted.push(url.split("/").at(-2)!);
      return undefined;
    });
    for (const _round of [1, 2]) expect(await evictPods(recording, "w1")).toHaveLength(2);
    expect(evicted).toEqual(["replica", "uncontrolled"]);
    for (const name of evicted) await client.delete(pods, { name, namespace }, { gracePeriodSeconds: 0 });
    expect(await evictPods(recording, "w1")).toEqual([]);
  });

  test.each([
    [404, "NotFound"],
    [429, "TooManyRequests"],
    [409, "Conflict"],
    [403, "Forbidden"],
    [500, "InternalError"],
  ])("reports a pod whose eviction fails with %d %s", async (code, reason) => {
    const { clientOf, addPod } = await newCluster();
    await addPod("web", "w1");
    const client = clientOf(admin, async ({ method }) =>
      method === "POST" ? statusResponse(code, reason) : undefined,
    );
    expect(await evictPods(client, "w1")).toEqual(["default/web"]);
  });

  test("fails on other API errors", async () => {
    const { clientOf, addPod } = await newCluster();
    await addPod("web", "w1");
    const client = clientOf(admin, async ({ url }) =>
      url.includes("/web") ? statusResponse(401, "Unauthorized") : undefined,
    );
    await expect(evictPods(client, "w1")).rejects.toThrow("Unauthorized");
    await expect(deleteNodeAndPods(client, "w1")).rejects.toThrow("Unauthorized");
    await expect(findNode(client, "web")).rejects.toThrow("Unauthorized");
  });

  test("does not evict a pod that was recreated on another node", async () => {
    const { client, clientOf, addPod, podNames } = await newCluster();
    for (const name of ["gone", "replaced"]) await addPod(name, "w1");
    const slow = clientOf(admin, async ({ url }) => {
      const name = /pods\/(\w+)/.exec(url)?.[1];
      if (name) await client.delete(pods, { name, namespace }, { gracePeriodSeconds: 0 });
      if (name === "replaced") await addPod(name, "w2");
      return undefined;
    });
    await deleteNodeAndPods(slow, "w1");
    expect(await podNames()).toEqual(["replaced"]);
  });

  test("moves the node's volumes that outlive their pods", async () => {
    const { api, client, clientOf, addNode } = await newCluster();
    await establishCrd(api, "volumemoves.kubun.dev");
    await addNode(workerRecord("w1"));
    const capacity = { storage: "1Gi" };
    const accessModes = ["ReadWriteOnce" as const];
    const addVolume = async (name: string, spec: PersistentVolumeSpec = {}, ofClaim: KubeObject["metadata"] = {}) => {
      const claim = await client.create(persistentVolumeClaims, {
        metadata: { name, namespace, ...ofClaim },
        spec: { accessModes, resources: { requests: capacity } },
      });
      await client.create(persistentVolumes, {
        metadata: { name, annotations: { [localVolumeAnnotations.used]: "true" } },
        spec: {
          accessModes,
          capacity,
          csi: { driver: localVolumeDriver, volumeHandle: name },
          nodeAffinity: volumeNodeAffinityFor("w1"),
          persistentVolumeReclaimPolicy: "Delete",
          claimRef: { name, namespace, uid: claim.metadata.uid },
          ...spec,
        },
      });
    };
    await addVolume("bound");
    await addVolume("retained", { persistentVolumeReclaimPolicy: "Retain", claimRef: undefined });
    await addVolume("stateful", {}, ownedBy("StatefulSet"));
    await addVolume("uncontrolled", {}, ownedBy("Pod", false));
    await addVolume("ephemeral", {}, ownedBy("Pod"));
    await addVolume("elsewhere", { nodeAffinity: volumeNodeAffinityFor("w2") });
    await addVolume("foreign", { csi: { driver: "example.com", volumeHandle: "1" } });
    await addVolume("unclaimed", { claimRef: undefined });
    await addVolume("released", { claimRef: { namespace, name: "gone", uid: "1" } });
    await addVolume("reclaimed", { claimRef: { namespace, name: "bound", uid: "1" } });
    await addVolume("terminating");
    await client.delete(persistentVolumeClaims, { namespace, name: "terminating" });
    await addVolume("unused");
    await client.patch(persistentVolumes, { name: "unused" }, { metadata: { annotations: null } }, merge);
    await startVolumeMove(client, { volumeName: "elsewhere", sourceNodeName: "w2" });

    const departure = createLeaveClient({ client: clientOf(nodeUser("w1")), ...noHooks });
    expect(await departure.plan()).toMatchObject({
      volumes: ["default/bound", "retained", "default/stateful", "default/uncontrolled"],
      blockers: [{ what: expect.stringContaining("default/foreign") }],
    });
    expect((await findNode(client, "w1"))?.spec?.unschedulable).toBeUndefined();
    const moves = await departure.startMoves();
    expect(moves.map(({ spec }) => spec)).toEqual(
      ["bound", "retained", "stateful", "uncontrolled"].map((volumeName) => ({
        volumeName,
        sourceNodeName: "w1",
        force: true,
      })),
    );
    expect((await findNode(client, "w1"))?.spec?.unschedulable).toBe(true);
    expect(await departure.readMoves()).toMatchObject(moves);
  });

  test("keeps a volume move in progress, and replaces a finished move", async () => {
    const { api, client } = await newCluster();
    await establishCrd(api, "volumemoves.kubun.dev");
    const spec = { volumeName: "data", sourceNodeName: "w3" };
    const move = await client.create(volumeMoves, { metadata: { name: "data", finalizers: ["kubun.dev/test"] }, spec });
    expect(await startVolumeMove(client, spec)).toMatchObject(move);
    await api.call("PUT", `/apis/${move.apiVersion}/volumemoves/data/status`, { ...move, status: { phase: "Failed" } });
    expect((await startVolumeMove(client, spec)).metadata.uid).not.toBe(move.metadata.uid);
  });
});

test("deleting a Node removes a worker, but neither a server nor a worker that has rejoined", async () => {
  const cluster = await newCluster();
  const { world, storage, client, clientOf, addNode, beforeNextWrite } = cluster;
  for (const record of [serverRecord(1), ...["w1", "w2", "w3"].map((name) => workerRecord(name))])
    await addNode(record);
  await client.create(nodes, { metadata: { name: "former" } });
  await putRecord(storage, removedMemberKey("former"), { keys: [] });
  const watching = Promise.withResolvers<void>();
  const watcher = clientOf(admin, async (request) => {
    const response = await cluster.api.server.handle(request, admin);
    if (request.url.includes("watch=")) watching.resolve();
    return response;
  });
  const stop = removeWorkersOfDeletedNodes({ ...cluster, client: watcher });
  await watching.promise;
  for (const name of ["m1", "former", "w1"]) await client.delete(nodes, { name });
  await until(() => world.logs.length > 0);
  expect(world.logs).toEqual([
    { level: "info", message: "removed a worker because its Node was deleted", fields: { node: "w1" } },
  ]);
  expect(await readRecord(storage, removedMemberKey("former"))).toBeUndefined();

  const rejoined = workerRecord("w2", { zone: "new" });
  beforeNextWrite(() => putNodeRecord(storage, rejoined));
  await client.delete(nodes, { name: "w2" });
  await until(() => cluster.faults.txn === undefined);
  await world.settle();
  await electLeader(storage);
  await client.delete(nodes, { name: "w3" });
  await until(() =>
    world.logs.some(({ message, fields }) => message === "failed to remove a worker" && fields["node"] === "w3"),
  );
  stop();
  expect(await readNodeRecords(storage)).toEqual([serverRecord(1), rejoined, workerRecord("w3")]);
});

test("a new node creates a tainted Node, and waits for its pod CIDRs", async () => {
  const { world, client } = await newCluster();
  const node = { nodeName: "w1", labels: { a: "b" }, taints: [{ key: "gpu", effect: "NoExecute" }] } as const;
  await expect(requestPodCidr(world, client, node, AbortSignal.abort(new Error("stopped")))).rejects.toThrow("stopped");
  const requests = Promise.all([requestPodCidr(world, client, node), requestPodCidr(world, client, node)]);
  await until(() => world.pendingTimers === 2);
  const podCIDRs = ["10.42.1.0/24", "fd00::/64"];
  expect(await client.patch(nodes, { name: "w1" }, { spec: { podCIDR: podCIDRs[0], podCIDRs } }, merge)).toMatchObject({
    metadata: { labels: node.labels },
    spec: { taints: [...node.taints, { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" }] },
  });
  await world.advance(50);
  expect(await requests).toEqual([podCIDRs.join(), podCIDRs.join()]);
});

test("a joining node retries its pod CIDR request a limited number of times, but not after a rejection", async () => {
  const { world, clientOf, addNode, tick } = await newCluster();
  await addNode(workerRecord("w1"), { spec: { podCIDR: "10.42.1.0/24" } });
  const request = (intercept: () => Promise<Response | undefined>) =>
    requestPodCidr(world, clientOf(admin, intercept), { nodeName: "w1", labels: {}, taints: [] }).catch(String);
  const brokenFor = (count: number) =>
    request(async () => (count-- > 0 ? Promise.reject(new Error("ECONNRESET")) : undefined));
  expect((await Promise.all([brokenFor(1), tick(1_000)]))[0]).toBe("10.42.1.0/24");
  expect((await Promise.all([brokenFor(Infinity), tick(60_000)]))[0]).toContain("ECONNRESET");
  expect(await request(async () => statusResponse(403, "Forbidden"))).toContain("Forbidden");
});

test("each loss of Raft log entries is reported in one Event, as soon as the Node exists", async () => {
  const cluster = await newCluster();
  const { world, api, update, addNode } = cluster;
  const events = async () => {
    await world.advance(5_000);
    return (await api.call("GET", "/api/v1/events?fieldSelector=reason=DiskLostWrites")).body.items;
  };
  const stop = reportLostEntries({ ...cluster, nodeName: "m1" });
  update({ lostEntries: new Map([[1, 2]]) });
  await world.advance(5_000);
  await until(() => world.logs.length > 0);
  expect(world.logs).toMatchObject([
    { message: "failed to report lost log entries", fields: { error: expect.any(Error) } },
  ]);
  await addNode(serverRecord(1));
  await until(async () => (await events()).length > 0);
  await events();
  update({ lostEntries: new Map([[1, 5]]) });
  await until(async () => (await events()).length > 1);
  expect(await events()).toMatchObject(
    [2, 3].map((count) => ({
      type: "Warning",
      count: 1,
      source: { component: "agent", host: "m1" },
      involvedObject: { name: "m1" },
      message: `The disk of m1 has lost writes that it had confirmed as synced (log entries: ${count}). The leader has sent them again. Check the disk and its write cache.`,
    })),
  );
  stop();
  await until(() => world.pendingTimers === 0);
});
