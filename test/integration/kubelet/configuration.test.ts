import { describe, expect, spyOn, test } from "bun:test";
import { podSummary } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { nodeName, startKubelet } from "./harness.ts";
import {
  readContainerConfig,
  container,
  image,
  isReady,
  deleteTestPod,
  containerStatusByName,
  waitingReason,
} from "./pods.ts";

describe("container configuration", () => {
  test("passes env, args, resources and the user to the runtime", async () => {
    await using t = await startKubelet();
    await t.client.create(resourceReferences.configMaps, {
      metadata: { name: "c", namespace: "default" },
      data: { color: "red", size: "L" },
    });
    await t.client.create(resourceReferences.secrets, {
      metadata: { name: "s", namespace: "default" },
      data: { password: btoa("hunter2") },
    });
    await t.createPod("p", {
      containers: [
        container("app", {
          command: ["serve", "$(COLOR)", "$(MISSING)", "$$(COLOR)"],
          envFrom: [{ prefix: "C_", configMapRef: { name: "c" } }],
          env: [
            { name: "COLOR", valueFrom: { configMapKeyRef: { name: "c", key: "color" } } },
            { name: "PASSWORD", valueFrom: { secretKeyRef: { name: "s", key: "password" } } },
            { name: "BOTH", value: "$(COLOR)-$(PASSWORD)" },
            { name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } },
            { name: "IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } },
            { name: "LIMIT", valueFrom: { resourceFieldRef: { resource: "limits.cpu", divisor: "1m" } } },
            { name: "MEMORY", valueFrom: { resourceFieldRef: { resource: "limits.memory" } } },
            { name: "OPTIONAL", valueFrom: { configMapKeyRef: { name: "nope", key: "x", optional: true } } },
          ],
          resources: { requests: { cpu: "250m", memory: "64Mi" }, limits: { cpu: "500m" } },
          securityContext: { runAsUser: 1000, capabilities: { drop: ["ALL"], add: ["NET_BIND_SERVICE"] } },
        }),
      ],
      securityContext: { fsGroup: 2000, supplementalGroups: [3000] },
    });
    await t.until("p", isReady);
    const config = await readContainerConfig(t);
    const env = Object.fromEntries(config.env.map(({ name, value }) => [name, value]));
    expect(env).toMatchObject({
      COLOR: "red",
      PASSWORD: "hunter2",
      BOTH: "red-hunter2",
      C_color: "red",
      C_size: "L",
      NODE: "node-1",
      IP: "10.42.0.1",
      LIMIT: "500",
      // Without a limit, this is the node's allocatable memory.
      MEMORY: String(8 * 2 ** 30 - 100 * 2 ** 20),
      KUBERNETES_SERVICE_HOST: "10.43.0.1",
      KUBERNETES_SERVICE_PORT: "443",
      KUBERNETES_PORT_443_TCP: "tcp://10.43.0.1:443",
    });
    expect(env).not.toHaveProperty("OPTIONAL");
    expect(config.command).toEqual(["serve", "red", "$(MISSING)", "$(COLOR)"]);
    expect(config.resources).toMatchObject({
      cpuShares: 256,
      cpuQuotaUs: 50_000,
      memoryLimitBytes: 0,
      oomScoreAdj: 993,
    });
    expect(config.security).toMatchObject({
      runAsUser: 1000,
      supplementalGroups: [3000, 2000],
      dropCapabilities: ["ALL"],
      addCapabilities: ["NET_BIND_SERVICE"],
    });
    expect(t.runtime.sandboxConfigOf((await t.runtime.listSandboxes())[0]!.id)).toMatchObject({
      hostname: "p",
      cgroupParent: expect.stringMatching(/^kubepods\/burstable\/pod/),
      dns: {
        servers: ["10.43.0.10"],
        searches: ["default.svc.cluster.local", "svc.cluster.local", "cluster.local"],
        options: ["ndots:5"],
      },
    });
  });

  test("with a missing object keeps the container waiting until the object exists", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {
      containers: [
        container("app", { env: [{ name: "X", valueFrom: { configMapKeyRef: { name: "late", key: "x" } } }] }),
      ],
    });
    const pod = await t.until("p", (each) => waitingReason(each) === "CreateContainerConfigError");
    expect(containerStatusByName(pod, "app")!.state!.waiting!.message).toBe('configmap "late" not found');
    expect(await t.events("p")).toContain('Failed: Error: configmap "late" not found');
    const beganMs = t.world.clock.now();
    await t.client.create(resourceReferences.configMaps, {
      metadata: { name: "late", namespace: "default" },
      data: { x: "1" },
    });
    await t.until("p", isReady);
    expect(t.world.clock.now()).toBe(beganMs);
  });

  test("with runAsNonRoot and a root image causes CreateContainerConfigError", async () => {
    await using t = await startKubelet();
    await t.createPod("p", { containers: [container("app", { securityContext: { runAsNonRoot: true } })] });
    const pod = await t.until("p", (each) => waitingReason(each) === "CreateContainerConfigError");
    expect(containerStatusByName(pod, "app")!.state!.waiting!.message).toBe(
      `container has runAsNonRoot and image will run as root (pod: "p_default(${pod.metadata.uid})", container: app)`,
    );
  });

  test("ignores inherited object keys, and truncates no value", async () => {
    await using t = await startKubelet();
    const data = { marked: Buffer.from("\ufeffa").toString("base64"), binary: btoa("a\0b") };
    await t.client.create(resourceReferences.secrets, { metadata: { name: "s", namespace: "default" }, data });
    const env = (...keys: string[]) =>
      keys.map((key) => ({ name: key, valueFrom: { secretKeyRef: { name: "s", key, optional: true } } }));
    await t.createPod("p", { containers: [container("app", { env: env("marked", "valueOf") })] });
    await t.until("p", isReady);
    const own = (await readContainerConfig(t)).env.filter(({ name }) => !name.startsWith("KUBERNETES_"));
    expect(own).toEqual([{ name: "marked", value: "\ufeffa" }]);
    await t.createPod("q", { containers: [container("app", { env: env("binary") })] });
    const pod = await t.until("q", (each) => waitingReason(each) === "CreateContainerConfigError");
    expect(containerStatusByName(pod, "app")!.state!.waiting!.message).toContain(
      '"binary": value contains a null byte',
    );
  });
});

