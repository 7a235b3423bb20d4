import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Container, Pod, ResourceRequirements } from "#api/types/core.v1.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";
import { container, isReady, deleteTestPod, containerStatusByName } from "./pods.ts";

const mebibyte = 2 ** 20;
const size = (cpu: string, memory: string): ResourceRequirements => ({
  requests: { cpu, memory },
  limits: { cpu, memory },
});
const app = (resources: ResourceRequirements, extra: Partial<Container> = {}) => ({
  containers: [container("app", { resources, ...extra })],
});
const conditionOf = (pod: Pod | undefined, type: string) => pod?.status?.conditions?.find((each) => each.type === type);
const isResized = (pod: Pod | undefined) =>
  isReady(pod) &&
  pod!.status!.observedGeneration === pod!.metadata.generation &&
  !pod!.status!.conditions!.some(({ type }) => type.startsWith("PodResize"));

const resize = (t: TestKubelet, name: string, spec: object) =>
  t.client.patch(
    resourceReferences.pods,
    { name, namespace: "default" },
    { spec },
    { type: "strategic", subresource: "resize" },
  );

/** Returns `quota/mebibytes` for the sandbox and each running container. */
async function limitsOf(t: TestKubelet, name: string): Promise<readonly string[]> {
  const { id } = (await t.runtime.listSandboxes()).find(({ podName }) => podName === name)!;
  const running = (await t.runtime.listContainers()).filter(
    (each) => each.sandboxId === id && each.state === "running",
  );
  const all = [
    t.runtime.sandboxConfigOf(id).resources!,
    ...running.map((each) => t.runtime.configOf(each.id).resources),
  ];
  return all.map(({ cpuQuotaUs, memoryLimitBytes }) => `${cpuQuotaUs}/${memoryLimitBytes / mebibyte}`);
}

