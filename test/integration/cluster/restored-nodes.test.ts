import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { awaitingReconnectAnnotation } from "#api/kubun/index.ts";
import { findNode, RestoredNodes } from "#cluster/membership/index.ts";
import { withoutJitter } from "#lib/base/fake-world.ts";
import { untilAborted } from "#lib/base/index.ts";
import { nodeRecordKey, type RestoredNode, restoredNodeKey } from "#store/cluster/index.ts";
import { until } from "../../support/eventually.ts";
import { deleteRecord, putRecord, readRecord, workerRecord } from "../../support/node-records.ts";
import { statusResponse } from "../../support/status-response.ts";
import { admin } from "../apiserver/harness.ts";
import { useClusters } from "./harness.ts";

const newCluster = useClusters();
const { leases, persistentVolumes, persistentVolumeClaims } = resourceReferences;

/** `worker` responds to the offers of servers. */
async function setUp(worker: (request: Request) => Promise<Response> = async () => Response.json("accepted")) {
  const cluster = await newCluster();
  const { api, storage, client } = cluster;
  const world = withoutJitter(cluster.world);
  const offers: { readonly request: Request; readonly atMs: number }[] = [];
  const methods: string[] = [];
  let inFlight = 0;
  const taskClient = cluster.clientOf(admin, async (request) => {
    methods.push(request.method);
    if (request.url.endsWith("/leases/broken")) return statusResponse(500, "InternalError");
    if (request.url.includes("/proxy/")) {
      offers.push({ request, atMs: world.clock.monotonicMs() });
      return worker(request);
    }
    inFlight++;
    return api.server.handle(request, admin).finally(() => inFlight--);
  });
  const restore = (name: string, fields: Partial<RestoredNode> = {}) =>
    putRecord(storage, restoredNodeKey(name), {
      name,
      role: "worker",
      state: "awaited",
      revision: api.storage.revision,
      ...fields,
    });
  return {
    ...cluster,
    offers,
    methods,
    restore,
    task: new RestoredNodes({ ...cluster, client: taskClient, nodeName: "self" }),
    addRestored: async (name: string, fields: Partial<RestoredNode> = {}) => {
      await restore(name, fields);
      return cluster.addNode(workerRecord(name));
    },
    annotationOf: async (name: string) =>
      (await findNode(client, name))!.metadata.annotations?.[awaitingReconnectAnnotation],
    recordOf: (name: string) => readRecord(storage, restoredNodeKey(name)),
    /** Runs rounds of one second each. */
    rounds: async (count: number) => {
      for (let round = 0; round < count; round++) {
        await world.advance(1_000);
        await until(() => world.settle().then(() => inFlight === 0));
      }
    },
  };
}

test("a cluster that was not restored does not poll", async () => {
  const { task, world } = await setUp();
  await task.start();
  expect([world.pendingTimers, task.problem]).toEqual([0, undefined]);
});

