/** The kubelet with real containers: embedded runtime, Linux host, real clock; the API server in memory. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Container, Pod, PodSpec } from "#api/types/core.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { measureDiskUsage } from "#lib/linux/io.ts";
import { type Client, createInformer, resourceReferences, type RunningInformer } from "#api/client/index.ts";
import { createKubelet, type Kubelet } from "#node/kubelet/index.ts";
import { createLinuxHost } from "#node/kubelet/io.ts";
import type { Runtime } from "#node/runtime/index.ts";
import { createEmbeddedHarness, type EmbeddedHarness, testImage } from "../../conformance/runtime/embedded-harness.ts";
import { containersSkipReason } from "../../conformance/runtime/packages.ts";
import { startServer, type TestServer } from "../apiserver/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";

const canRun = !cannotRun(containersSkipReason());
const nodeName = "embedded-1";
const world = createSystemWorld({ level: "error" });
let harness: EmbeddedHarness;
let api: TestServer;
let client: Client;
let pods: RunningInformer<Pod>;
let kubelet: Kubelet;
let runtime: Runtime;

const makeKubelet = () =>
  createKubelet({
    world,
    client,
    runtime,
    host: createLinuxHost({ directory: harness.directory }),
    nodeName,
    directory: join(harness.directory, "kubelet"),
    addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
    clusterDns: ["10.43.0.10"],
    clusterDomain: "cluster.local",
    version: "v1.36.0+kubun",
    port: 10250,
  });

beforeAll(async () => {
  if (!canRun) return;
  harness = await createEmbeddedHarness();
  api = await startServer({ world });
  await api.server.ready;
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
  client = api.client;
  pods = createInformer({ world, client, resource: resourceReferences.pods });
  pods.start();
  runtime = harness.runtime;
  kubelet = await makeKubelet();
  await kubelet.start();
});

afterAll(async () => {
  if (!canRun) return;
  pods.stop();
  await kubelet.stop();
  await api[Symbol.asyncDispose]();
  await harness.dispose();
});

const shell = (script: string, extra: Partial<Container> = {}): Container => ({
  name: "app",
  image: testImage,
  imagePullPolicy: "IfNotPresent",
  command: ["sh", "-c", script],
  ...extra,
});

const create = (name: string, spec: Partial<PodSpec> & Pick<PodSpec, "containers">) =>
  client.create(resourceReferences.pods, {
    metadata: { name, namespace: "default" },
    spec: { nodeName, automountServiceAccountToken: false, terminationGracePeriodSeconds: 5, ...spec },
  });

/** Waits for the first change that makes the pod meet the condition. */
function until(name: string, wanted: (pod: Pod | undefined) => boolean): Promise<Pod> {
  return new Promise((resolve) => {
    const look = () => {
      const pod = pods.get(`default/${name}`);
      if (wanted(pod)) resolve(pod!);
      return wanted(pod);
    };
    if (look()) return;
    const unsubscribe = pods.subscribe(() => {
      if (look()) queueMicrotask(() => unsubscribe());
    });
  });
}

const phase = (name: string, wanted: string) => until(name, (pod) => pod?.status?.phase === wanted);
const isReady = (pod: Pod | undefined) =>
  pod?.status?.conditions?.some(({ type, status }) => type === "Ready" && status === "True") ?? false;
const apiServer = { type: "apiServer" } as const;
const logOf = async (name: string) =>
  (await kubelet.api.handle(new Request(`https://kubelet/containerLogs/default/${name}/app`), apiServer)).text();

async function exec(name: string, script: string): Promise<string> {
  const sandbox = (await runtime.listSandboxes()).find(({ podName }) => podName === name)!;
  const { id } = (await runtime.listContainers()).find(
    (each) => each.sandboxId === sandbox.id && each.state === "running",
  )!;
  const session = await runtime.exec(id, { command: ["sh", "-c", script], tty: false, stdin: false });
  return new Response(session.stdout).text();
}

