/** The collectors of dependents, namespace contents and pods, one reconciliation at a time. */
import { describe, expect, test } from "bun:test";
import { type DiscoveredResource, resourceReferences } from "#api/client/index.ts";
import { type KubeObject, outOfServiceTaint } from "#api/index.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { garbageCollector } from "#control/controllers/garbage-collector/controller.ts";
import { namespaceController } from "#control/controllers/namespace/controller.ts";
import { podGarbageCollector } from "#control/controllers/pod-gc/controller.ts";
import type { KindSubscriber } from "#control/controllers/shared/served-kinds.ts";
import { newDeployment } from "./cluster.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import { apiErrorResponse, nodeOf, podOf, terminating } from "./storage-objects.ts";

const { configMaps, deployments, events, namespaces, nodes, pods, secrets, serviceAccounts } = resourceReferences;
const api = new SharedApiServer();
const held = { finalizers: ["example.com/hold"] };

describe("the garbage collector", () => {
  const allVerbs = ["delete", "list", "watch", "patch"];
  const served = (resource: object, verbs: readonly string[] = allVerbs) =>
    ({ ...resource, verbs }) as DiscoveredResource;
  const servedDeployments = served(deployments);
  const referenceTo = ({ apiVersion, kind, metadata }: KubeObject): OwnerReference => ({
    apiVersion: apiVersion!,
    kind: kind!,
    name: metadata.name!,
    uid: metadata.uid!,
    blockOwnerDeletion: true,
  });
  const gone = { apiVersion: "v1", kind: "Secret", name: "gone", uid: "gone" };
  const add = async (name: string, ownerReferences: OwnerReference[] = [], metadata: object = {}) =>
    referenceTo(await api.add(secrets, { metadata: { name, ownerReferences, ...metadata } }));
  const remove = (name: string, propagationPolicy: "Background" | "Foreground" | "Orphan") =>
    api.client.delete(secrets, { namespace: "default", name }, { propagationPolicy });
  const ownersOf = async (name: string) => (await api.get(secrets, name)).metadata.ownerReferences;

  async function start(all = [served(secrets), served(nodes), servedDeployments]) {
    let kinds!: KindSubscriber;
    const follow = (follower: KindSubscriber) => {
      kinds = follower;
    };
    const collector = new ControllerStepper(api, garbageCollector, {}, { ready: Promise.resolve(), follow });
    for (const kind of all) kinds.added(kind);
    await collector.parts.watches[0]!.synced;
    return { collector, kinds };
  }

  test("deletes the descendants of a deleted owner, unless they have another owner", async () => {
    const owner = await add("a");
    const other = await add("b");
    await add("grandchild", [await add("child", [owner])]);
    await add("shared", [owner, other]);
    const { collector } = await start();
    expect(await collector.sync()).toEqual([]);
    collector.intercept = (line) =>
      line.startsWith("GET") && apiErrorResponse(500, "an observed deletion needs no lookup");
    await remove("a", "Background");
    await collector.settle();
    expect([await api.names(secrets), await ownersOf("shared")]).toEqual([["b", "shared"], [other]]);
  });

  test("collects objects whose owners were deleted before it started", async () => {
    const owner = await add("a");
    await add("child", [owner]);
    const orphan = await add("orphan", [owner, gone]);
    const { collector } = await start();
    await collector.sync();
    const queued: string[] = [];
    const stop = collector.parts.watches[0]!.start((uid) => void queued.push(uid));
    stop();
    await remove("a", "Background");
    await collector.sync();
    expect(queued).toEqual([orphan.uid]);
  });

  test("deletes non-blocking dependents in the foreground, although another finalizer keeps the owner", async () => {
    await add("child", [{ ...(await add("a", [], held)), blockOwnerDeletion: false }]);
    const { collector } = await start();
    await collector.settle();
    await remove("a", "Foreground");
    await collector.settle();
    expect(await api.names(secrets)).toEqual(["a (terminating)"]);
  });

  test("a wrong reference to an unwatched owner does not delete its real dependents", async () => {
    const owner = referenceTo(await api.add(configMaps, { metadata: { name: "owner" } }));
    await add("foreign", [owner], { namespace: "kube-public" });
    const { collector } = await start([served(secrets), served(configMaps, ["get"])]);
    await collector.settle();
    await add("child", [owner]);
    await collector.settle();
    expect(await api.names(secrets)).toEqual(["child"]);
  });

  test("keeps the orphan finalizer until a new kind has been listed", async () => {
    const { uid } = await add("a");
    const { collector, kinds } = await start();
    await remove("a", "Orphan");
    await collector.sync();
    kinds.added(served(configMaps));
    expect([await collector.reconcileStale(uid), collector.writes]).toEqual([{ requeueAfterMs: 250 }, []]);
  });

  test("orphans dependents before it removes the owner's finalizer", async () => {
    const other = await add("other");
    await add("child", [await add("owner", [], held), other]);
    await remove("owner", "Orphan");
    const { collector } = await start();
    await collector.reconcile((await api.get(secrets, "owner")).metadata.uid);
    expect(collector.writes).toEqual(["PATCH secrets/child", "PATCH secrets/owner"]);
    expect(await ownersOf("child")).toEqual([other]);
    expect((await api.get(secrets, "owner")).metadata).toMatchObject(held);
  });

  test("deletes dependents first in foreground deletion, and ignores other namespaces", async () => {
    const owner = await add("owner");
    await add("grandchild", [await add("child", [owner])], held);
    await add("foreign", [owner], { namespace: "kube-public", ...held });
    const { collector } = await start();
    expect(await collector.settle()).toEqual(["DELETE secrets/foreign"]);
    await remove("owner", "Foreground");
    expect(await collector.settle()).toEqual(["DELETE secrets/child", "DELETE secrets/grandchild"]);
    await api.patch(secrets, "grandchild", { metadata: { finalizers: null } });
    expect(await collector.settle()).toEqual(["PATCH secrets/child", "PATCH secrets/owner"]);
    expect(await api.names(secrets)).toEqual(["foreign (terminating)"]);
  });

  test("breaks an ownership cycle", async () => {
    const second = await add("b", [await add("a")]);
    await add("c", [second]);
    await api.patch(secrets, "a", { metadata: { ownerReferences: [second] } });
    await remove("a", "Foreground");
    await (await start()).collector.settle();
    expect(await api.names(secrets)).toEqual([]);
  });

  test.each(["orphan", "foregroundDeletion"])(
    "honors the finalizer %s only when it deletes the object",
    async (finalizer) => {
      const owner = await add("owner", [], { finalizers: [finalizer] });
      await add("child", [owner]);
      const { collector } = await start();
      expect(await collector.settle()).toEqual([]);
      await api.patch(secrets, "owner", { metadata: { ownerReferences: [gone] } });
      await collector.reconcile(owner.uid);
      expect((await api.get(secrets, "owner")).metadata.finalizers).toEqual([finalizer]);
      await collector.settle();
      expect(await api.names(secrets)).toEqual(finalizer === "orphan" ? ["child"] : []);
    },
  );

  test("keeps the dependents of a terminating owner until foreground deletion starts", async () => {
    await add("child", [await add("owner", [], { ...held, ...terminating })]);
    const { collector } = await start();
    expect(await collector.settle()).toEqual([]);
    await remove("owner", "Foreground");
    expect(await collector.settle()).toContain("DELETE secrets/child");
  });

  test("identifies an owner by its UID and kind, and keeps objects with unresolvable owners", async () => {
    const owner = await add("owner");
    await add("old-uid", [{ ...owner, uid: "old" }]);
    await add("wrong-kind", [{ ...owner, kind: "Node" }]);
    await add("unknown-kind", [{ ...owner, apiVersion: "example.com/v1" }]);
    await add("of-gone-app", [{ ...gone, uid: "app", apiVersion: "apps/v1", kind: "Deployment" }]);
    const node = await api.add(nodes, { metadata: { name: "m1", ownerReferences: [gone] } });
    await add("of-node", [referenceTo(node)]);
    await (await start()).collector.settle();
    expect([await api.names(secrets), await api.names(nodes)]).toEqual([["of-node", "owner", "unknown-kind"], ["m1"]]);
  });

  test("deletes nothing until the API server confirms that an unseen owner is gone", async () => {
    const { uid } = await add("child", [gone]);
    const { collector } = await start();
    const lookUp = (response: Response) => {
      collector.intercept = (line) => line === "GET secrets/gone" && response;
      return collector.reconcile(uid);
    };
    expect(await lookUp(Response.json({ metadata: gone }))).toEqual({ requeueAfterMs: 30_000 });
    await expect(lookUp(apiErrorResponse(500, "InternalError"))).rejects.toThrow("InternalError");
    // This 404 names no object, so it means that the kind is not served.
    expect(await lookUp(apiErrorResponse(404, "NotFound"))).toBeUndefined();
    expect(await api.names(secrets)).toEqual(["child"]);
    await lookUp(Response.json({ metadata: { ...gone, ...terminating, finalizers: ["foregroundDeletion"] } }));
    expect(await api.names(secrets)).toEqual([]);
  });

  test("looks up a missing owner once, and polls only for unseen owners", async () => {
    const owner = await add("owner");
    const first = await add("first", [owner, gone]);
    const second = await add("second", [owner, gone]);
    const third = await add("third", [owner, { ...gone, uid: "unseen" }]);
    const { collector } = await start();
    expect(await collector.reconcile(first.uid)).toBeUndefined();
    collector.intercept = (line) => line.startsWith("GET") && apiErrorResponse(500, "InternalError");
    await collector.reconcile(second.uid);
    collector.intercept = () => Response.json({ metadata: { uid: "unseen" } });
    expect(await collector.reconcile(third.uid)).toEqual({ requeueAfterMs: 30_000 });
  });

  test("keeps an adopted object despite a stale informer", async () => {
    const { uid } = await add("child", [gone]);
    const { collector } = await start();
    await collector.sync();
    await api.patch(secrets, "child", { metadata: { ownerReferences: [await add("owner")] } });
    await expect(collector.reconcileStale(uid)).rejects.toMatchObject({ reason: "Conflict" });
  });

  test.each<[string, () => Promise<unknown>]>([
    ["adopted", async () => api.patch(secrets, "child", { metadata: { ownerReferences: [await add("owner")] } })],
    ["deleted", () => remove("child", "Background")],
  ])("skips an object that is %s during the owner lookup", async (_, change) => {
    const { uid } = await add("child", [gone]);
    const { collector } = await start();
    collector.intercept = () => change().then(() => collector.sync());
    await collector.reconcile(uid);
    expect(collector.writes).toEqual([]);
    expect(await collector.reconcile(uid)).toBeUndefined();
  });

  test("keeps the dependents of a kind that is no longer served, and checks them when it returns", async () => {
    const app = referenceTo(await api.add(deployments, newDeployment("app", 1)));
    const { collector, kinds } = await start();
    await collector.settle();
    kinds.removed!(servedDeployments, Promise.resolve());
    await add("child", [app]);
    await add("orphan", [{ ...app, uid: "old" }]);
    await add("shared", [await add("owner"), { ...app, uid: "old" }]);
    expect(await collector.settle()).toEqual([]);
    kinds.added(served(deployments));
    kinds.removed!(servedDeployments, Promise.resolve());
    await collector.world.settle();
    expect((await collector.settle()).sort()).toEqual(["DELETE secrets/orphan", "PATCH secrets/shared"]);
  });

  test("stops tracking the objects of a kind that is no longer served", async () => {
    const { metadata } = await api.add(deployments, {
      ...newDeployment("app", 1),
      metadata: { name: "app", ownerReferences: [gone] },
    });
    const { collector, kinds } = await start();
    await collector.sync();
    kinds.removed!(servedDeployments, Promise.resolve());
    await collector.reconcile(metadata.uid);
    expect(collector.writes).toEqual([]);
  });

  test("ignores Events, and kinds that it cannot watch", async () => {
    const metadata = { name: "orphan", ownerReferences: [gone] };
    await api.add(events, { metadata, involvedObject: { namespace: "default" } });
    await api.add(configMaps, { metadata });
    const { collector } = await start([served(secrets), served(events), served(configMaps, ["delete", "list"])]);
    expect(await collector.settle()).toEqual([]);
  });
});

