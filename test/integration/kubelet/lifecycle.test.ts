import { describe, expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { PodWorkers } from "#node/kubelet/pod/pod-workers.ts";
import { nodeName, startKubelet } from "./harness.ts";
import { diagnosesText } from "../../support/problems.ts";

test("a status update denied by an admission policy is reported until the policy is deleted", async () => {
  await using t = await startKubelet();
  const { validatingAdmissionPolicies: policies, validatingAdmissionPolicyBindings: bindings } = resourceReferences;
  const metadata = { name: "frozen" };
  await t.client.create(policies, {
    metadata,
    spec: {
      matchConstraints: {
        resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["pods/*"] }],
      },
      validations: [{ expression: "false", message: "pods do not change" }],
    },
  });
  await t.client.create(bindings, { metadata, spec: { policyName: "frozen", validationActions: ["Deny"] } });
  await t.createPod("web", {});
  await t.until("web", () => t.kubelet.problems().length > 0);
  expect(diagnosesText(t.kubelet.problems())).toMatch(/pod default\/web.*pods do not change.*pods\/status/);
  await t.client.delete(bindings, metadata);
  await t.untilPhase("web", "Running");
  await t.eventually(() => t.kubelet.problems().length === 0);
});

describe("a pod", () => {
  test("runs, becomes ready and is removed", async () => {
    await using t = await startKubelet();
    await t.createPod("web", {});
    const pod = await t.until("web", (each) => each?.status?.containerStatuses?.[0]?.ready === true);
    expect(pod.status).toMatchObject({
      phase: "Running",
      hostIP: "192.0.2.1",
      podIP: "10.42.0.1",
      qosClass: "BestEffort",
      observedGeneration: 1,
      containerStatuses: [{ name: "app", ready: true, started: true, restartCount: 0, state: { running: {} } }],
    });
    expect(pod.status!.conditions!.map(({ type, status }) => `${type}=${status}`)).toEqual([
      "PodReadyToStartContainers=True",
      "Initialized=True",
      "Ready=True",
      "ContainersReady=True",
      "PodScheduled=True",
    ]);
    expect(await t.events("web")).toEqual([
      'Pulled: Container image "busybox:1.36" already present on machine and can be accessed by the pod',
      "Created: Container created",
      "Started: Container started",
    ]);

    await t.client.delete(resourceReferences.pods, { name: "web", namespace: "default" });
    await t.until("web", (each) => each === undefined);
    expect(await t.events("web")).toContain("Killing: Stopping container app");
    await t.eventually(async () => (await t.runtime.listSandboxes()).length === 0);
    expect(await t.runtime.listContainers()).toEqual([]);
  });

  test("reports no pod IP while it waits for a new sandbox", async () => {
    await using t = await startKubelet();
    await t.client.create(resourceReferences.runtimeClasses, { metadata: { name: "own" }, handler: "runc" });
    await t.createPod("web", { runtimeClassName: "own" });
    expect((await t.untilPhase("web", "Running")).status?.podIP).toBeString();
    await t.client.delete(resourceReferences.runtimeClasses, { name: "own" });
    await t.runtime.stopSandbox((await t.runtime.listSandboxes())[0]!.id);
    await t.until("web", (pod) => pod !== undefined && pod.status?.podIPs === undefined);
  });

  test("starts immediately after it is bound", async () => {
    await using t = await startKubelet();
    const beganMs = t.world.clock.now();
    await t.createPod("web", {});
    await t.untilPhase("web", "Running");
    expect(t.world.clock.now()).toBe(beganMs);
  });

  test("derives its phase from container exit codes", async () => {
    await using t = await startKubelet({
      simulation: { script: ({ args }) => ({ exitAfterMs: 1000, exitCode: Number(args[0]) }) },
    });
    const container = (code: number) => [{ name: "app", image: "busybox:1.36", args: [String(code)] }];
    await t.createPod("good", { restartPolicy: "Never", containers: container(0) });
    await t.createPod("bad", { restartPolicy: "Never", containers: container(3) });
    const good = await t.untilPhase("good", "Succeeded");
    const bad = await t.untilPhase("bad", "Failed");
    expect(good.status!.containerStatuses![0]!.state).toMatchObject({
      terminated: { exitCode: 0, reason: "Completed" },
    });
    expect(bad.status!.containerStatuses![0]!.state).toMatchObject({ terminated: { exitCode: 3, reason: "Error" } });
    expect(bad.status!.conditions).toContainEqual(
      expect.objectContaining({ type: "Ready", status: "False", reason: "PodFailed" }),
    );
  });

  test("restarts with increasing backoff, and reports CrashLoopBackOff", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({ exitAfterMs: 1000, exitCode: 1 }) } });
    await t.createPod("crash", {});
    const starts: number[] = [];
    for (let restarts = 1; restarts <= 5; restarts++) {
      const pod = await t.until("crash", (each) => each?.status?.containerStatuses?.[0]?.restartCount === restarts, {
        seconds: 400,
      });
      expect(pod.status!.phase).toBe("Running");
      starts.push(t.world.clock.now());
    }
    const gaps = starts.slice(1).map((ms, index) => Math.round((ms - starts[index]!) / 1000));
    expect(gaps).toEqual([11, 21, 41, 81]);
    const waiting = await t.until(
      "crash",
      (each) => each?.status?.containerStatuses?.[0]?.state?.waiting !== undefined,
    );
    const uid = waiting.metadata.uid;
    expect(waiting.status!.containerStatuses![0]).toMatchObject({
      state: {
        waiting: {
          reason: "CrashLoopBackOff",
          message: `back-off 2m40s restarting failed container=app pod=crash_default(${uid})`,
        },
      },
      lastState: { terminated: { exitCode: 1 } },
      ready: false,
    });
    expect(await t.events("crash")).toContain(
      `BackOff: Back-off restarting failed container app in pod crash_default(${uid})`,
    );
  });

  test("is left running when the kubelet restarts", async () => {
    await using t = await startKubelet();
    await t.createPod("web", {});
    const before = await t.untilPhase("web", "Running");
    const calls = { ...t.runtime.calls };
    await t.restart();
    await t.createPod("other", {});
    await t.untilPhase("other", "Running");
    const after = await t.pod("web");
    expect(after!.status).toEqual(before.status);
    expect(t.runtime.calls.stopContainer).toBe(calls.stopContainer);
    expect(t.runtime.calls.createContainer).toBe(calls.createContainer! + 1);
  });

  test("that was deleted while the kubelet was down is removed from the node", async () => {
    await using t = await startKubelet();
    await t.createPod("web", {});
    await t.untilPhase("web", "Running");
    await t.kubelet.stop();
    await t.client.delete(resourceReferences.pods, { name: "web", namespace: "default" }, { gracePeriodSeconds: 0 });
    await t.restart();
    await t.eventually(async () => (await t.runtime.listSandboxes()).length === 0);
    expect(await t.host.list("/var/lib/kubelet/pods")).toEqual([]);
  });

  test("that has no status yet, and is deleted while the kubelet starts, is removed from the node", async () => {
    await using t = await startKubelet();
    const web = { name: "web", namespace: "default" };
    await t.createPod("web", {});
    await t.untilPhase("web", "Running");
    await t.kubelet.stop();
    const patch = { status: { startTime: null } };
    await t.client.patch(resourceReferences.pods, web, patch, { type: "merge", subresource: "status" });
    const { removeOrphans } = PodWorkers.prototype;
    using _ = spyOn(PodWorkers.prototype, "removeOrphans").mockImplementationOnce(async function (
      this: PodWorkers,
      known,
    ) {
      await t.client.delete(resourceReferences.pods, web, { gracePeriodSeconds: 0 });
      await t.eventually(() => t.kubelet.pods().length === 0);
      await removeOrphans.call(this, known);
    });
    await t.restart();
    await t.eventually(async () => (await t.runtime.listSandboxes()).length === 0);
    expect(await t.host.list("/var/lib/kubelet/pods")).toEqual([]);
  });
});