test.skipIf(!canRun)("configuration, volumes, names and user reach the container", async () => {
  const shared = join(harness.directory, "shared");
  mkdirSync(shared);
  await client.create(resourceReferences.configMaps, {
    metadata: { name: "settings", namespace: "default" },
    data: { "app.conf": "color=red\n", mode: "fast" },
  });
  const script = `
    cat /config/app.conf; stat -L -c %a /config/app.conf; echo mode=$MODE; cat /config/inside/*/*/*/from-init; id -u; id -G
    grep -c tmpfs /proc/mounts > /dev/null && mount | grep -c ' /memory type tmpfs'
    cat /etc/hosts | tail -n 1; hostname; cat /single; stat -c '%g %a' /scratch; echo bye > /dev/termination-log`;
  await create("config", {
    restartPolicy: "Never",
    hostAliases: [{ ip: "192.0.2.9", hostnames: ["alias"] }],
    securityContext: { runAsUser: 1000, fsGroup: 4000 },
    volumes: [
      { name: "config", configMap: { name: "settings", defaultMode: 0o440 } },
      { name: "scratch", emptyDir: {} },
      { name: "memory", emptyDir: { medium: "Memory", sizeLimit: "1Mi" } },
      { name: "shared", hostPath: { path: shared, type: "Directory" } },
    ],
    initContainers: [
      shell("echo made by init > /scratch/from-init", {
        name: "init",
        volumeMounts: [{ name: "scratch", mountPath: "/scratch" }],
      }),
    ],
    containers: [
      shell(script, {
        env: [{ name: "MODE", valueFrom: { configMapKeyRef: { name: "settings", key: "mode" } } }],
        volumeMounts: [
          { name: "config", mountPath: "/config" },
          { name: "config", mountPath: "/single", subPath: "mode" },
          { name: "scratch", mountPath: "/scratch" },
          { name: "memory", mountPath: "/memory" },
          { name: "shared", mountPath: "/shared" },
          { name: "scratch", mountPath: "/config/inside/a/read-only/volume/" },
        ],
      }),
    ],
  });
  const pod = await until("config", (each) => ["Succeeded", "Failed"].includes(each?.status?.phase ?? ""));
  expect((await logOf("config")).split("\n")).toEqual([
    "color=red",
    "440",
    "mode=fast",
    "made by init",
    "1000",
    expect.stringContaining("4000"),
    "1",
    "192.0.2.9\talias",
    "config",
    "fast4000 2777",
    "",
  ]);
  expect(pod.status!.phase).toBe("Succeeded");
  expect(pod.status!.containerStatuses![0]!.state!.terminated!.message).toBe("bye\n");
});

test.skipIf(!canRun)("a ConfigMap update changes only its own files in a running container", async () => {
  const configMap = await client.create(resourceReferences.configMaps, {
    metadata: { name: "live", namespace: "default" },
    data: { value: "old" },
  });
  const volumeMounts = ["scratch", "config"].map((name) => ({ name, mountPath: `/${name}` }));
  const script = `while [ $(cat /config/value) = old ]; do sleep 0.05; done
    echo seen $(stat -c %a /scratch/key /scratch); sleep 1000`;
  await create("live", {
    securityContext: { fsGroup: 4000 },
    volumes: [
      { name: "scratch", emptyDir: {} },
      { name: "config", configMap: { name: "live" } },
    ],
    initContainers: [
      shell("touch /scratch/key; chmod 600 /scratch/key; chmod 00700 /scratch", { name: "init", volumeMounts }),
    ],
    containers: [shell(script, { volumeMounts })],
  });
  await phase("live", "Running");
  await client.update(resourceReferences.configMaps, { ...configMap, data: { value: "new" } });
  const response = await kubelet.api.handle(
    new Request("https://kubelet/containerLogs/default/live/app?follow=true"),
    apiServer,
  );
  const reader = response.body!.getReader();
  expect(new TextDecoder().decode((await reader.read()).value)).toMatch(/^seen 600 2?700\n$/);
  await reader.cancel();
});

test.skipIf(!canRun)("probes and hooks run in the container, which exits within its grace period", async () => {
  const shared = join(harness.directory, "hooks");
  mkdirSync(shared);
  const probe = { exec: { command: ["test", "-e", "/tmp/ready"] }, periodSeconds: 1 };
  await create("graceful", {
    volumes: [{ name: "shared", hostPath: { path: shared } }],
    containers: [
      shell(
        "trap 'echo terminated >> /shared/log; exit 0' TERM; sleep 0.2; touch /tmp/ready; while true; do sleep 0.1; done",
        {
          readinessProbe: probe,
          lifecycle: {
            postStart: { exec: { command: ["sh", "-c", "echo started >> /shared/log"] } },
            preStop: { exec: { command: ["sh", "-c", "echo stopping >> /shared/log"] } },
          },
          volumeMounts: [{ name: "shared", mountPath: "/shared" }],
        },
      ),
    ],
  });
  await until("graceful", isReady);
  await client.delete(resourceReferences.pods, { name: "graceful", namespace: "default" });
  await until("graceful", (pod) => pod === undefined);
  expect(readFileSync(join(shared, "log"), "utf8")).toBe("started\nstopping\nterminated\n");
});

test.skipIf(!canRun)("a new kubelet adopts running containers", async () => {
  await create("survivor", { terminationGracePeriodSeconds: 1, containers: [shell("sleep 1000")] });
  const before = await phase("survivor", "Running");
  const id = before.status!.containerStatuses![0]!.containerID;
  await kubelet.stop();
  runtime = harness.another();
  kubelet = await makeKubelet();
  await kubelet.start();
  // Another pod shows that the new kubelet works.
  await create("newcomer", { containers: [shell("sleep 1000")] });
  await phase("newcomer", "Running");
  const after = pods.get("default/survivor")!;
  expect(after.status!.containerStatuses![0]).toMatchObject({ containerID: id, restartCount: 0, ready: true });
  expect(await exec("survivor", "echo alive")).toBe("alive\n");
  await client.delete(resourceReferences.pods, { name: "survivor", namespace: "default" });
  await until("survivor", (pod) => pod === undefined);
});

