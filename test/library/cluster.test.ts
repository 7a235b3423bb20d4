import { describe, expect, test } from "bun:test";
import { type ClusterOptions, type Image, resources, startCluster } from "#cmd/library/node.ts";
import { eventually } from "../support/eventually.ts";
import {
  deploymentOf,
  fetchPodLog,
  podOf,
  listClusterPods,
  waitForReadyPods,
  serviceOf,
  templateOf,
  responseTextOf,
} from "./objects.ts";

const start = (options: ClusterOptions = {}) =>
  startCluster({ paused: true, seed: 1, startTime: new Date("2030-01-01"), ...options });
const web: Image = ({ serve, pod }) => serve(8080, async (request) => new Response(pod.name + (await request.text())));
const inDefault = (name: string) => ({ namespace: "default", name });

describe("objects", () => {
  test("apply waits for preceding CRDs and namespaces, even if controllers are slow", async () => {
    let delay = (): Promise<void> | undefined => undefined;
    await using cluster = await start({
      onMessage: ({ from }) => (from.component === "controller" ? delay() : undefined),
    });
    delay = () => cluster.clock.advance("1s");
    const versions = [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } }];
    const manifests = [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } },
      podOf("a"),
      {
        apiVersion: "apiextensions.k8s.io/v1",
        kind: "CustomResourceDefinition",
        metadata: { name: "sites.example.com" },
        spec: { group: "example.com", scope: "Namespaced", names: { kind: "Site", plural: "sites" }, versions },
      },
      { apiVersion: "example.com/v1", kind: "Site", metadata: { name: "blog" } },
    ];
    expect(await cluster.apply(manifests, { namespace: "team" })).toHaveLength(4);
  });

  test("a Deployment runs on all nodes, its dependents are garbage-collected, and a namespace is deleted", async () => {
    const complaints: unknown[] = [];
    await using cluster = await start({
      nodes: 3,
      onLog: (record) => /warn|error/.test(record.level) && complaints.push(record),
    });
    const { client } = cluster;
    await cluster.apply(deploymentOf(3, "web"));
    const pods = await waitForReadyPods(cluster, 3);
    expect(pods.map(({ spec }) => spec.nodeName).sort()).toEqual(["node-1", "node-2", "node-3"]);
    await client.delete(resources.deployments, inDefault("web"));
    await cluster.apply([{ apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } }, podOf("a")], {
      namespace: "team",
    });
    await client.delete(resources.namespaces, { name: "team" });
    await cluster.waitFor(async () => (await cluster.fetch("/api/v1/namespaces/team")).status === 404);
    expect(await listClusterPods(cluster)).toEqual([]);
    expect(complaints).toEqual([]);
  });

  test("invalid input produces descriptive errors", async () => {
    await expect(start({ node: 3 } as ClusterOptions)).rejects.toThrow("unknown option node");
    await expect(start({ nodes: 1, servers: 3 })).rejects.toThrow("cannot include");
    await expect(start({ nodes: [{ name: "Not a name" }] })).rejects.toThrow("Not a name");
    await using cluster = await start();
    await expect(cluster.apply({ ...podOf("a"), spek: {} })).rejects.toThrow("spek");
    await expect(cluster.apply(deploymentOf(Number("many"), "a"))).rejects.toThrow("replicas is NaN");
    await expect(cluster.apply("kind: Pod")).rejects.toThrow("needs apiVersion");
    await expect(cluster.apply({ ...podOf("a"), kind: "Pot" })).rejects.toThrow("no kind Pot");
    await expect(cluster.clock.advance("soon")).rejects.toThrow("not a duration");
    const missing = () => cluster.client.get(resources.pods, inDefault("a"));
    await expect(cluster.waitFor(missing, { timeout: "3s" })).rejects.toThrow(/within 3 s.*"a" not found/);
    await cluster.stop();
    await expect(missing()).rejects.toThrow("has been stopped");
  });

  test("a corrected image skips the previous image's pull backoff", async () => {
    await using cluster = await start({ images: { wbe: "missing" } });
    await cluster.apply(podOf("web", { image: "wbe" }));
    await cluster.clock.advance("6m");
    const correctedAt = cluster.clock.now().getTime();
    await cluster.apply(podOf("web"));
    await waitForReadyPods(cluster, 1);
    expect(cluster.clock.now().getTime() - correctedAt).toBeLessThan(2_000);
  });

  test("mutating a returned object does not change the cluster", async () => {
    await using cluster = await start();
    const made = await cluster.client.create(resources.configMaps, { metadata: inDefault("a"), data: { a: "1" } });
    made.data!["a"] = "2";
    await cluster.client.patch(resources.configMaps, inDefault("a"), { data: { b: "1" } }, { type: "merge" });
    expect((await cluster.client.get(resources.configMaps, inDefault("a"))).data).toEqual({ a: "1", b: "1" });
  });

  test("the same seed produces the same objects", async () => {
    const run = async (seed: number) => {
      await using cluster = await start({ nodes: 3, servers: 3, seed, startTime: new Date(2030, 0) });
      await cluster.apply(deploymentOf(3, "web"));
      return await waitForReadyPods(cluster, 3);
    };
    const first = await run(1);
    expect(await run(1)).toEqual(first);
    expect(await run(2)).not.toEqual(first);
  });
});