test("an excluded node's Node and pods are deleted, but its volumes are kept", async () => {
  const { task, world, storage, client, addRestored, restore, addPod, podNames, recordOf } = await setUp();
  const {
    metadata: { uid = "" },
  } = await addRestored("excluded", { state: "excluded" });
  await addRestored("rejoined", { state: "excluded" });
  await addRestored("removed", { role: "other" });
  await restore("gone", { state: "excluded" });
  for (const name of ["excluded", "removed"]) await deleteRecord(storage, nodeRecordKey(name));
  for (const name of ["excluded", "gone", "rejoined", "removed"]) await addPod(name, name);
  const other = { apiVersion: "v1", kind: "Node", name: "other", uid: "1" };
  const metadata = { name: "data", ownerReferences: [other, { ...other, name: "excluded", uid }] };
  const capacity = { storage: "1Gi" };
  const accessModes = ["ReadWriteOnce" as const];
  const spec = { accessModes, capacity, hostPath: { path: "/data" } };
  await client.create(persistentVolumes, { metadata, spec });
  const unowned = await client.create(persistentVolumes, { metadata: { name: "unowned" }, spec });
  await client.create(persistentVolumeClaims, {
    metadata: { ...metadata, namespace: "default" },
    spec: { accessModes, resources: { requests: capacity } },
  });

  await task.start();
  expect(await podNames()).toEqual(["rejoined", "removed"]);
  expect([await findNode(client, "excluded"), await recordOf("excluded"), task.problem]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  const released = { metadata: { ownerReferences: [other] } };
  expect((await client.list(persistentVolumes)).items).toMatchObject([released, { metadata: unowned.metadata }]);
  expect((await client.list(persistentVolumeClaims)).items).toMatchObject([released]);
  expect(world.logs[0]).toMatchObject({
    message: "deleted a node excluded by the restore, and its pods",
    fields: { node: "excluded" },
  });
});

test("a Node is annotated until it sends a heartbeat to the new cluster", async () => {
  const { task, world, client, addRestored, restore, annotationOf, recordOf, rounds, offers, methods } = await setUp();
  const lease = { name: "m2", namespace: "kube-node-lease" };
  await client.create(leases, { metadata: lease });
  await addRestored("m2", { role: "server" });
  await addRestored("self", { role: "server" });
  await restore("deleted");
  await task.start();
  await rounds(1);
  expect([await annotationOf("m2"), await annotationOf("self")]).toEqual(["server", undefined]);
  expect(methods.filter((method) => method !== "GET")).toEqual(["PATCH"]);
  await client.patch(leases, lease, { spec: { holderIdentity: "m2" } }, { type: "merge" });
  await rounds(2);
  expect([await annotationOf("m2"), await recordOf("m2"), offers, world.pendingTimers]).toEqual([
    undefined,
    undefined,
    [],
    0,
  ]);
});

test("the new server list is sent only to registered workers, with backoff", async () => {
  const { task, world, storage, addRestored, rounds, offers, annotationOf } = await setUp();
  await addRestored("w1");
  await addRestored("w2");
  await deleteRecord(storage, nodeRecordKey("w2"));
  await task.start();
  await rounds(8);
  expect(offers.map(({ atMs }) => atMs)).toEqual([0, 1_000, 3_000, 7_000]);
  const { method, url } = offers[0]!.request;
  const { pathname, searchParams } = new URL(url);
  expect([method, pathname]).toEqual(["PUT", "/api/v1/nodes/w1/proxy/servers"]);
  expect(JSON.parse(searchParams.get("list")!)).toEqual([{ name: "m1", address: "192.0.2.1", port: 6443 }]);
  expect(await annotationOf("w1")).toBe("worker");
  task.stop();
  expect(world.pendingTimers).toBe(0);
});

test("the server list is not resent to a worker that stays with the original cluster", async () => {
  const { task, world, addRestored, rounds, offers, annotationOf } = await setUp(async () => Response.json("taken"));
  await addRestored("w1");
  await task.start();
  await rounds(3);
  expect([offers.length, await annotationOf("w1")]).toEqual([1, "taken"]);
  expect(world.logs).toMatchObject([
    { message: expect.stringContaining("staying with the original cluster"), fields: { node: "w1" } },
  ]);
});

test("an unanswered server list request is aborted after 15 seconds, or when the task stops", async () => {
  const { task, world, addRestored, rounds, offers } = await setUp(({ signal }) =>
    untilAborted(Promise.withResolvers<Response>().promise, signal),
  );
  const aborted = () => offers.map(({ request }) => request.signal.aborted);
  await addRestored("w1");
  await task.start();
  await rounds(14);
  expect(aborted()).toEqual([false]);
  await rounds(3);
  expect(aborted()).toEqual([true, false]);
  expect(world.logs).toMatchObject([{ message: "failed to send the new servers to a worker", fields: { node: "w1" } }]);
  task.stop();
  expect(aborted()).toEqual([true, true]);
});

test("a failure is reported and retried, and does not block other nodes", async () => {
  const { task, faults, addRestored, rounds, annotationOf } = await setUp();
  for (const name of ["broken", "w1"]) await addRestored(name);
  faults.range = () => Promise.reject(new Error("closed"));
  await task.start();
  expect(task.problem).toEqual({ code: "RestoreIncomplete", detail: "closed" });
  delete faults.range;
  await rounds(1);
  expect(task.problem?.detail).toBe("failed to update the Node broken after the restore: InternalError");
  expect(await annotationOf("w1")).toBe("worker");
});