test("the node registers, becomes Ready and renews its Lease", async () => {
  await using t = await startKubelet({ labels: { "node-role.kubernetes.io/control-plane": "" } });
  const node = await t.client.get(resourceReferences.nodes, { name: nodeName });
  expect(node.metadata.labels).toMatchObject({
    "kubernetes.io/hostname": nodeName,
    "kubernetes.io/os": "linux",
    "node-role.kubernetes.io/control-plane": "",
  });
  expect(node.status).toMatchObject({
    capacity: { cpu: "4", pods: "110" },
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: { kubeletVersion: "v1.36.0+kubun", containerRuntimeVersion: "simulated://1.0.0" },
  });
  expect(node.status!.conditions).toContainEqual(expect.objectContaining({ type: "Ready", status: "True" }));

  const leaseOf = async () =>
    (await t.client.get(resourceReferences.leases, { name: nodeName, namespace: "kube-node-lease" })).spec!.renewTime;
  const before = await leaseOf();
  await t.world.advance(3000);
  await t.eventually(async () => (await leaseOf()) !== before);
});

test("the maximum terminationGracePeriodSeconds is clamped to avoid timer overflow", async () => {
  await using t = await startKubelet();
  const graces: number[] = [];
  const stop = t.runtime.stopContainer.bind(t.runtime);
  t.runtime.stopContainer = (id, graceSeconds) => {
    graces.push(graceSeconds);
    return stop(id, graceSeconds);
  };
  // The kubelet captures its runtime's methods at startup.
  await t.restart();
  await t.createPod("patient", { terminationGracePeriodSeconds: 2n ** 63n - 1n });
  await t.untilPhase("patient", "Running");
  await t.api.call("DELETE", "/api/v1/namespaces/default/pods/patient");
  await t.eventually(() => graces.length > 0);
  expect(Math.ceil(graces[0]!) * 1000).toBeWithin(24 * 86_400_000, 2 ** 31);
  await t.eventually(async () => (await t.events("patient")).join().includes("waits less than 25 days"));
});