describe("the simulated clock", () => {
  test("triggers every CronJob run when advanced", async () => {
    const runs: string[] = [];
    const tick: Image = ({ now }) => void runs.push(now().toISOString().slice(11, 16));
    await using cluster = await start({ images: { tick }, startTime: new Date("2030-01-01T00:00:10Z") });
    const jobTemplate = { spec: { template: templateOf("tick", {}, { restartPolicy: "Never" }) } };
    await cluster.apply({
      apiVersion: "batch/v1",
      kind: "CronJob",
      metadata: { name: "tick" },
      spec: { schedule: "*/3 * * * *", jobTemplate },
    });
    const before = cluster.clock.now().getTime();
    await cluster.clock.advance("10m");
    expect(cluster.clock.now().getTime() - before).toBe(600_000);
    expect(runs).toEqual(["00:03", "00:06", "00:09"]);
  });

  test("advances automatically after run()", async () => {
    await using cluster = await start({ images: { slow: ({ sleep }) => sleep("20s") } });
    await cluster.apply(podOf("slow", {}, { restartPolicy: "Never" }));
    cluster.clock.run(100);
    await eventually("the end", async () => (await listClusterPods(cluster))[0]!.status!.phase === "Succeeded");
  });
});

describe("containers", () => {
  test("can log, crash, back off and be OOM-killed", async () => {
    const images: Record<string, Image> = {
      crash({ log, env }) {
        log(`I am ${env["HOSTNAME"]}`);
        throw new Error("no database");
      },
      hungry: ({ use }) => use({ memoryBytes: 2 ** 30 }),
    };
    await using cluster = await start({ images, defaultImage: "missing" });
    const limited = { resources: { limits: { memory: "1Mi" } } };
    await cluster.apply([
      podOf("crash", { image: "crash:RC1" }),
      podOf("hungry", limited, { restartPolicy: "Never" }),
      podOf("typo"),
    ]);
    await cluster.clock.advance("1m");
    expect((await listClusterPods(cluster)).map(({ status }) => status!.containerStatuses![0]!.state)).toMatchObject([
      { waiting: { reason: "CrashLoopBackOff" } },
      { terminated: { reason: "OOMKilled" } },
      { waiting: { reason: expect.stringContaining("ImagePull") } },
    ]);
    expect(await fetchPodLog(cluster, "crash")).toStartWith("I am crash\nError: no database");
  });

  test("keep only the tail of a long log", async () => {
    const loud: Image = ({ log }) =>
      Array.from({ length: 3_000 }).forEach((_, line) => log(String(line).padStart(1_000)));
    await using cluster = await start({ images: { loud } });
    await cluster.apply(podOf("loud", {}, { restartPolicy: "Never" }));
    await cluster.clock.advance("1s");
    const text = await fetchPodLog(cluster, "loud");
    expect(text).toEndWith(" 2999\n");
    expect(text.length).toBeLessThan(2 ** 20);
  });

  test("are killed when their grace period expires", async () => {
    let seconds = 0;
    const stubborn: Image = ({ onTerminate, sleep }) => {
      onTerminate(async () => {
        for (await sleep(500); ; await sleep("1s")) seconds++;
      });
      return sleep(Infinity);
    };
    await using cluster = await start({ images: { stubborn } });
    await cluster.apply(podOf("stubborn", {}, { initContainers: [{ name: "init", image: "unknown" }] }));
    await waitForReadyPods(cluster, 1);
    await cluster.client.delete(resources.pods, inDefault("stubborn"), { gracePeriodSeconds: 5 });
    await cluster.clock.advance("1m");
    expect(seconds).toBe(5);
  });

  test("call the API with their token, under RBAC", async () => {
    const curious: Image = async ({ fetch, readFile, log }) => {
      const authorization = `Bearer ${readFile("/var/run/secrets/kubernetes.io/serviceaccount/token")}`;
      log(await responseTextOf(fetch("https://kubernetes.default/api/v1/secrets", { headers: { authorization } })));
    };
    await using cluster = await start({ images: { curious } });
    await cluster.apply(podOf("curious", {}, { restartPolicy: "Never" }));
    await cluster.clock.advance("1s");
    expect(await fetchPodLog(cluster, "curious")).toMatch(/system:serviceaccount:default:default.* cannot list/);
  });

  test("the HPA scales on CPU usage", async () => {
    const busy: Image = ({ use, sleep }) => {
      use({ cpus: 0.5 });
      return sleep(Infinity);
    };
    await using cluster = await start({ images: { busy } });
    const spec = { scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "busy" }, maxReplicas: 4 };
    await cluster.apply([
      deploymentOf(1, "busy", { resources: { requests: { cpu: "100m" } } }),
      { apiVersion: "autoscaling/v2", kind: "HorizontalPodAutoscaler", metadata: { name: "busy" }, spec },
    ]);
    await waitForReadyPods(cluster, 4);
  });
});

