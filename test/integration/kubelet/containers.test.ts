import { describe, expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { RuntimeError } from "#node/runtime/index.ts";
import { startKubelet } from "./harness.ts";
import {
  scriptsByContainer,
  container,
  isReady,
  containerNamesInState,
  deleteTestPod,
  containerStatusByName,
  waitingReason,
} from "./pods.ts";

describe("init containers", () => {
  test("run sequentially, before app containers", async () => {
    await using t = await startKubelet({
      simulation: scriptsByContainer({ first: { exitAfterMs: 1000 }, second: { exitAfterMs: 1000 } }),
    });
    await t.createPod("p", {
      initContainers: [container("first"), container("second")],
      containers: [container("app")],
    });
    const early = await t.until("p", (pod) => containerStatusByName(pod, "first")?.state?.running !== undefined);
    expect(early.status!.phase).toBe("Pending");
    expect(waitingReason(early, "second")).toBe("PodInitializing");
    expect(waitingReason(early, "app")).toBe("PodInitializing");
    expect(early.status!.conditions).toContainEqual(
      expect.objectContaining({
        type: "Initialized",
        status: "False",
        reason: "ContainersNotInitialized",
        message: "containers with incomplete status: [first second]",
      }),
    );
    expect(await containerNamesInState(t, "running")).toEqual(["first"]);
    await t.until("p", (pod) => containerStatusByName(pod, "second")?.state?.running !== undefined);
    expect(await containerNamesInState(t, "running")).toEqual(["second"]);
    const done = await t.until("p", isReady);
    expect(containerStatusByName(done, "first")).toMatchObject({ ready: true, state: { terminated: { exitCode: 0 } } });
  });

  test("fail the pod on error if restartPolicy is Never", async () => {
    await using t = await startKubelet({
      simulation: scriptsByContainer({ first: { exitAfterMs: 100, exitCode: 1 } }),
    });
    await t.createPod("p", {
      restartPolicy: "Never",
      initContainers: [container("first")],
      containers: [container("app")],
    });
    const pod = await t.untilPhase("p", "Failed");
    expect(containerStatusByName(pod, "first")).toMatchObject({ ready: false, state: { terminated: { exitCode: 1 } } });
    expect(waitingReason(pod)).toBe("PodInitializing");
    expect(t.runtime.calls.createContainer).toBe(1);
  });

  test("are restarted on failure if restartPolicy allows it", async () => {
    let runs = 0;
    await using t = await startKubelet({
      simulation: {
        script: ({ name }) => (name === "first" ? { exitAfterMs: 100, exitCode: runs++ < 2 ? 1 : 0 } : {}),
      },
    });
    await t.createPod("p", { initContainers: [container("first")], containers: [container("app")] });
    await t.until("p", (pod) => waitingReason(pod, "first") === "CrashLoopBackOff");
    const pod = await t.until("p", isReady);
    expect(containerStatusByName(pod, "first")).toMatchObject({ restartCount: 2, ready: true });
  });
});

describe("sidecars", () => {
  const sidecar = (name: string) => container(name, { restartPolicy: "Always" });

  test("start before app containers, and stop after them in reverse order", async () => {
    await using t = await startKubelet({
      simulation: scriptsByContainer({ app: { stopDelayMs: 2000 }, b: { stopDelayMs: 1000 } }),
    });
    await t.createPod("p", { initContainers: [sidecar("a"), sidecar("b")], containers: [container("app")] });
    await t.until("p", isReady);
    const started = (await t.runtime.listContainers()).map(({ name }) => name);
    expect(started).toEqual(["a", "b", "app"]);
    const ends: string[] = [];
    const recordEnds = async () => {
      for (const name of await containerNamesInState(t, "exited")) if (!ends.includes(name)) ends.push(name);
    };
    t.runtime.onChange(() => void recordEnds());
    await deleteTestPod(t, "p");
    await t.until("p", (pod) => pod === undefined);
    expect(ends).toEqual(["app", "b", "a"]);
  });

  test("are restarted after a crash, but not when the app containers have exited", async () => {
    await using t = await startKubelet({ simulation: scriptsByContainer({ app: { exitAfterMs: 60_000 }, a: {} }) });
    await t.createPod("p", { restartPolicy: "Never", initContainers: [sidecar("a")], containers: [container("app")] });
    await t.until("p", isReady);
    const running = (await t.runtime.listContainers()).find(({ name }) => name === "a")!;
    t.runtime.exit(running.id, 1);
    await t.until("p", (pod) => containerStatusByName(pod, "a")?.restartCount === 1 && isReady(pod));
    await t.untilPhase("p", "Succeeded");
    expect(await containerNamesInState(t, "running")).toEqual([]);
  });

  test("delay the next container until their startup probe succeeds", async () => {
    await using t = await startKubelet();
    const startupProbe = { httpGet: { port: 8080 }, periodSeconds: 1 };
    await t.createPod("p", { initContainers: [{ ...sidecar("a"), startupProbe }], containers: [container("app")] });
    await t.until("p", (pod) => containerStatusByName(pod, "a")?.state?.running !== undefined);
    await t.world.advance(2000);
    expect(await containerNamesInState(t, "running")).toEqual(["a"]);
    t.host.onHttp = () => ({ status: 200, body: "" });
    await t.until("p", isReady);
  });
});

describe("probes", () => {
  test("the readiness probe sets pod readiness according to its thresholds", async () => {
    await using t = await startKubelet();
    let status = 503;
    t.host.onHttp = () => ({ status, body: "" });
    const readinessProbe = {
      httpGet: { path: "/ready", port: "http", httpHeaders: [{ name: "X-Test", value: "1" }] },
      initialDelaySeconds: 3,
      periodSeconds: 2,
      successThreshold: 2,
      failureThreshold: 2,
    };
    await t.createPod("p", {
      containers: [container("app", { readinessProbe, ports: [{ name: "http", containerPort: 8080 }] })],
    });
    const pod = await t.untilPhase("p", "Running");
    expect(isReady(pod)).toBe(false);
    expect(t.host.requests).toEqual([]);
    await t.world.advance(3000);
    await t.eventually(() => t.host.requests.length === 1);
    expect(t.host.requests[0]).toMatchObject({ url: "http://10.42.0.1:8080/ready", timeoutMs: 1000 });
    expect(t.host.requests[0]!.headers).toContainEqual({ name: "X-Test", value: "1" });
    status = 200;
    await t.world.advance(2000);
    expect(isReady(await t.pod("p"))).toBe(false);
    await t.until("p", isReady, { seconds: 3 });
    status = 500;
    const unready = await t.until("p", (each) => !isReady(each), { seconds: 5 });
    expect(unready.status!.conditions).toContainEqual(
      expect.objectContaining({
        type: "Ready",
        reason: "ContainersNotReady",
        message: "containers with unready status: [app]",
      }),
    );
    expect(await t.events("p")).toContain("Unhealthy: Readiness probe failed: HTTP probe failed with statuscode: 500");
    expect(containerStatusByName(await t.pod("p"), "app")!.restartCount).toBe(0);
  });

  test("a probe that is redirected to another host succeeds, with a warning", async () => {
    await using t = await startKubelet();
    t.host.onHttp = () => ({ status: 302, body: "moved", location: "http://elsewhere.example/" });
    const readinessProbe = { httpGet: { port: 80 }, periodSeconds: 1 };
    await t.createPod("p", { containers: [container("app", { readinessProbe })] });
    await t.until("p", isReady, { seconds: 3 });
    expect(await t.events("p")).toContain(
      "ProbeWarning: Readiness probe warning: Probe terminated redirects, Response body: moved",
    );
  });

  test("a failed liveness probe restarts the container, and the event names the cause", async () => {
    let healthy = true;
    await using t = await startKubelet({
      simulation: { script: () => ({ exec: () => ({ exitCode: healthy ? 0 : 1, stdout: healthy ? "" : "sick" }) }) },
    });
    const livenessProbe = { exec: { command: ["check"] }, periodSeconds: 1, failureThreshold: 3 };
    await t.createPod("p", { containers: [container("app", { livenessProbe })] });
    await t.until("p", isReady);
    healthy = false;
    await t.world.advance(1500);
    healthy = true;
    await t.world.advance(5000);
    expect(containerStatusByName(await t.pod("p"), "app")!.restartCount).toBe(0);
    healthy = false;
    const pod = await t.until("p", (each) => containerStatusByName(each, "app")!.restartCount === 1, { seconds: 10 });
    expect(containerStatusByName(pod, "app")!.lastState!.terminated).toMatchObject({ exitCode: 143 });
    const events = await t.events("p");
    expect(events).toContain("Unhealthy: Liveness probe failed: sick");
    expect(events).toContain("Killing: Container app failed liveness probe, will be restarted");
  });

  test.each([
    ["the runtime is down", { exec: { command: ["true"] } }],
    ["couldn't find port", { tcpSocket: { port: "typo" } }],
  ])("a liveness probe that cannot run restarts nothing: %s", async (cause, handler) => {
    await using t = await startKubelet();
    t.runtime.exec = () => Promise.reject(new Error("the runtime is down"));
    await t.restart();
    const livenessProbe = { ...handler, periodSeconds: 1, failureThreshold: 1 };
    await t.createPod("p", { containers: [container("app", { livenessProbe })] });
    await t.untilPhase("p", "Running");
    await t.world.advance(5_000);
    expect((await t.events("p")).join()).toContain(`Liveness probe errored and resulted in unknown state: ${cause}`);
    expect(containerStatusByName(await t.pod("p"), "app")).toMatchObject({ restartCount: 0, ready: true });
  });

  test("variables are expanded in a probe's command, but not in a hook's", async () => {
    await using t = await startKubelet();
    const exec = spyOn(t.runtime, "exec");
    await t.restart();
    const handler = { exec: { command: ["ls", "$(D)"] } };
    const spec = { env: [{ name: "D", value: "/tmp" }], lifecycle: { postStart: handler }, startupProbe: handler };
    await t.createPod("p", { containers: [container("app", spec)] });
    await t.until("p", isReady);
    expect(exec.mock.calls.map(([, { command }]) => command[1])).toEqual(["$(D)", "/tmp"]);
  });

  test("the status code of an HTTP hook is ignored", async () => {
    await using t = await startKubelet();
    t.host.onHttp = () => ({ status: 404, body: "" });
    await t.createPod("p", { containers: [container("app", { lifecycle: { postStart: { httpGet: { port: 80 } } } })] });
    await t.until("p", isReady, { seconds: 5 });
  });

  test("other probes begin after the startup probe, whose failure restarts the container", async () => {
    await using t = await startKubelet();
    const probe = { tcpSocket: { port: 80 }, periodSeconds: 1, failureThreshold: 3 };
    await t.createPod("p", {
      containers: [
        container("app", {
          startupProbe: probe,
          livenessProbe: { httpGet: { port: 80 }, periodSeconds: 1, failureThreshold: 1 },
        }),
      ],
    });
    const pod = await t.until("p", (each) => containerStatusByName(each, "app")?.state?.running !== undefined);
    expect(containerStatusByName(pod, "app")).toMatchObject({ started: false, ready: false });
    await t.until("p", (each) => containerStatusByName(each, "app")!.restartCount === 1, { seconds: 10 });
    expect(t.host.requests).toEqual([]);
    expect(await t.events("p")).toContain("Killing: Container app failed startup probe, will be restarted");
    t.host.onTcp = () => undefined;
    t.host.onHttp = () => ({ status: 200, body: "" });
    await t.until("p", isReady);
    await t.eventually(() => t.host.requests.length > 0);
  });
});

describe("images", () => {
  test("are pulled, with a backoff after failures", async () => {
    let broken = true;
    await using t = await startKubelet({
      simulation: { registry: () => (broken ? { error: "manifest unknown" } : {}) },
    });
    await t.createPod("p", { containers: [{ name: "app", image: "registry.example/thing:1" }] });
    const failed = await t.until("p", (pod) => waitingReason(pod) === "ErrImagePull");
    expect(failed.status!.phase).toBe("Pending");
    expect(containerStatusByName(failed, "app")!.state!.waiting!.message).toBe("manifest unknown");
    const held = await t.until("p", (pod) => waitingReason(pod) === "ImagePullBackOff");
    expect(containerStatusByName(held, "app")!.state!.waiting!.message).toBe(
      'Back-off pulling image "registry.example/thing:1": ErrImagePull: manifest unknown',
    );
    broken = false;
    await t.until("p", isReady);
    const events = await t.events("p");
    for (const event of [
      'Pulling: Pulling image "registry.example/thing:1"',
      'Failed: Failed to pull image "registry.example/thing:1": manifest unknown',
      "Failed: Error: ErrImagePull",
      "Failed: Error: ImagePullBackOff",
      'BackOff: Back-off pulling image "registry.example/thing:1"',
    ]) {
      expect(events).toContain(event);
    }
    expect(events.some((event) => event.startsWith("Pulled: Successfully pulled image"))).toBe(true);
  });

  test("are rejected if they may not be pulled, or have an invalid name", async () => {
    await using t = await startKubelet();
    await t.createPod("never", { containers: [{ name: "app", image: "absent:1", imagePullPolicy: "Never" }] });
    await t.createPod("invalid", { containers: [{ name: "app", image: "Not:A:Name" }] });
    await t.until("never", (pod) => waitingReason(pod) === "ErrImageNeverPull");
    await t.until("invalid", (pod) => waitingReason(pod) === "InvalidImageName");
  });

  test("are pulled with the pod's imagePullSecrets", async () => {
    let seen: string | undefined;
    await using t = await startKubelet({
      simulation: {
        registry: (_, auth) => {
          seen = auth;
          return {};
        },
      },
    });
    const config = {
      auths: { "https://registry.example": { auth: btoa("ann:secret") }, other: { username: "x", password: "y" } },
    };
    await t.client.create(resourceReferences.secrets, {
      metadata: { name: "pull", namespace: "default" },
      type: "kubernetes.io/dockerconfigjson",
      data: { ".dockerconfigjson": btoa(JSON.stringify(config)) },
    });
    await t.createPod("p", {
      imagePullSecrets: [{ name: "pull" }],
      containers: [{ name: "app", image: "registry.example/a/b:1" }],
    });
    await t.until("p", isReady);
    expect(seen).toBe("ann:secret");
  });

  test("pulled with a pull secret are denied to pods without it, even after a restart", async () => {
    let isPublic = false;
    let pulls = 0;
    const registry = (_: string, auth: string | undefined) => {
      pulls++;
      return auth || isPublic ? {} : { error: "unauthorized" };
    };
    await using t = await startKubelet({ simulation: { registry } });
    await t.client.create(resourceReferences.secrets, {
      metadata: { name: "pull", namespace: "default" },
      type: "kubernetes.io/dockerconfigjson",
      data: { ".dockerconfigjson": btoa(JSON.stringify({ auths: { "registry.example": { auth: btoa("a:b") } } })) },
    });
    const containers = [container("app", { image: "registry.example/a/b:1" })];
    const run = async (name: string, imagePullSecrets: { name: string }[]) => {
      await t.createPod(name, { containers, imagePullSecrets });
      return t.until(name, (each) => isReady(each) || waitingReason(each) === "ErrImagePull");
    };
    await run("owner", [{ name: "pull" }]);
    await t.restart();
    expect(isReady(await run("second", [{ name: "pull" }]))).toBe(true);
    expect(pulls).toBe(1);
    expect(isReady(await run("outsider", []))).toBe(false);
    isPublic = true;
    await t.until("outsider", isReady);
    const before = pulls;
    await run("later", []);
    expect(pulls).toBe(before);
  });
});

describe("lifecycle hooks", () => {
  test("run at postStart and preStop", async () => {
    const commands: string[] = [];
    await using t = await startKubelet({
      simulation: {
        script: () => ({
          exec: ([command]) => {
            commands.push(command!);
            return { exitCode: 0 };
          },
        }),
      },
    });
    const lifecycle = { postStart: { exec: { command: ["hello"] } }, preStop: { exec: { command: ["bye"] } } };
    await t.createPod("p", { containers: [container("app", { lifecycle })] });
    await t.until("p", isReady);
    expect(commands).toEqual(["hello"]);
    await deleteTestPod(t, "p");
    await t.until("p", (pod) => pod === undefined);
    expect(commands).toEqual(["hello", "bye"]);
  });

  test("kill the container if postStart fails", async () => {
    await using t = await startKubelet();
    const lifecycle = { postStart: { httpGet: { port: 80 } } };
    await t.createPod("p", { containers: [container("app", { lifecycle })] });
    await t.until("p", (pod) => waitingReason(pod) === "CrashLoopBackOff");
    expect(await t.events("p")).toContain("FailedPostStartHook: PostStartHook failed");
  });

  test("limit preStop to the grace period", async () => {
    await using t = await startKubelet({
      simulation: { script: () => ({ exec: () => ({ exitCode: 0, delayMs: 3_600_000 }) }) },
    });
    const lifecycle = { preStop: { exec: { command: ["bye"] } } };
    await t.createPod("p", { terminationGracePeriodSeconds: 5, containers: [container("app", { lifecycle })] });
    await t.until("p", isReady);
    await deleteTestPod(t, "p");
    const beganMs = t.world.clock.now();
    await t.until("p", (pod) => pod === undefined, { seconds: 20 });
    expect(t.world.clock.now() - beganMs).toBeLessThan(8000);
    expect(t.world.clock.now() - beganMs).toBeGreaterThanOrEqual(5000);
  });
});

describe("termination", () => {
  test("leaves the pod ready while it runs, and kills containers after the grace period", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({ stopDelayMs: Infinity }) } });
    await t.createPod("p", { terminationGracePeriodSeconds: 20 });
    await t.until("p", isReady);
    await deleteTestPod(t, "p");
    await t.world.advance(15_000);
    expect(isReady(await t.client.get(resourceReferences.pods, { name: "p", namespace: "default" }))).toBe(true);
    expect(await containerNamesInState(t, "running")).toEqual(["app"]);
    await t.until("p", (each) => each === undefined, { seconds: 10 });
  });

  test("can be shortened by a second delete with a shorter grace period", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({ stopDelayMs: Infinity }) } });
    await t.createPod("p", { terminationGracePeriodSeconds: 3600 });
    await t.until("p", isReady);
    await deleteTestPod(t, "p");
    await t.world.advance(10_000);
    await t.client.delete(resourceReferences.pods, { name: "p", namespace: "default" }, { gracePeriodSeconds: 1 });
    await t.until("p", (each) => each === undefined, { seconds: 10 });
  });

  test("starts when activeDeadlineSeconds has passed", async () => {
    await using t = await startKubelet();
    await t.createPod("p", { activeDeadlineSeconds: 30, restartPolicy: "Never" });
    await t.until("p", isReady);
    const pod = await t.untilPhase("p", "Failed");
    expect(pod.status).toMatchObject({
      reason: "DeadlineExceeded",
      message: "Pod was active on the node longer than the specified deadline",
    });
  });

  test("reports the termination message", async () => {
    await using t = await startKubelet({ simulation: { script: () => ({ output: ["bad", "end"] }) } });
    const file = container("app", { terminationMessagePath: "/tmp/why" });
    const log = container("app", { terminationMessagePolicy: "FallbackToLogsOnError" });
    await t.createPod("file", { restartPolicy: "Never", containers: [file] });
    await t.createPod("log", { restartPolicy: "Never", containers: [log] });
    const uid = (await t.untilPhase("file", "Running")).metadata.uid;
    await t.untilPhase("log", "Running");
    const path = `/var/lib/kubelet/pods/${uid}/containers/app/0`;
    const mounts = (await t.runtime.listContainers()).flatMap(({ id }) => t.runtime.configOf(id).mounts);
    expect(mounts).toContainEqual(expect.objectContaining({ hostPath: path, containerPath: "/tmp/why" }));
    t.host.put(path, "because");
    for (const { id } of await t.runtime.listContainers()) t.runtime.exit(id, 1);
    expect(containerStatusByName(await t.untilPhase("file", "Failed"), "app")!.state!.terminated!.message).toBe(
      "because",
    );
    expect(containerStatusByName(await t.untilPhase("log", "Failed"), "app")!.state!.terminated!.message).toBe(
      "bad\nend\n",
    );
  });
});

