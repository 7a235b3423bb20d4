/** Tests a kubelet that starts from an offline cache, especially a stale one. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  type CacheFiles,
  type OfflineCacheSection,
  type ConnectivityState,
  OfflineCache,
  withCache,
} from "#node/offline-mode/index.ts";
import { nodeName, startKubelet } from "./harness.ts";
import { container, containerNamesInState, deleteTestPod, containerStatusByName } from "./pods.ts";

const { configMaps, nodes, pods, secrets } = resourceReferences;

async function startNode() {
  const disk = { texts: new Map<OfflineCacheSection, string | undefined>(), writes: 0, isBehind: false, isFull: false };
  const files: CacheFiles = {
    read: async (part) => disk.texts.get(part),
    async write(part, text) {
      disk.writes++;
      if (part === "snapshot" && disk.isBehind) return;
      disk.texts.set(part, disk.isFull ? undefined : text);
      if (disk.isFull && text !== undefined) throw new Error("the disk is full");
    },
  };
  let state: ConnectivityState = { type: "connected", owner: "test" };
  let cache: OfflineCache | undefined;
  const t = await startKubelet({
    async atEachStart({ clock }, client) {
      await cache?.stop();
      cache = new OfflineCache({ clock, nodeName, files, checkLink: () => undefined });
      await cache.setState(state);
      return { client: withCache(client, cache), offlineCache: cache };
    },
  });
  await t.client.create(configMaps, {
    metadata: { namespace: "default", name: "kube-root-ca.crt" },
    data: { "ca.crt": "" },
  });
  const pass = async (seconds: number): Promise<void> => {
    const endMs = t.world.clock.now() + seconds * 1000;
    await t.eventually(() => t.world.advance(100).then(() => t.world.clock.now() >= endMs));
  };
  return {
    t,
    disk,
    pass,
    problem: () => cache!.problem,
    running: async () => (await containerNamesInState(t, "running")).sort(),
    async run(...[name, spec, metadata]: Parameters<typeof t.createPod>) {
      await t.createPod(name, { containers: [container(name)], ...spec }, metadata);
      await t.untilPhase(name, "Running");
      await pass(3);
    },
    /** With `losesRecords`, a power cut has also destroyed the runtime's records. */
    async startOffline({ losesRecords = false } = {}) {
      t.isLost = () => true;
      await t.kubelet.stop();
      for (const { id } of losesRecords ? await t.runtime.listSandboxes() : []) await t.runtime.removeSandbox(id);
      state = { ...state, type: "offline" };
      await t.restart();
      await pass(40);
    },
    async reconnect() {
      t.isLost = () => false;
      await cache!.setState((state = { ...state, type: "connected" }));
    },
    [Symbol.asyncDispose]: () => t[Symbol.asyncDispose](),
  };
}

test("a stale offline cache does not stop newer pods or containers", async () => {
  await using node = await startNode();
  const { t } = node;
  await node.run("old", {});
  node.disk.isBehind = true;
  await node.run("new", {});
  const patch = { spec: { containers: [{ name: "old", image: "docker.io/library/busybox:1.36" }] } };
  await t.client.patch(pods, { namespace: "default", name: "old" }, patch, { type: "strategic" });
  await t.until(
    "old",
    (pod) => containerStatusByName(pod, "old")?.restartCount === 1 && containerStatusByName(pod, "old")!.ready,
  );
  const before = await t.runtime.listContainers();
  await node.startOffline();
  expect(await t.runtime.listContainers()).toEqual(before);

  await t.client.delete(pods, { namespace: "default", name: "new" }, { gracePeriodSeconds: 0 });
  await node.reconnect();
  await t.eventually(() => node.pass(1).then(async () => (await node.running()).length === 1));
  expect(await t.runtime.listContainers()).toEqual(before.filter(({ name }) => name === "old"));
});

test("a stale offline cache restarts neither deleted pods nor pods whose completion was not reported", async () => {
  await using node = await startNode();
  const { t } = node;
  await node.run("job", { restartPolicy: "Never" });
  await node.run("deleted", {});
  await node.run("web", { automountServiceAccountToken: true });
  node.disk.isBehind = true;
  await deleteTestPod(t, "deleted");
  await t.until("deleted", (pod) => pod === undefined);
  t.isLost = () => true;
  t.runtime.exit((await t.runtime.listContainers()).find(({ name }) => name === "job")!.id, 0);
  await node.pass(1);
  await node.startOffline({ losesRecords: true });
  expect(await node.running()).toEqual(["web"]);
});

test.each([
  [{}, ["pinned"]],
  [{ "kubun.dev/keep-pods": "true" }, ["movable", "pinned"]],
])("an offline node with the labels %j starts the StatefulSet pods %j", async (labels, expected) => {
  await using node = await startNode();
  await node.t.client.patch(nodes, { name: nodeName }, { metadata: { labels } }, { type: "merge" });
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "StatefulSet", name: "db", uid: "1", controller: true }];
  await node.run("movable", {}, { ownerReferences });
  await node.run("pinned", { nodeSelector: { "kubernetes.io/hostname": nodeName } }, { ownerReferences });
  await node.run("fenced", {}, { ownerReferences, annotations: { "kubun.dev/fence-after": "10m" } });
  await node.startOffline({ losesRecords: true });
  expect(await node.running()).toEqual(expected);
});

test("an idle node writes nothing, and cached Secrets and tokens are deleted with their pod", async () => {
  await using node = await startNode();
  const { t, disk } = node;
  await t.client.create(secrets, { metadata: { namespace: "default", name: "key" }, data: { key: "c2VzYW1l" } });
  await node.run("web", { imagePullSecrets: [{ name: "key" }], automountServiceAccountToken: true });
  const found = () => ["c2VzYW1l", "TokenRequest"].map((text) => disk.texts.get("snapshot")!.includes(text));
  const { writes } = disk;
  await node.pass(400);
  expect([disk.writes, found()]).toEqual([writes, [true, true]]);
  await deleteTestPod(t, "web");
  await t.until("web", (pod) => pod === undefined);
  await node.pass(35);
  expect(found()).toEqual([false, false]);
});

test("a full disk blocks no deletion, and is reported as a problem until space is freed", async () => {
  await using node = await startNode();
  await node.run("web", {});
  await node.run("deleted", {});
  node.disk.isFull = true;
  await deleteTestPod(node.t, "deleted");
  await node.t.until("deleted", (pod) => pod === undefined);
  await node.pass(3);
  expect(node.problem()?.detail).toContain("the disk is full");
  node.disk.isFull = false;
  await node.pass(35);
  await node.startOffline({ losesRecords: true });
  expect([node.problem(), await node.running()]).toEqual([undefined, ["web"]]);
});
