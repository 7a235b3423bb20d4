/** Tests kubelet eviction under node pressure. */
import { describe, expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { nodeName, startKubelet, type TestKubelet } from "./harness.ts";

const gibibyte = 2 ** 30;
const minuteMs = 60_000;

const condition = async ({ client }: TestKubelet, type: string) => {
  const node = await client.get(resourceReferences.nodes, { name: nodeName });
  return node.status?.conditions?.find((each) => each.type === type)?.status;
};

/** Returns the ID of the pod's only container. */
async function containerOf({ runtime }: TestKubelet, { metadata }: Pod): Promise<string> {
  const sandbox = (await runtime.listSandboxes()).find(({ podUid }) => podUid === metadata.uid);
  return (await runtime.listContainers()).find(({ sandboxId }) => sandboxId === sandbox!.id)!.id;
}

const images = async ({ runtime }: TestKubelet) => (await runtime.images.list()).flatMap(({ repoTags }) => repoTags);

describe("eviction", () => {
  test.each([
    ["imagefs.available", 0.16, "below 16.11 GB"],
    ["nodefs.inodesFree", 0.08, "inodes"],
  ] as const)("DiskNearlyFull is reported when %s falls to %d, until space is freed", async (signal, share, text) => {
    await using node = await startKubelet();
    node.runtime.setAvailable(signal, share);
    await node.world.advance(5_000);
    expect(node.kubelet.problems()).toEqual([{ code: "DiskNearlyFull", detail: expect.stringContaining(text) }]);
    expect(await condition(node, "DiskPressure")).toBe("False");
    node.runtime.setAvailable(signal, 0.21);
    await node.world.advance(5_000);
    expect(node.kubelet.problems()).toEqual([]);
  });

  test("the warning names what fills the disk", async () => {
    const otherDirectories = [
      { name: "the store", path: "/data/member" },
      { name: "backups", path: "/data/backups" },
    ];
    await using node = await startKubelet({ otherDirectories });
    const { diskUsage } = node.host;
    node.host.diskUsage = (path, options) =>
      path === "/data/backups" ? Promise.reject(new Error("EIO")) : diskUsage(path, options);
    node.host.setDiskUsage("/data/member", { bytes: 2e9, inodes: 1 });
    await node.createPod("hog", {});
    await node.world.advance(5_000);
    node.runtime.setAvailable("imagefs.available", 0.16);
    await node.world.advance(5_000);
    node.kubelet.problems();
    await node.world.advance(5_000);
    expect(node.kubelet.problems()[0]!.detail).toMatch(
      /largest: the store \(2.*image \S*busybox.*; failed to measure backups$/,
    );
  });

  test("disk pressure removes unused images, then evicts the largest consumer, and rejects new pods", async () => {
    await using node = await startKubelet({ simulation: { images: ["busybox:1.36", "unused:1"] } });
    const { runtime, world } = node;
    const quiet = await node.createPod("quiet", {});
    const hog = await node.createPod("hog", {});
    for (const name of ["quiet", "hog"]) await node.untilPhase(name, "Running");
    runtime.setUsage(await containerOf(node, quiet), { bytes: 1_000_000 });
    runtime.setUsage(await containerOf(node, hog), { bytes: 90 * gibibyte });
    expect(await condition(node, "DiskPressure")).toBe("False");

    runtime.setAvailable("nodefs.available", 0.05);
    // As on a real disk, space is freed when the container is removed, not when it exits.
    runtime.onChange(() => {
      if (runtime.calls["removeContainer"]) runtime.setAvailable("nodefs.available", 0.95);
    });
    const { status } = await node.untilPhase("hog", "Failed");
    const message =
      "The node was low on resource: ephemeral-storage. Threshold quantity: 10Gi, available: 5Gi. " +
      "Container app was using 90Gi, request is 0, has larger consumption of ephemeral-storage. ";
    expect(status).toMatchObject({ reason: "Evicted", message });
    const metrics = await node.kubelet.api.handle(new Request("https://kubelet/metrics"), { type: "apiServer" });
    expect(await metrics.text()).toContain('kubelet_evictions{eviction_signal="nodefs.available"} 1\n');
    expect(status?.conditions).toContainEqual(
      expect.objectContaining({ type: "DisruptionTarget", status: "True", reason: "TerminationByKubelet", message }),
    );
    expect(await node.events("hog")).toContain(`Evicted: ${message}`);
    expect(await images(node)).toEqual(["busybox:1.36"]);
    expect(await condition(node, "DiskPressure")).toBe("True");

    expect(status?.containerStatuses?.[0]?.state?.terminated?.reason).toBe("Error");

    await node.createPod("late", {});
    const late = await node.untilPhase("late", "Failed");
    expect(late.status).toMatchObject({
      reason: "Evicted",
      message: "Pod was rejected: The node had condition: [DiskPressure]. ",
    });
    await node.createPod("critical", { priorityClassName: "system-node-critical" });
    await node.untilPhase("critical", "Running");

    await world.advance(4 * minuteMs);
    expect(await condition(node, "DiskPressure")).toBe("True");
    await world.advance(2 * minuteMs);
    await node.eventually(async () => (await condition(node, "DiskPressure")) === "False");
    await node.createPod("later", {});
    await node.untilPhase("later", "Running");
    expect((await node.pod("quiet"))?.status?.phase).toBe("Running");
  });

  test("no pod is evicted if image GC frees enough space, and a pending pod's image is kept", async () => {
    await using node = await startKubelet({ simulation: { images: ["busybox:1.36", "unused:1", "later:1"] } });
    await node.createPod("web", {});
    await node.untilPhase("web", "Running");
    const volumes = [{ name: "settings", configMap: { name: "missing" } }];
    const volumeMounts = [{ name: "settings", mountPath: "/settings" }];
    await node.createPod("waits", { containers: [{ name: "app", image: "later:1", volumeMounts }], volumes });
    await node.until("waits", (pod) => pod?.status?.phase === "Pending" && pod.status.startTime !== undefined);
    await node.runtime.images.pull("new:1", {});
    const { remove } = node.runtime.images;
    node.runtime.images.remove = async (reference) => {
      await remove.call(node.runtime.images, reference);
      node.runtime.setAvailable("imagefs.available", 0.5);
    };
    node.runtime.setAvailable("imagefs.available", 0.1);
    await node.world.advance(minuteMs);
    expect(await images(node)).toEqual(["busybox:1.36", "later:1"]);
    expect((await node.pod("web"))?.status?.phase).toBe("Running");
  });

  test("the container of an evicted pod no longer waits for its image", async () => {
    await using node = await startKubelet();
    await node.createPod("waits", { containers: [{ name: "app", image: "missing:1", imagePullPolicy: "Never" }] });
    await node.until(
      "waits",
      (pod) => pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === "ErrImageNeverPull",
    );
    node.runtime.setAvailable("nodefs.available", 0.05);
    const { status } = await node.untilPhase("waits", "Failed");
    expect(status?.containerStatuses?.[0]?.state).toEqual({
      terminated: expect.objectContaining({ exitCode: 137, reason: "ContainerStatusUnknown" }),
    });
  });

  test("files of terminated pods are removed under disk pressure, and their status is kept", async () => {
    await using node = await startKubelet({ simulation: { script: () => ({ exitAfterMs: 100 }) } });
    await node.createPod("job", { restartPolicy: "Never" });
    const { status } = await node.untilPhase("job", "Succeeded");
    expect(await node.runtime.listContainers()).toHaveLength(1);
    node.runtime.setAvailable("nodefs.inodesFree", 0.01);
    await node.world.advance(minuteMs);
    await node.eventually(async () => (await node.runtime.listContainers()).length === 0);
    expect((await node.pod("job"))?.status?.containerStatuses).toEqual(status!.containerStatuses);
    expect((await node.pod("job"))?.status?.phase).toBe("Succeeded");
  });

  test("memory pressure rejects only BestEffort pods", async () => {
    await using node = await startKubelet();
    node.runtime.setAvailable("memory.available", 0.001);
    await node.world.advance(5_000);
    await node.eventually(async () => (await condition(node, "MemoryPressure")) === "True");
    node.runtime.setAvailable("memory.available", 0.5);
    await node.createPod("best-effort", {});
    await node.untilPhase("best-effort", "Failed");
    const resources = { requests: { memory: "1Mi" } };
    await node.createPod("burstable", { containers: [{ name: "app", image: "busybox:1.36", resources }] });
    await node.untilPhase("burstable", "Running");
  });

  test("a pod over its emptyDir or ephemeral-storage limit is evicted without a DisruptionTarget condition", async () => {
    await using node = await startKubelet();
    const resources = { limits: { "ephemeral-storage": "1Mi" } };
    const writes = await node.createPod("writes", { containers: [{ name: "app", image: "busybox:1.36", resources }] });
    const volumes = [{ name: "data", emptyDir: { sizeLimit: "2Mi" } }];
    const stores = await node.createPod("stores", { volumes });
    await node.createPod("free", {});
    for (const name of ["writes", "stores", "free"]) await node.untilPhase(name, "Running");
    node.runtime.setUsage(await containerOf(node, writes), { bytes: 2 ** 20 + 1 });
    const data = `/var/lib/kubelet/pods/${stores.metadata.uid}/volumes/kubernetes.io~empty-dir/data`;
    node.host.setDiskUsage(data, { bytes: 3 * 2 ** 20, inodes: 5 });

    const first = await node.untilPhase("writes", "Failed");
    const text = "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. ";
    expect(first.status).toMatchObject({ reason: "Evicted", message: text });
    expect(first.status?.conditions?.map(({ type }) => type)).not.toContain("DisruptionTarget");
    const second = await node.untilPhase("stores", "Failed");
    expect(second.status?.message).toBe('Usage of EmptyDir volume "data" exceeds the limit "2Mi". ');
    expect((await node.pod("free"))?.status?.phase).toBe("Running");
  });

  test("a container's ephemeral-storage usage resets on restart", async () => {
    await using node = await startKubelet();
    const { runtime } = node;
    const resources = { limits: { "ephemeral-storage": "10Mi" } };
    await node.createPod("p", { containers: [{ name: "app", image: "busybox:1.36", resources }] });
    const first = await containerOf(node, await node.untilPhase("p", "Running"));
    runtime.setUsage(first, { bytes: 6 * 2 ** 20 });
    runtime.exit(first, 1);
    await node.until("p", (pod) => pod?.status?.containerStatuses?.[0]?.restartCount === 1);
    const second = (await runtime.listContainers()).find(({ id }) => id !== first)!.id;
    runtime.setUsage(second, { bytes: 6 * 2 ** 20 });
    await node.world.advance(minuteMs);
    expect((await node.pod("p"))?.status?.reason).toBeUndefined();
    runtime.setUsage(second, { bytes: 11 * 2 ** 20 });
    await node.untilPhase("p", "Failed");
  });

  test("a sidecar's storage limit adds to the pod's, and is enforced", async () => {
    await using node = await startKubelet();
    const limited = (name: string, limit: string) => ({
      name,
      image: "busybox:1.36",
      resources: { limits: { "ephemeral-storage": limit } },
    });
    await node.createPod("pair", {
      initContainers: [{ ...limited("side", "40Mi"), restartPolicy: "Always" }],
      containers: [limited("app", "10Mi")],
    });
    await node.untilPhase("pair", "Running");
    const { id } = (await node.runtime.listContainers()).find(({ name }) => name === "side")!;
    node.runtime.setUsage(id, { bytes: 30 * 2 ** 20 });
    await node.world.advance(minuteMs);
    node.runtime.setUsage(id, { bytes: 45 * 2 ** 20 });
    expect((await node.untilPhase("pair", "Failed")).status?.message).toStartWith("Container side exceeded");
  });

  test("a terminating pod that fills the disk through its termination log is the only one evicted", async () => {
    await using node = await startKubelet({
      simulation: { script: () => ({ stopDelayMs: Number.POSITIVE_INFINITY }) },
    });
    const { runtime, host } = node;
    const quiet = await node.createPod("quiet", {});
    const hog = await node.createPod("hog", { terminationGracePeriodSeconds: 1_000_000 });
    for (const name of ["quiet", "hog"]) await node.untilPhase(name, "Running");
    await node.client.delete(resourceReferences.pods, { namespace: "default", name: "hog" });
    const log = `/var/lib/kubelet/pods/${hog.metadata.uid}/containers/app/0`;
    runtime.setUsage(await containerOf(node, quiet), { bytes: 4096 });
    host.setDiskUsage(log, { bytes: 90 * gibibyte, inodes: 1 });
    runtime.setAvailable("nodefs.available", 0.05);
    spyOn(host.files as Map<string, string>, "delete").mockImplementation((path) => {
      if (path === log) runtime.setAvailable("nodefs.available", 0.95);
      return Map.prototype.delete.call(host.files, path);
    });
    await node.until("hog", (pod) => pod === undefined);
    await node.world.advance(minuteMs);
    expect((await node.pod("quiet"))?.status?.phase).toBe("Running");
  });

  test("a kubelet that is restarted during an eviction completes it", async () => {
    await using node = await startKubelet({
      simulation: { script: () => ({ stopDelayMs: Number.POSITIVE_INFINITY }) },
    });
    await node.createPod("stubborn", {});
    await node.untilPhase("stubborn", "Running");
    node.runtime.setAvailable("memory.available", 0.001);
    const evicted = await node.until("stubborn", (pod) => pod?.status?.reason === "Evicted");
    expect(evicted.status?.phase).toBe("Running");
    node.runtime.setAvailable("memory.available", 1);
    await node.restart();
    const { status } = await node.untilPhase("stubborn", "Failed");
    expect(status).toMatchObject({ reason: "Evicted", message: evicted.status!.message! });
    expect(status?.conditions?.map(({ type }) => type)).toContain("DisruptionTarget");
  });
});