describe("an in-place resize", () => {
  test("updates container and pod limits without a restart", async () => {
    await using t = await startKubelet();
    await t.createPod("p", app(size("100m", "64Mi")));
    await t.until("p", isReady);
    await resize(t, "p", app(size("300m", "32Mi")));
    const pod = await t.until("p", isResized);
    expect(containerStatusByName(pod, "app")).toMatchObject({
      restartCount: 0,
      allocatedResources: { cpu: "300m", memory: "32Mi" },
      resources: size("300m", "32Mi"),
    });
    expect(pod.status!.allocatedResources).toEqual({ cpu: "300m", memory: "32Mi" });
    expect(await limitsOf(t, "p")).toEqual(["30000/32", "30000/32"]);
    const reasons = (await t.events("p")).map((each) => each.split(":")[0]);
    expect(reasons.slice(-2)).toEqual(["ResizeStarted", "ResizeCompleted"]);
  });

  test("restarts a container immediately if its resizePolicy requires it, regardless of exit code", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({ stopExitCode: 0 }) } });
    const resizePolicy = [{ resourceName: "memory", restartPolicy: "RestartContainer" as const }];
    await t.createPod("p", { ...app(size("100m", "64Mi"), { resizePolicy }), restartPolicy: "OnFailure" });
    await t.until("p", isReady);
    const restartsAfter = async (cpu: string, memory: string) => {
      await resize(t, "p", app(size(cpu, memory)));
      return containerStatusByName(await t.until("p", isResized, { seconds: 8 }), "app")!.restartCount;
    };
    expect(await restartsAfter("200m", "64Mi")).toBe(0);
    expect(await restartsAfter("200m", "128Mi")).toBe(1);
    expect(await restartsAfter("200m", "32Mi")).toBe(2);
    expect(await limitsOf(t, "p")).toEqual(["20000/32", "20000/32"]);
  });

  test("is deferred until capacity is free, even across a kubelet restart", async () => {
    await using t = await startKubelet();
    await t.createPod("big", app(size("2", "64Mi")));
    await t.createPod("p", app(size("500m", "64Mi")));
    await t.until("p", isReady);
    await resize(t, "p", app(size("1", "64Mi")));
    await t.until("p", isResized);
    await resize(t, "p", app(size("3", "64Mi")));
    await t.until("p", (each) => conditionOf(each, "PodResizePending") !== undefined);
    await t.restart();
    await t.world.advance(1000);
    const waiting = await t.pod("p");
    expect(conditionOf(waiting, "PodResizePending")).toMatchObject({
      reason: "Deferred",
      message: "Node didn't have enough resource: cpu, requested: 3000, used: 2000, capacity: 4000",
      observedGeneration: 3,
    });
    expect(containerStatusByName(waiting, "app")!.allocatedResources).toEqual({ cpu: "1", memory: "64Mi" });
    expect(await limitsOf(t, "p")).toEqual(["100000/64", "100000/64"]);
    await deleteTestPod(t, "big");
    await t.until("p", isResized);
    expect(await limitsOf(t, "p")).toEqual(["300000/64", "300000/64"]);
  });

  test("requested while the kubelet was down is applied", async () => {
    await using t = await startKubelet();
    await t.createPod("p", app(size("100m", "64Mi")));
    await t.until("p", isReady);
    await t.kubelet.stop();
    await resize(t, "p", app(size("200m", "64Mi")));
    await t.restart();
    await t.until("p", isResized);
    expect(await limitsOf(t, "p")).toEqual(["20000/64", "20000/64"]);
  });

  test("does not lower the memory limit below current usage", async () => {
    await using t = await startKubelet({
      simulation: { script: () => ({ usage: { cpus: 0, memoryBytes: 40 * mebibyte } }) },
    });
    await t.createPod("p", app(size("100m", "64Mi")));
    await t.until("p", isReady);
    await resize(t, "p", app(size("100m", "32Mi")));
    const pod = await t.until("p", (each) => conditionOf(each, "PodResizeInProgress")?.reason === "Error");
    expect(conditionOf(pod, "PodResizeInProgress")!.message).toContain("memory limit (33554432) below current usage");
    expect(containerStatusByName(pod, "app")).toMatchObject({
      allocatedResources: { memory: "32Mi" },
      resources: size("100m", "64Mi"),
    });
    t.runtime.setUsage((await t.runtime.listContainers())[0]!.id, { memoryBytes: mebibyte });
    await t.until("p", isResized);
    expect(await limitsOf(t, "p")).toEqual(["10000/32", "10000/32"]);
  });

  test("of pod-level resources applies to containers without their own limits", async () => {
    await using t = await startKubelet();
    const containers = [container("app"), container("own", { resources: size("100m", "16Mi") })];
    await t.createPod("p", { containers, resources: size("500m", "64Mi") });
    await t.until("p", isReady);
    expect(await limitsOf(t, "p")).toEqual(["50000/64", "50000/64", "10000/16"]);
    await resize(t, "p", { resources: size("700m", "48Mi") });
    const { status } = await t.until("p", isResized);
    expect(await limitsOf(t, "p")).toEqual(["70000/48", "70000/48", "10000/16"]);
    expect(status).toMatchObject({
      resources: size("700m", "48Mi"),
      allocatedResources: { cpu: "700m", memory: "48Mi" },
    });
  });

  test.each([
    ["a size beyond the node", app(size("100", "64Mi")), "node didn't have enough allocatable resources: cpu"],
    ["another QoS class", app({ requests: { cpu: "50m" } }), "Pod QOS Class may not change"],
    ["a removed limit", app({ limits: { cpu: null as never } }), "resource limits cannot be removed"],
    [
      "another resource",
      app({ requests: { "ephemeral-storage": "1Gi" } }),
      "only cpu and memory resources are mutable",
    ],
    ["another container", { containers: [container("more")] }, "containers may not be added or removed on resize"],
    ["more than the quota", app(size("2", "64Mi")), "exceeded quota"],
  ])("is rejected for %s", async (_, spec, message) => {
    await using t = await startKubelet();
    await t.createPod("p", app(size("100m", "64Mi")));
    const quota = await t.client.create(resourceReferences.resourceQuotas, {
      metadata: { name: "q", namespace: "default" },
      spec: { hard: { cpu: "1" } },
    });
    const status = { hard: { cpu: "1" }, used: { cpu: "100m" } };
    await t.client.update(resourceReferences.resourceQuotas, { ...quota, status }, { subresource: "status" });
    await t.until("p", isReady);
    await expect(resize(t, "p", spec)).rejects.toThrow(message);
  });

  test("changes no other pod fields", async () => {
    await using t = await startKubelet();
    await t.createPod("p", app(size("100m", "64Mi")));
    const patch = { metadata: { labels: { a: "b" } }, spec: app(size("200m", "64Mi"), { image: "other" }) };
    const options = { type: "strategic", subresource: "resize" } as const;
    const pod = await t.client.patch(resourceReferences.pods, { name: "p", namespace: "default" }, patch, options);
    expect(pod.metadata.labels).toBeUndefined();
    expect(pod.spec.containers[0]).toMatchObject({ image: "busybox:1.36", resources: size("200m", "64Mi") });
  });
});
