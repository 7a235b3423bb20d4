import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { nodeName, startKubelet, type TestKubelet } from "./harness.ts";
import {
  scriptsByContainer,
  readContainerConfig,
  container,
  image,
  isReady,
  containerNamesInState,
  containerStatusByName,
  waitingReason,
} from "./pods.ts";

const { pods, nodes } = resourceReferences;
const key = { name: "p", namespace: "default" };
const patchSpec = (t: TestKubelet, spec: object, subresource?: string) =>
  t.client.patch(pods, key, { spec }, { type: "strategic", subresource });
const runningId = async (t: TestKubelet, name: string) =>
  (await t.runtime.listContainers()).find((each) => each.name === name && each.state === "running")!.id;

describe("an ephemeral container", () => {
  const debug = (t: TestKubelet, extra: object = {}) =>
    patchSpec(t, { ephemeralContainers: [{ name: "debug", image, ...extra }] }, "ephemeralcontainers");

  test("joins its target container, runs once, and does not affect readiness", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {});
    await t.until("p", isReady);
    await debug(t, { targetContainerName: "app" });
    await t.until("p", (each) => containerStatusByName(each, "debug")?.state?.running !== undefined);
    expect((await readContainerConfig(t, "debug")).targetContainerId).toBe(await runningId(t, "app"));
    const id = await runningId(t, "debug");
    t.runtime.exit(id, 1);
    await t.until("p", (each) => containerStatusByName(each, "debug")?.state?.terminated !== undefined);
    await t.runtime.removeContainer(id);
    await t.restart();
    await t.world.advance(60_000);
    expect(await containerNamesInState(t, "running")).toEqual(["app"]);
    expect(isReady(await t.pod("p"))).toBe(true);
  });

  test("cannot be changed, removed, or added through the pod itself", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {});
    await expect(patchSpec(t, { ephemeralContainers: [{ name: "debug", image }] })).rejects.toThrow("may not change");
    await debug(t);
    await expect(debug(t, { image: "other" })).rejects.toThrow('"debug" may not be changed');
    await expect(patchSpec(t, { ephemeralContainers: null }, "ephemeralcontainers")).rejects.toThrow(
      "may not be removed",
    );
  });

  test("is checked by PodSecurity", async () => {
    await using t = await startKubelet();
    const labels = { "pod-security.kubernetes.io/enforce": "baseline" };
    await t.client.patch(
      resourceReferences.namespaces,
      { name: "default" },
      { metadata: { labels } },
      { type: "merge" },
    );
    await t.createPod("p", {});
    await t.until("p", isReady);
    await expect(debug(t, { securityContext: { privileged: true } })).rejects.toThrow("violates PodSecurity");
  });
});

describe("the kubelet", () => {
  const onPort = (hostIP?: string) => ({
    containers: [container("app", { ports: [{ containerPort: 1, hostPort: 80, hostIP }] })],
  });

  test.each<[string, Partial<PodSpec>]>([
    ["NodePorts", onPort()],
    ["NodeAffinity", { nodeSelector: { disk: "fast" } }],
    [
      "OutOfhugepages-2Mi",
      { containers: [container("app", { resources: { limits: { "hugepages-2Mi": "2Mi", cpu: "1" } } })] },
    ],
    ["AppArmor", { securityContext: { appArmorProfile: { type: "Localhost", localhostProfile: "own" } } }],
  ])("rejects a pod for %s", async (reason, spec) => {
    await using t = await startKubelet();
    await t.createPod("first", onPort("192.0.2.1"));
    await t.createPod("beside", onPort("192.0.2.2"));
    await t.createPod("p", spec);
    expect((await t.untilPhase("p", "Failed")).status!.reason).toBe(reason);
    await t.until("beside", isReady);
  });

  test("refetches node labels and taints before rejecting a pod", async () => {
    await using t = await startKubelet();
    const change = { metadata: { labels: { disk: "fast" } }, spec: { taints: [{ key: "k", effect: "NoExecute" }] } };
    await t.client.patch(nodes, { name: nodeName }, change, { type: "merge" });
    await t.createPod("p", { nodeSelector: { disk: "fast" }, tolerations: [{ operator: "Exists" }] });
    await t.createPod("intolerant", { nodeSelector: { disk: "fast" } });
    await t.until("p", isReady);
    expect((await t.untilPhase("intolerant", "Failed")).status!.reason).toBe("TaintToleration");
  });

  test("does not run a pod with an unsupported RuntimeClass handler", async () => {
    await using t = await startKubelet();
    await t.client.create(resourceReferences.runtimeClasses, { metadata: { name: "gvisor" }, handler: "runsc" });
    await t.createPod("p", { runtimeClassName: "gvisor" });
    await t.untilPhase("p", "Pending");
    await t.eventually(async () => (await t.events("p")).some((each) => each.includes('has no handler "runsc"')));
    expect(await t.runtime.listSandboxes()).toEqual([]);
  });

  test("resolves Localhost seccomp profiles under its root directory", async () => {
    await using t = await startKubelet();
    await t.createPod("p", {
      securityContext: { seccompProfile: { type: "Localhost", localhostProfile: "a/b.json" } },
    });
    await t.until("p", isReady);
    expect((await readContainerConfig(t)).security.seccomp).toEqual({ path: "/var/lib/kubelet/seccomp/a/b.json" });
  });

  test("warns of fields that have no effect", async () => {
    await using t = await startKubelet();
    await t.createPod("p", { securityContext: { seLinuxOptions: { level: "s0" } } });
    await t.until("p", isReady);
    expect(await t.events("p")).toContain("FieldIgnored: seLinuxOptions: this node sets no SELinux labels");
  });
});