describe("volumes", () => {
  test("are populated from their sources, and updated when the sources change", async () => {
    await using t = await startKubelet();
    const configMap = await t.client.create(resourceReferences.configMaps, {
      metadata: { name: "c", namespace: "default" },
      data: { a: "1", b: "2" },
    });
    await t.createPod(
      "p",
      {
        volumes: [
          { name: "config", configMap: { name: "c", items: [{ key: "a", path: "sub/a", mode: 0o400 }] } },
          { name: "down", downwardAPI: { items: [{ path: "labels", fieldRef: { fieldPath: "metadata.labels" } }] } },
          { name: "scratch", emptyDir: {} },
        ],
        containers: [
          container("app", {
            volumeMounts: [
              { name: "config", mountPath: "/config" },
              { name: "scratch", mountPath: "/scratch", subPath: "x" },
              { name: "down", mountPath: "/down" },
            ],
          }),
        ],
      },
      { labels: { app: "p" } },
    );
    const pod = await t.until("p", isReady);
    const root = `/var/lib/kubelet/pods/${pod.metadata.uid}/volumes`;
    const files = (path: string) =>
      t.host.volumes
        .get(`${root}/${path}`)!
        .map(({ path: name, content, mode }) => [name, new TextDecoder().decode(content), mode]);
    expect(files("kubernetes.io~configmap/config")).toEqual([["sub/a", "1", 0o400]]);
    expect(files("kubernetes.io~downward-api/down")).toEqual([["labels", 'app="p"', 0o644]]);
    const { mounts } = await readContainerConfig(t);
    expect(mounts).toContainEqual({
      hostPath: `${root}/kubernetes.io~configmap/config`,
      isInDataDirectory: true,
      containerPath: "/config",
      readOnly: true,
      propagation: "private",
    });
    expect(mounts).toContainEqual(expect.objectContaining({ hostPath: `${root}/kubernetes.io~empty-dir/scratch/x` }));

    await t.client.update(resourceReferences.configMaps, { ...configMap, data: { a: "new" } });
    await t.eventually(() => files("kubernetes.io~configmap/config")[0]![1] === "new");
    await t.client.patch(
      resourceReferences.pods,
      { name: "p", namespace: "default" },
      { metadata: { labels: { x: "y" } } },
      { type: "merge" },
    );
    await t.eventually(() => files("kubernetes.io~downward-api/down")[0]![1] === 'app="p"\nx="y"');
    await deleteTestPod(t, "p");
    await t.until("p", (each) => each === undefined);
    await t.eventually(() => t.host.volumes.size === 0);
  });

  test("that cannot be set up get an event and are retried", async () => {
    await using t = await startKubelet();
    await t.createPod("p", { volumes: [{ name: "s", secret: { secretName: "late" } }] });
    await t.createPod("q", { volumes: [{ name: "n", fc: { wwids: ["x"] } }] });
    await t.until("p", (pod) => waitingReason(pod) === "ContainerCreating" && (pod?.status?.podIP ?? "") !== "");
    await t.eventually(async () =>
      (await t.events("p")).includes('FailedMount: MountVolume.SetUp failed for volume "s" : secret "late" not found'),
    );
    expect(await t.events("q")).toContain(
      'FailedMount: MountVolume.SetUp failed for volume "n" : volume type fc is not supported by this node',
    );
    await t.client.create(resourceReferences.secrets, {
      metadata: { name: "late", namespace: "default" },
      data: { k: btoa("v") },
    });
    await t.until("p", isReady);
  });

  test("contain service account tokens, which are renewed before they expire", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {
      serviceAccountName: "default",
      volumes: [
        { name: "t", projected: { sources: [{ serviceAccountToken: { path: "token", expirationSeconds: 3600 } }] } },
      ],
    });
    const pod = await t.until("p", isReady);
    const token = () =>
      new TextDecoder().decode(
        t.host.volumes.get(`/var/lib/kubelet/pods/${pod.metadata.uid}/volumes/kubernetes.io~projected/t`)![0]!.content,
      );
    const first = token();
    expect(first.split(".")).toHaveLength(3);
    await t.world.advance(2000_000);
    expect(token()).toBe(first);
    await t.world.advance(1000_000);
    await t.eventually(() => token() !== first);
  });
});