describe("the network", () => {
  test("routes through DNS, Services, node ports and Ingresses to ready pods", async () => {
    await using cluster = await start({ nodes: 2, images: { web } });
    const backend = { service: { name: "web", port: { number: 80 } } };
    const rules = [{ host: "shop.example", http: { paths: [{ path: "/cart", pathType: "Prefix", backend }] } }];
    await cluster.apply([
      serviceOf("web", { type: "NodePort", ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }] }),
      { apiVersion: "networking.k8s.io/v1", kind: "Ingress", metadata: { name: "web" }, spec: { rules } },
      podOf("web", { readinessProbe: { httpGet: { port: 9 } } }),
    ]);
    await cluster.clock.advance("5s");
    await expect(cluster.visit("http://web")).rejects.toThrow("no ready endpoint");
    await cluster.apply(deploymentOf(2, "web", { readinessProbe: { httpGet: { port: 8080 } } }));
    const names = (await waitForReadyPods(cluster, 2)).map(({ metadata }) => `${metadata.name}!`);
    for (const url of ["http://web", "http://web.default.svc", "http://node-2:30080", "http://shop.example/cart"]) {
      const answers = Array.from({ length: 20 }, () =>
        responseTextOf(cluster.visit(url, { method: "POST", body: "!" })),
      );
      expect(new Set(await Promise.all(answers))).toEqual(new Set(names));
    }
    expect((await cluster.visit("http://shop.example/other")).status).toBe(404);
  });

  test("warns once that it does not enforce NetworkPolicies", async () => {
    const messages: string[] = [];
    await using cluster = await start({
      nodes: 2,
      onLog: ({ level, message }) => level === "warn" && messages.push(message),
    });
    await cluster.apply({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "a" },
      spec: {},
    });
    await cluster.clock.advance("1s");
    expect(messages).toEqual([expect.stringContaining("does not enforce")]);
  });
});