test.skipIf(!canRun)("everything that a container writes counts against its limit, and eviction frees it", async () => {
  const fill = "head -c 4000000 /dev/zero";
  const scripts = {
    message: `${fill} > /dev/termination-log`,
    hosts: `${fill} > /etc/hosts`,
    resolv: `${fill} > /etc/resolv.conf`,
    hostname: `${fill} > /etc/hostname`,
    "not-utf8": `${fill} > "$(printf '/\\377')"`,
    nested: `mkdir -p ${"/d".repeat(600)}; ${fill} > /d/f`,
    deleted: `exec 3> /f; rm /f; ${fill} >&3`,
    "deleted-in-volume": `exec 3> /scratch/f; rm /scratch/f; ${fill} >&3`,
  };
  const control = `exec 3> /host/f 4> /dev/shm/f; rm /host/f /dev/shm/f; ${fill} >&3; ${fill} >&4; touch /host/full`;
  const hostPath = { path: join(harness.directory, "persistent") };
  const volumes = [
    { name: "scratch", emptyDir: {} },
    { name: "host", hostPath },
  ];
  const limited = {
    resources: { limits: { "ephemeral-storage": "1Mi" } },
    volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
  };
  const run = (name: string, script: string) =>
    create(name, { volumes, containers: [shell(`${script}; sleep 900`, limited)] });
  const used = async () => (await measureDiskUsage(harness.directory, { pauseMs: 0 })).bytes;
  await run("control", control);
  await eventually("the control has written", async () => existsSync(join(hostPath.path, "full")));
  const before = await used();
  for (const [name, script] of Object.entries(scripts)) await run(name, script);
  for (const name of Object.keys(scripts))
    await eventually(
      `${name} is evicted`,
      async () => pods.get(`default/${name}`)?.status?.reason === "Evicted",
      120_000,
    );
  await eventually("the space is free", async () => (await used()) < before + 2_000_000);
  expect(pods.get("default/control")?.status?.phase).toBe("Running");
});

test.skipIf(!canRun)("a pod's written bytes include those of its exited children", async () => {
  await create("writer", { containers: [shell("head -c 8000000 /dev/zero > /f; sleep 900")] });
  await phase("writer", "Running");
  const host = createLinuxHost({ directory: harness.directory });
  const uid = pods.get("default/writer")!.metadata.uid;
  await eventually("the writes are counted", async () => (await host.writtenBytes(uid)) >= 8_000_000);
});

test.skipIf(!canRun)("neither a subPath nor an unknown medium bypasses emptyDir usage accounting", async () => {
  const whole = { name: "v", mountPath: "/v" };
  await create("unknown-medium", {
    volumes: [{ name: "v", emptyDir: { medium: "Disk" } }],
    containers: [shell("sleep 900", { volumeMounts: [whole] })],
  });
  await create("mounted", {
    volumes: [{ name: "v", emptyDir: { sizeLimit: "1Mi" } }],
    initContainers: [shell("touch /v/f", { name: "init", volumeMounts: [whole] })],
    containers: [
      shell("rm /v/f; head -c 3000000 /dev/zero > /f; sleep 900", {
        volumeMounts: [whole, { name: "v", mountPath: "/f", subPath: "f" }],
      }),
    ],
  });
  await eventually("it is evicted", async () => pods.get("default/mounted")?.status?.reason === "Evicted", 30_000);
  expect(pods.get("default/unknown-medium")?.status?.phase).toBe("Pending");
});

test.skipIf(!canRun)(
  "a container's symlink leads no pod out of its host path, until an administrator accepts it",
  async () => {
    const site = join(harness.directory, "site");
    const secret = join(harness.directory, "private");
    mkdirSync(secret);
    writeFileSync(join(secret, "marker"), "private\n");
    const run = (name: string, path: string, script = "cat /v/marker") =>
      create(name, {
        restartPolicy: "Never",
        volumes: [{ name: "v", hostPath: { path } }],
        containers: [shell(script, { volumeMounts: [{ name: "v", mountPath: "/v" }] })],
      });
    await run("planter", site, "cd /v; mkdir v1; echo v1 > v1/marker; ln -s v1 current; ln -s ../private public");
    await phase("planter", "Succeeded");
    await kubelet.stop();
    kubelet = await makeKubelet();
    await kubelet.start();
    await run("inside", `${site}/current`);
    await run("outside", `${site}/public`);
    await phase("inside", "Succeeded");
    expect(await logOf("inside")).toBe("v1\n");
    const isReported = () => kubelet.problems().some(({ code }) => code === "SymlinkUntrusted");
    await eventually("the link is reported", async () => isReported());
    expect(pods.get("default/outside")?.status?.phase).toBe("Pending");

    await kubelet.api.handle(
      new Request(`https://kubelet/acceptedPaths?path=${site}/public`, { method: "PUT" }),
      apiServer,
    );
    await phase("outside", "Succeeded");
    expect([await logOf("outside"), isReported()]).toEqual(["private\n", false]);
  },
);