test("a volume is set up only when a container mounts it, including an ephemeral container", async () => {
  await using t = await startKubelet();
  await t.createPod("p", {
    containers: [container("app")],
    volumes: [{ name: "unused", configMap: { name: "late" } }],
  });
  await t.until("p", isReady);
  const debug = container("debug", { volumeMounts: [{ name: "unused", mountPath: "/late" }] });
  const headers = { "content-type": "application/merge-patch+json" };
  const path = "/api/v1/namespaces/default";
  await t.api.call(
    "PATCH",
    `${path}/pods/p/ephemeralcontainers`,
    { spec: { ephemeralContainers: [debug] } },
    { headers },
  );
  await t.eventually(async () => (await t.events("p")).some((each) => each.startsWith("FailedMount")));
  expect(t.runtime.calls.createContainer).toBe(1);
  await t.api.call("POST", `${path}/configmaps`, { metadata: { name: "late" } });
  await t.until("p", (pod) => pod?.status?.ephemeralContainerStatuses?.[0]?.state?.running !== undefined);
});

describe("the kubelet", () => {
  test("rejects a pod that exceeds its free capacity", async () => {
    await using t = await startKubelet();
    const big = (cpu: string) => [container("app", { resources: { requests: { cpu } } })];
    await t.createPod("fits", { containers: big("3") });
    await t.until("fits", isReady);
    await t.createPod("toobig", { containers: big("2") });
    const pod = await t.untilPhase("toobig", "Failed");
    expect(pod.status).toMatchObject({
      reason: "OutOfcpu",
      message: "Pod was rejected: Node didn't have enough resource: cpu, requested: 2000, used: 3000, capacity: 4000",
    });
    expect(podSummary(pod).status).toBe("OutOfcpu");
    expect(t.runtime.calls.runSandbox).toBe(1);
  });

  test("preempts a pod for a critical pod, and holds the capacity until the victim has stopped", async () => {
    await using t = await startKubelet();
    const containers = [container("app", { resources: { requests: { cpu: "3" } } })];
    const lifecycle = { preStop: { sleep: { seconds: 10 } } };
    await t.createPod("victim", { containers: [{ ...containers[0]!, lifecycle }] });
    await t.until("victim", isReady);
    await t.createPod("critical", { containers, priorityClassName: "system-node-critical" });
    await t.until("victim", (pod) => pod?.status?.reason === "Preempting");
    await t.createPod("replacement", { containers });
    expect((await t.untilPhase("replacement", "Failed")).status!.reason).toBe("OutOfcpu");
    expect(t.runtime.calls.runSandbox).toBe(1);
    await t.until("critical", isReady);
    expect((await t.untilPhase("victim", "Failed")).status!.conditions).toContainEqual(
      expect.objectContaining({ type: "DisruptionTarget", reason: "TerminationByKubelet" }),
    );
  });

  test.each([
    ["fails", () => Promise.reject(new Error("down"))],
    ["hangs", () => new Promise<never>(() => undefined)],
  ])("updates the node status while listing images %s", async (_, list) => {
    await using t = await startKubelet();
    const { images } = t.kubelet.node!.status!;
    spyOn(t.runtime.images, "list").mockImplementation(list);
    Object.assign(t.runtime, { problem: () => "the runtime is down" });
    const patch = { status: { capacity: { "example.com/trigger": "1" } } };
    await t.client.patch(resourceReferences.nodes, { name: nodeName }, patch, { type: "merge", subresource: "status" });
    await t.until("none", () => t.kubelet.node!.status!.conditions!.some(({ reason }) => reason === "KubeletNotReady"));
    expect(t.kubelet.node!.status!.images).toEqual(images);
  });

  test("stops a failed pod's dead sandbox to release its IP and host ports", async () => {
    await using t = await startKubelet();
    await t.createPod("p", { restartPolicy: "Never" });
    await t.until("p", isReady);
    const { id } = (await t.runtime.listSandboxes())[0]!;
    const stopSandbox = spyOn(t.runtime, "stopSandbox").mockRejectedValueOnce(new Error("busy"));
    await t.kubelet.stop();
    t.runtime.killSandbox(id);
    await t.restart();
    await t.untilPhase("p", "Failed");
    expect(stopSandbox.mock.calls).toEqual([[id]]);
    await t.until("p", () => stopSandbox.mock.calls.length === 2);
  });

  test("replaces a dead sandbox, and preserves restart counts", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {});
    await t.until("p", isReady);
    t.runtime.killSandbox((await t.runtime.listSandboxes())[0]!.id);
    const pod = await t.until("p", (each) => isReady(each) && containerStatusByName(each, "app")!.restartCount === 1);
    expect(pod.status!.podIP).toBe("10.42.0.2");
    // The old sandbox stays as long as it holds the previous container.
    const attempts = async () => (await t.runtime.listSandboxes()).map(({ attempt }) => attempt).join();
    expect(await attempts()).toBe("0,1");
    expect(await t.runtime.usage()).toHaveLength(1);
    t.runtime.killSandbox((await t.runtime.listSandboxes())[1]!.id);
    await t.until("p", (each) => isReady(each) && containerStatusByName(each, "app")!.restartCount === 2);
    await t.eventually(async () => (await attempts()) === "1,2");
  });

  test("replaces a container whose image was changed", async () => {
    await using t = await startKubelet({ simulation: { images: [image, "busybox:1.37"] } });
    await t.createPod("p", {});
    await t.until("p", isReady);
    const patch = { spec: { containers: [{ name: "app", image: "busybox:1.37" }] } };
    await t.client.patch(resourceReferences.pods, { name: "p", namespace: "default" }, patch, { type: "strategic" });
    const pod = await t.until(
      "p",
      (each) => isReady(each) && containerStatusByName(each, "app")!.image === "busybox:1.37",
    );
    expect(containerStatusByName(pod, "app")!.restartCount).toBe(1);
    expect(await t.events("p")).toContain("Killing: Container app definition changed, will be restarted");
  });

  test("recovers running and exited containers after a restart", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({}) } });
    await t.createPod("p", {});
    await t.until("p", isReady);
    t.runtime.exit((await t.runtime.listContainers())[0]!.id, 7);
    await t.until("p", (pod) => isReady(pod) && containerStatusByName(pod, "app")!.restartCount === 1);
    await t.kubelet.stop();
    t.runtime.exit((await t.runtime.listContainers()).find(({ state }) => state === "running")!.id, 8);
    await t.restart();
    const pod = await t.until("p", (each) => isReady(each) && containerStatusByName(each, "app")!.restartCount === 2);
    expect(containerStatusByName(pod, "app")!.lastState!.terminated!.exitCode).toBe(8);
  });
});