describe("the namespace controller", () => {
  const namespace = "shop";
  const problems = async () =>
    (await api.get(namespaces, namespace))
      .status!.conditions!.filter(({ status }) => status === "True")
      .map(({ message }) => message);

  async function start(finalizers = ["kubernetes"]) {
    // test/integration/undelete covers what is saved before the deletion.
    const annotations = { "kubun.dev/deletion-retention": "off" };
    await api.client.patch(namespaces, { name: "kube-system" }, { metadata: { annotations } }, { type: "merge" });
    await api.add(namespaces, { metadata: { name: namespace }, spec: { finalizers } });
    await api.add(secrets, { metadata: { namespace, name: "own" } });
    await api.add(secrets, { metadata: { name: "foreign" } });
    return new ControllerStepper(api, namespaceController);
  }
  const remove = () => api.client.delete(namespaces, { name: namespace });

  test("deletes pods first, then the rest, and only in a terminating namespace", async () => {
    const controller = await start();
    await api.add(nodes, nodeOf("m1"));
    await api.add(serviceAccounts, { metadata: { namespace, name: "default" } });
    expect(await controller.settle()).toEqual([]);
    await api.add(pods, podOf("web", [], { metadata: { namespace } }));
    expect(await controller.sync()).toEqual([]);
    await remove();
    expect((await controller.reconcile(namespace))?.requeueAfterMs).toBeGreaterThan(0);
    expect(controller.writes).toEqual(["DELETE pods", "PUT namespaces/shop/status"]);
    expect(await problems()).toEqual(["Some resources are remaining: pods. has 1 resource instances"]);
    expect(await controller.settle()).not.toContain("PUT namespaces/shop/status");

    await api.client.delete(pods, { namespace, name: "web" }, { gracePeriodSeconds: 0 });
    expect((await controller.settle()).filter((line) => /^DELETE (pods|secrets|nodes)$|finalize/.test(line))).toEqual([
      "DELETE pods",
      "DELETE secrets",
      "PUT namespaces/shop/finalize",
    ]);
    expect([await api.names(secrets), await api.names(nodes)]).toEqual([["foreign"], ["m1"]]);
    await expect(api.get(namespaces, namespace)).rejects.toMatchObject({ reason: "NotFound" });
  });

  test("reports errors and finalizers, and deletes the other objects", async () => {
    const controller = await start();
    for (const name of ["a", "b"]) await api.add(configMaps, { metadata: { namespace, name, ...held } });
    controller.intercept = (line) => line === "DELETE jobs" && apiErrorResponse(403, "Forbidden");
    await remove();
    await controller.reconcile(namespace);
    expect(await problems()).toEqual([
      "Failed to delete all resource types, 1 remaining: Forbidden",
      "Some resources are remaining: configmaps. has 2 resource instances",
      "Some content in the namespace has finalizers remaining: example.com/hold in 2 resource instances",
    ]);
    expect(await api.names(secrets)).toEqual(["foreign"]);
  });

  test("makes less than a request per second while it is stuck, and checks every kind before it finishes", async () => {
    const controller = await start();
    await api.add(configMaps, { metadata: { namespace, name: "stuck", ...held } });
    await remove();
    let requests = 0;
    controller.intercept = () => requests++;
    for (let elapsedMs = 0; elapsedMs < 600_000;) {
      const delayMs = (await controller.reconcile(namespace))!.requeueAfterMs!;
      await controller.world.advance(delayMs);
      elapsedMs += delayMs;
      expect(requests).toBeLessThan(600);
    }
    await api.client.patch(
      configMaps,
      { namespace, name: "stuck" },
      { metadata: { finalizers: null } },
      { type: "merge" },
    );
    await controller.reconcile(namespace);
    expect(controller.writes).toEqual(expect.arrayContaining(["DELETE secrets", "PUT namespaces/shop/finalize"]));
  });

  test("deletes objects individually if deletecollection is unsupported, and waits for a stale API group", async () => {
    const controller = await start();
    const resources = [
      { resource: "secrets", responseKind: { kind: "Secret" }, scope: "Namespaced", verbs: ["delete", "list"] },
    ];
    const groups = new Map<string, object>([
      ["GET /api", { metadata: {}, versions: [{ version: "v1", resources }] }],
      ["GET /apis", { metadata: { name: "example.com" }, versions: [{ version: "v1", freshness: "Stale" }] }],
    ]);
    controller.intercept = (line) =>
      groups.has(line) && Response.json({ kind: "APIGroupDiscoveryList", items: [groups.get(line)] });
    await remove();
    expect((await controller.settle()).filter((line) => !line.endsWith("status"))).toEqual(["DELETE secrets/own"]);
    expect(await problems()).toEqual([
      "Discovery failed for some groups, 1 failing: example.com/v1: stale GroupVersion discovery: example.com/v1",
    ]);
  });

  test("removes only its own finalizer, and then stops", async () => {
    const controller = await start(["kubernetes", ...held.finalizers]);
    await remove();
    await controller.reconcile(namespace);
    expect((await api.get(namespaces, namespace)).spec).toEqual(held);
    expect(await controller.settle()).toEqual([]);
  });
});