describe("nodes", () => {
  test.each(["kill", "partition"] as const)(
    "after %s of the leader, a new leader reschedules its pods",
    async (fault) => {
      await using cluster = await start({ nodes: 4, servers: 3 });
      await cluster.apply(deploymentOf(4, "web"));
      await waitForReadyPods(cluster, 4);
      const former = cluster.leader!;
      former[fault]();
      await waitForReadyPods(cluster, 4, ({ spec }) => spec.nodeName !== former.name);
      expect(cluster.leader!.name).not.toBe(former.name);
      former.start();
      former.reconnect();
      await cluster.apply(podOf("back", {}, { nodeSelector: { "kubernetes.io/hostname": former.name } }));
      await waitForReadyPods(cluster, 5);
    },
  );

  test("objects and volumes survive a power loss, but watches close", async () => {
    const counter: Image = ({ readFile, writeFile, serve }) => {
      for (const path of ["/data/starts", "/tmp/starts"]) writeFile(path, `${readFile(path) ?? ""}x`);
      serve(8080, () => new Response(`${readFile("/data/starts")} ${readFile("/tmp/starts")}`));
    };
    await using cluster = await start({ images: { counter } });
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    await cluster.apply([
      { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "data" }, spec },
      podOf(
        "counter",
        { volumeMounts: [{ name: "data", mountPath: "/data" }] },
        { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
      ),
      serviceOf("counter"),
    ]);
    await waitForReadyPods(cluster, 1);
    const watch = await cluster.fetch("/api/v1/pods?watch=true");
    cluster.node("node-1").kill();
    await expect(watch.text()).rejects.toThrow("connection reset");
    await expect(listClusterPods(cluster)).rejects.toThrow("no server");
    cluster.node("node-1").start();
    expect(await cluster.waitFor(() => responseTextOf(cluster.visit("http://counter")))).toBe("xx x");
  });

  test("a leader that reaches only a worker is replaced, and both nodes' pods are rescheduled", async () => {
    await using cluster = await start({ nodes: 4, servers: 3 });
    await cluster.apply(deploymentOf(4, "web"));
    await waitForReadyPods(cluster, 4);
    const minority = [cluster.leader!, cluster.node("node-4")];
    const majority = cluster.nodes.filter((node) => !minority.includes(node));
    for (const node of minority) node.partition(majority);
    await waitForReadyPods(cluster, 4, ({ spec }) => majority.some(({ name }) => name === spec.nodeName));
    for (const node of minority) node.reconnect();
    await cluster.waitFor(async () => (await listClusterPods(cluster)).length === 4);
    expect(() => minority[0]!.partition(["node-4"] as never)).toThrow("takes a list of nodes");
  });

  test("after a reboot, a kubelet with slow writes reports the previous container's exit, and then stops writing", async () => {
    const held: (() => void)[] = [];
    let isSlow = false;
    await using cluster = await start({
      onMessage: ({ resource }) =>
        isSlow && resource === "pods/status" ? new Promise<void>((resolve) => held.push(resolve)) : undefined,
    });
    await cluster.apply(podOf("web"));
    await waitForReadyPods(cluster, 1);
    isSlow = true;
    cluster.node("node-1").kill();
    cluster.node("node-1").start();
    for (let second = 0; second < 20; second++) {
      held.shift()?.();
      await cluster.clock.advance("1s");
    }
    expect(held).toEqual([]);
    expect((await listClusterPods(cluster))[0]!.status!.containerStatuses).toMatchObject([
      { ready: true, restartCount: 1, lastState: { terminated: { exitCode: 137 } } },
    ]);
  });

  test("after a reboot, a Job pod is unready while its init container reruns, and its failure is reported", async () => {
    let prepare: Image = () => 0;
    await using cluster = await start({ images: { prepare: (container) => prepare(container) } });
    const initContainers = [{ name: "prepare", image: "prepare" }];
    await cluster.apply(podOf("job", {}, { restartPolicy: "OnFailure", initContainers }));
    await waitForReadyPods(cluster, 1);
    const exit = Promise.withResolvers<number>();
    prepare = () => exit.promise;
    cluster.node("node-1").kill();
    cluster.node("node-1").start();
    const statusAfter = async (time: string) => {
      await cluster.clock.advance(time);
      return (await listClusterPods(cluster))[0]!.status!;
    };
    const initializing = await statusAfter("20s");
    expect(initializing.initContainerStatuses).toMatchObject([{ ready: false, restartCount: 1 }]);
    expect(initializing.containerStatuses).toMatchObject([{ state: { waiting: { reason: "PodInitializing" } } }]);
    const unmet = initializing.conditions!.filter(({ status }) => status === "False").map(({ type }) => type);
    expect(unmet).toEqual(["Ready", "ContainersReady"]);
    exit.resolve(3);
    expect((await statusAfter("1m")).initContainerStatuses).toMatchObject([
      { state: { waiting: { reason: "CrashLoopBackOff" } }, lastState: { terminated: { exitCode: 3 } } },
    ]);
    prepare = () => 0;
    await waitForReadyPods(cluster, 1);
  });

  test("after each reboot, the previous log comes from the preceding run", async () => {
    let runs = 0;
    const counter: Image = (container) => {
      container.log(`run ${++runs}`);
      return web(container);
    };
    await using cluster = await start({ images: { counter } });
    await cluster.apply(podOf("counter"));
    await waitForReadyPods(cluster, 1);
    for (const reboots of [1, 2]) {
      cluster.node("node-1").kill();
      cluster.node("node-1").start();
      await waitForReadyPods(cluster, 1, ({ status }) => status!.containerStatuses![0]!.restartCount === reboots);
      expect(await fetchPodLog(cluster, "counter", "?previous=true")).toBe(`run ${reboots}\n`);
    }
  });

  test("a node partitioned from another node still serves its node port", async () => {
    await using cluster = await start({ nodes: 2, images: { web } });
    const ports = [{ port: 8080, nodePort: 30_080 }];
    await cluster.apply([podOf("web", {}, { nodeName: "node-2" }), serviceOf("web", { type: "NodePort", ports })]);
    await cluster.waitFor(() => cluster.visit("http://node-2:30080"));
    cluster.node("node-2").partition([cluster.node("node-1")]);
    expect(await responseTextOf(cluster.visit("http://node-2:30080"))).toBe("web");
    await expect(cluster.visit("http://node-1:30080")).rejects.toThrow("refused");
  });

  test.each([
    [{ nodes: [{ name: "A B" }] }, 'a node cannot be called "A B"'],
    [{ nodes: [{ cpus: -1 }] }, "cpus must be a positive number"],
    [{ startTime: "today" }, "startTime must be a valid Date"],
    [{ images: { web: 3 } }, "the image web must be a function"],
  ])("no node starts with the options %j", async (options, message) => {
    await expect(start(options as ClusterOptions)).rejects.toThrow(message);
  });

  test("a new node runs the pod that was unschedulable", async () => {
    await using cluster = await start();
    await cluster.apply(podOf("large", { resources: { requests: { cpu: "10" } } }));
    await cluster.addNode({ name: "big", cpus: 16 });
    expect((await waitForReadyPods(cluster, 1))[0]!.spec.nodeName).toBe("big");
  });
});