test("no container starts before the pod network is ready", async () => {
  const asked: (readonly string[])[] = [];
  let refusal: string | undefined = "its rules are not in force yet";
  await using t = await startKubelet({
    async admitToNetwork(_, addresses) {
      asked.push(addresses);
      return refusal;
    },
  });
  await t.createPod("p", { containers: [container("a"), container("b")] });
  const waiting = await t.until("p", (pod) => waitingReason(pod, "a") === "NetworkNotReady");
  expect(containerStatusByName(waiting, "a")?.state?.waiting?.message).toBe(refusal);
  expect(await containerNamesInState(t, "running")).toEqual([]);
  refusal = undefined;
  const { status } = await t.until("p", isReady);
  const before = asked.length;
  expect(new Set(asked.flat())).toEqual(new Set([status!.podIP!]));
  await t.runtime.stopContainer((await t.runtime.listContainers()).find(({ state }) => state === "running")!.id, 0);
  await t.until("p", (pod) => pod!.status!.containerStatuses!.some(({ restartCount }) => restartCount === 1));
  expect(asked).toHaveLength(before);
});

test("a pod that got its networks from Multus gets no sandbox while Multus is missing, as after a reboot", async () => {
  const cni = { notReady: undefined, pluginTypes: ["kubun"], onInstalled() {} };
  await using t = await startKubelet({ cni });
  const networks = { "k8s.v1.cni.cncf.io/networks": "lan" };
  const connected = { "k8s.v1.cni.cncf.io/network-status": "[]" };
  const spec = { containers: [container("app")] };
  await t.createPod("lan", spec, { annotations: { ...networks, ...connected } });
  await t.createPod("new", spec, { annotations: networks });
  await t.createPod("plain", spec, { annotations: connected });
  await t.until("new", isReady);
  await t.until("plain", isReady);
  expect(await t.runtime.listSandboxes()).toHaveLength(2);
  cni.pluginTypes.push("multus-shim");
  await t.until("lan", isReady);
});

test("a container whose files are still in use waits for them, without a warning or a back-off", async () => {
  await using t = await startKubelet();
  const create = t.runtime.createContainer.bind(t.runtime);
  let attempts = 0;
  spyOn(t.runtime, "createContainer").mockImplementation((...args) =>
    ++attempts <= 5 ? Promise.reject(new RuntimeError("Busy", "still runs")) : create(...args),
  );
  await t.restart();
  await t.createPod("p", {});
  await t.until("p", isReady);
  expect(attempts).toBe(6);
  expect((await t.events("p")).join()).not.toContain("Failed");
});