test("a pod without probes is ready whenever it is Running, even while its image is replaced", async () => {
  await using t = await startKubelet({ simulation: { script: () => ({ stopExitCode: 0, startDelayMs: 300 }) } });
  const written: Pod[] = [];
  const read = async (request: Pick<Request, "json">) => void written.push((await request.json()) as Pod);
  t.isLost = (request) => {
    if (request.url.includes("/pods/p/status") && !request.bodyUsed) void read(request.clone());
    return false;
  };
  await t.createPod("p", { restartPolicy: "Never" });
  await t.until("p", isReady);
  await patchSpec(t, { containers: [{ name: "app", image: "busybox:1.37" }] });
  await t.until("p", (each) => containerStatusByName(each, "app")?.image === "busybox:1.37" && isReady(each));
  const later = written.filter(({ status }) => status?.phase !== "Pending");
  expect(new Set(later.map(isReady))).toEqual(new Set([true]));
});

test("RestartAllContainers reruns the init containers, in the same sandbox", async () => {
  await using t = await startKubelet({ simulation: scriptsByContainer({ setup: { exitAfterMs: 500 } }) });
  const restartPolicyRules = [{ action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } }];
  await t.createPod("p", {
    restartPolicy: "Never",
    initContainers: [container("setup"), container("sidecar", { restartPolicy: "Always" })],
    containers: [container("app", { restartPolicy: "Never", restartPolicyRules }), container("other")],
  });
  await t.until("p", isReady);
  await t.kubelet.stop();
  t.runtime.exit(await runningId(t, "app"), 42);
  await t.restart();
  await t.until("p", (each) => waitingReason(each, "other") === "RestartingAllContainers");
  const pod = await t.until("p", isReady);
  expect(["setup", "sidecar", "app", "other"].map((name) => containerStatusByName(pod, name)!.restartCount)).toEqual([
    1, 1, 1, 1,
  ]);
  expect(await t.runtime.listSandboxes()).toHaveLength(1);
  t.runtime.exit(await runningId(t, "app"), 0);
  t.runtime.exit(await runningId(t, "other"), 0);
  await t.untilPhase("p", "Succeeded");
});

test("an image volume is pulled and mounted before the container starts", async () => {
  let error: string | undefined = "no such host";
  await using t = await startKubelet({ simulation: { registry: () => ({ error }) } });
  await t.createPod("p", {
    volumes: [{ name: "model", image: { reference: "model:1" } }],
    containers: [container("app", { volumeMounts: [{ name: "model", mountPath: "/model", subPath: "weights" }] })],
  });
  await t.until("p", (each) => waitingReason(each) === "ImagePullBackOff");
  error = undefined;
  await t.until("p", isReady);
  expect((await readContainerConfig(t)).imageMounts).toEqual([
    { image: "model:1", subPath: "weights", containerPath: "/model" },
  ]);
});

test("an env var is read from a file written by an init container", async () => {
  await using t = await startKubelet({ simulation: scriptsByContainer({ setup: { exitAfterMs: 1000 } }) });
  const from = (name: string, optional: boolean) => ({
    name,
    valueFrom: { fileKeyRef: { volumeName: "config", path: "env", key: name, optional } },
  });
  const { metadata } = await t.createPod("p", {
    enableServiceLinks: false,
    volumes: [{ name: "config", emptyDir: {} }],
    initContainers: [container("setup")],
    containers: [container("app", { env: [from("TOKEN", false), from("ABSENT", true)] })],
  });
  t.host.put(`/var/lib/kubelet/pods/${metadata.uid}/volumes/kubernetes.io~empty-dir/config/env`, "TOKEN='a b'\n");
  await t.until("p", isReady);
  expect((await readContainerConfig(t)).env.filter(({ name }) => !name.startsWith("KUBERNETES"))).toEqual([
    { name: "TOKEN", value: "a b" },
  ]);
});

test.each([
  [[], "Not found"],
  [[{ name: "config", hostPath: { path: "/etc" } }], "must be of type emptyDir"],
])("an env file in the volumes %j is rejected", async (volumes, message) => {
  await using t = await startKubelet();
  const env = [{ name: "A", valueFrom: { fileKeyRef: { volumeName: "config", path: "env", key: "A" } } }];
  await expect(t.createPod("p", { volumes, containers: [container("app", { env })] })).rejects.toThrow(message);
});

test("stopSignal, supplementalGroupsPolicy and recursiveReadOnly are passed to the runtime and reported in status", async () => {
  await using t = await startKubelet();
  const volumeMounts = [{ name: "v", mountPath: "/v", readOnly: true, recursiveReadOnly: "IfPossible" }];
  await t.createPod("p", {
    os: { name: "linux" },
    securityContext: { runAsUser: 7, runAsGroup: 8, supplementalGroups: [9], supplementalGroupsPolicy: "Strict" },
    volumes: [{ name: "v", emptyDir: {} }],
    containers: [container("app", { volumeMounts, lifecycle: { stopSignal: "SIGQUIT" } })],
  });
  expect(containerStatusByName(await t.until("p", isReady), "app")).toMatchObject({
    stopSignal: "SIGQUIT",
    user: { linux: { uid: 7, gid: 8, supplementalGroups: [8, 9] } },
    volumeMounts: [{ recursiveReadOnly: "Enabled" }],
  });
  const config = await readContainerConfig(t);
  expect(config).toMatchObject({ stopSignal: "SIGQUIT", security: { hasStrictGroups: true } });
  expect(config.mounts[0]).toMatchObject({ isRecursiveReadOnly: true });
});