describe("the pod garbage collector", () => {
  test("fails and deletes the pods of a node that has been missing for 40 s", async () => {
    await api.add(nodes, nodeOf("m1"));
    await api.add(pods, podOf("running", [], { metadata: held }));
    await api.add(pods, podOf("unscheduled", [], { spec: { nodeName: "" } }));
    const collector = new ControllerStepper(api, podGarbageCollector);
    await collector.sync();
    await collector.world.advance(60_000);
    await api.remove(nodes, "m1");
    expect(await collector.sync()).toEqual(["cluster"]);
    await collector.world.advance(39_999);
    await api.add(pods, podOf("done", [], { status: { phase: "Succeeded" } }));
    expect([await collector.reconcile("cluster"), collector.writes]).toEqual([{ requeueAfterMs: 20_000 }, []]);
    await collector.world.advance(1);
    await collector.reconcile("cluster");
    expect(collector.writes).toEqual([
      "DELETE pods/done",
      expect.stringContaining("pods/running/status"),
      "DELETE pods/running",
    ]);
    expect(await api.get(pods, "running")).toMatchObject({
      metadata: { deletionGracePeriodSeconds: 0 },
      status: {
        phase: "Failed",
        conditions: [{ type: "DisruptionTarget", reason: "DeletionByPodGC", message: "PodGC: node no longer exists" }],
      },
    });
  });

  test("keeps the pods of a node that its informer has not seen, and restarts the quarantine", async () => {
    await api.add(pods, podOf("web", []));
    const collector = new ControllerStepper(api, podGarbageCollector);
    expect(await collector.sync()).toEqual(["cluster"]);
    await collector.world.advance(60_000);
    await api.add(nodes, nodeOf("m1"));
    await collector.reconcileStale("cluster");
    await collector.settle();
    await api.remove(nodes, "m1");
    await collector.settle();
    expect(await api.names(pods)).toEqual(["web"]);
  });

  test("deletes a pod that is bound to an unknown node, but only after it has marked the pod", async () => {
    await api.add(pods, podOf("web", [], { spec: { nodeName: "" } }));
    const collector = new ControllerStepper(api, podGarbageCollector, { orphanedPodQuarantineMs: 1_000 });
    await collector.settle();
    const metadata = { namespace: "default", name: "web" };
    await api.client.createSubresource(pods, metadata, "binding", {
      apiVersion: "v1",
      kind: "Binding",
      metadata,
      target: { name: "unknown" },
    });
    await collector.sync();
    await collector.world.advance(1_000);
    collector.intercept = (line) => line.endsWith("/status") && apiErrorResponse(409, "Conflict");
    await collector.reconcile("cluster");
    expect(await api.names(pods)).toEqual(["web"]);
    collector.intercept = () => undefined;
    await collector.reconcile("cluster");
    expect(await api.names(pods)).toEqual([]);
  });

  test("force-deletes terminating pods as soon as their node is out of service", async () => {
    await api.add(nodes, nodeOf("m1", false));
    const collector = new ControllerStepper(api, podGarbageCollector);
    await collector.settle();
    await api.add(pods, podOf("first", [], { metadata: terminating }));
    await api.patch(nodes, "m1", { spec: { unschedulable: true } });
    expect(await collector.sync()).toEqual([]);
    await api.patch(nodes, "m1", {
      spec: { taints: ["other", outOfServiceTaint].map((key) => ({ key, effect: "NoExecute" })) },
    });
    expect(await collector.settle()).toEqual(["PUT pods/first/status", "DELETE pods/first"]);
    await api.add(pods, podOf("running", []));
    expect(await collector.sync()).toEqual([]);
    await api.add(pods, podOf("second", [], { metadata: terminating }));
    await collector.settle();
    expect(await api.names(pods)).toEqual(["running"]);
  });

  test("fails a terminating pod that was never scheduled, so that its Job can count it", async () => {
    await api.add(
      pods,
      podOf("pending", [], { metadata: { ...held, ...terminating }, spec: { nodeName: "" }, status: {} }),
    );
    await new ControllerStepper(api, podGarbageCollector).settle();
    expect((await api.get(pods, "pending")).status!.phase).toBe("Failed");
  });

  test("deletes terminated pods over the threshold, but never a recreated pod with the same name", async () => {
    await api.add(nodes, nodeOf("m1"));
    for (const name of ["a", "b", "c"]) await api.add(pods, podOf(name, [], { status: { phase: "Failed" } }));
    expect(await new ControllerStepper(api, podGarbageCollector, { terminatedPodThreshold: 4 }).settle()).toEqual([]);
    const collector = new ControllerStepper(api, podGarbageCollector, { terminatedPodThreshold: 1 });
    await collector.sync();
    await api.remove(pods, "a");
    await api.add(pods, podOf("a", []));
    await collector.reconcileStale("cluster");
    expect(await api.names(pods)).toEqual(["a", "c"]);
  });
});

test("a stale informer does not make the namespace controller empty a recreated namespace", async () => {
  await api.add(namespaces, { metadata: { name: "reused", ...terminating } });
  const controller = new ControllerStepper(api, namespaceController);
  controller.intercept = (line) => line === "DELETE secrets" && apiErrorResponse(405, "MethodNotAllowed");
  await controller.reconcile("reused");
  await api.add(namespaces, { metadata: { name: "reused" } });
  await controller.reconcileStale("reused");
  expect(controller.writes).toEqual([]);
});

test("pod GC deletes evicted pods first, and continues after a failure", async () => {
  const evicted = { status: { phase: "Failed", reason: "Evicted" } };
  await api.add(pods, podOf("a", [], { status: { phase: "Succeeded" } }));
  for (const name of ["b", "c"]) await api.add(pods, podOf(name, [], evicted));
  const collector = new ControllerStepper(api, podGarbageCollector, { terminatedPodThreshold: 1 });
  collector.intercept = (line) => line === "DELETE pods/b" && apiErrorResponse(403, "Forbidden");
  await collector.reconcile("cluster");
  expect(await api.names(pods)).toEqual(["a", "b"]);
});
