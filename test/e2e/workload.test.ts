/**
 * Tests the example workload: requests, container replacement, scaling, a rollout without failed requests, and
 * deletion.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason, request, run } from "./harness.ts";
import { buildAgentImage, busyboxImage, importBusybox } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("workload", () => {
  let cluster: Cluster;
  const url = "http://127.0.0.1:30080/";

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await Promise.all([buildAgentImage(cluster), importBusybox(cluster)]);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const podNames = async () =>
    (await cluster.must(["get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].metadata.name}"]))
      .split(" ")
      .sort();

  /** Sends requests until `count` different pods have responded, and returns their names. */
  const answering = async (address: string, count: number) => {
    const seen = new Set<string>();
    return eventually(`${count} pods answer on ${address}`, async () => {
      seen.add((await request(address)).pod);
      return seen.size >= count ? [...seen].sort() : undefined;
    });
  };

  test("NodePort on 127.0.0.1 reaches all three pods", async () => {
    expect(await answering(url, 3)).toEqual(await podNames());
  });

  test("the binary serves the dashboard and the documentation", async () => {
    for (const site of ["/ui/", "/docs/", "/play/"])
      expect(await cluster.must(["get", "--raw", site])).toContain("<html");
  });

  test("the ClusterIP is reachable from the host", async () => {
    const ip = await cluster.must(["get", "service", "web", "-o", "jsonpath={.spec.clusterIP}"]);
    expect(await answering(`http://${ip}/`, 3)).toEqual(await podNames());
    expect(await request(`http://${ip}/`)).toMatchObject({ message: "hello from kubun", version: "1" });
  });

  test("the API server proxies requests to a Service, a pod and a node", async () => {
    const [pod] = await podNames();
    const ask = (path: string) => cluster.must(["get", "--raw", path]);
    const namespace = "/api/v1/namespaces/default";
    expect(JSON.parse(await ask(`${namespace}/pods/${pod}/proxy/`))).toMatchObject({ pod, version: "1" });
    expect(JSON.parse(await ask(`${namespace}/services/web:80/proxy/slow?ms=1`))).toMatchObject({ sleptMs: 1 });
    expect(
      await ask(
        `/api/v1/nodes/${await cluster.must(["get", "nodes", "-o", "jsonpath={.items[0].metadata.name}"])}/proxy/healthz`,
      ),
    ).toBe("ok");
    const { code, stderr } = await cluster.kubectl(["get", "--raw", `${namespace}/services/none:80/proxy/`]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("not found")]);
  });

  test("a pod reaches Services by their DNS names, and has a token for the API", async () => {
    const script = [
      "set -e",
      "wget -qO- http://web/ && echo",
      "wget -qO- http://web.default.svc.cluster.local/ && echo",
      "nslookup kubernetes.default.svc.cluster.local",
      'test -n "$KUBERNETES_SERVICE_HOST"',
      'cd /var/run/secrets/kubernetes.io/serviceaccount && test -s ca.crt && test -s token && echo "namespace=$(cat namespace)"',
      "! nslookup nothing.default.svc.cluster.local",
    ].join("; ");
    await cluster.must(["run", "probe", "--image", busyboxImage, "--restart=Never", "--", "sh", "-c", script]);
    await cluster.must(["wait", "pod/probe", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=30s"]);
    const log = await cluster.must(["logs", "probe"]);
    expect(log).toContain("10.43.0.1");
    expect(log).toContain("namespace=default");
    expect(log.match(/"message":"hello from kubun"/g)).toHaveLength(2);
    await cluster.must(["delete", "pod", "probe"]);
  });

  test("a pod in a user namespace has its volumes, its token, and a group that owns them", async () => {
    const script = `set -e; id -u; cat /config/greeting /proc/self/uid_map; test -s $ACCOUNT/token
      echo fine > /scratch/file; stat -c %u:%g /scratch/file; wget -qO- http://web/`;
    const volumes = [
      { name: "config", configMap: { name: "greeting" } },
      { name: "scratch", emptyDir: {} },
    ];
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "own-users" },
      spec: {
        hostUsers: false,
        restartPolicy: "Never",
        securityContext: { fsGroup: 2000 },
        volumes,
        containers: [
          {
            name: "main",
            image: busyboxImage,
            command: ["sh", "-c", script],
            env: [{ name: "ACCOUNT", value: "/var/run/secrets/kubernetes.io/serviceaccount" }],
            volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
          },
        ],
      },
    };
    await cluster.must(["create", "configmap", "greeting", "--from-literal=greeting=hello "]);
    await cluster.must(["create", "-f", "-"], { stdin: JSON.stringify(pod) });
    await cluster.must(["wait", "pod/own-users", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=30s"]);
    const log = await cluster.must(["logs", "own-users"]);
    expect(log).toMatch(/^0\nhello +0 +1[89]\d{8} +65536\n0:2000\n\{.*hello from kubun/);
    await cluster.must(["delete", "pod/own-users", "configmap/greeting"]);
  });

  test("a container killed with SIGKILL is replaced in place", async () => {
    const [name = ""] = await podNames();
    const uid = await cluster.must(["get", "pod", name, "-o", "jsonpath={.metadata.uid}"]);
    const found = await run(["sh", "-c", `grep -l ${uid} /proc/[0-9]*/cgroup 2>/dev/null | cut -d/ -f3`]);
    const pids = found.stdout.split("\n").filter((pid) => pid !== "");
    const server = pids.find((pid) => readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("hello"));
    expect(server).toBeDefined();
    process.kill(Number(server), "SIGKILL");
    await eventually("the container was restarted and is ready", async () => {
      const path =
        "jsonpath={.status.containerStatuses[0].restartCount}/{.status.containerStatuses[0].ready}/{.status.containerStatuses[0].lastState.terminated.exitCode}";
      return (await cluster.must(["get", "pod", name, "-o", path])) === "1/true/137";
    });
    expect(await podNames()).toContain(name);
  });

  test("all five pods serve traffic after a scale-up", async () => {
    await cluster.must(["scale", "deployment/web", "--replicas=5"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
    expect(await answering(url, 5)).toEqual(await podNames());
  });

  test("a rollout and a rollback lose no request", async () => {
    const answers = await whileRequesting(async () => {
      await cluster.must(["set", "env", "deployment/web", "VERSION=2"]);
      await cluster.must(["rollout", "status", "deployment/web", "--timeout=120s"]);
      await cluster.must(["rollout", "undo", "deployment/web"]);
      await cluster.must(["rollout", "status", "deployment/web", "--timeout=120s"]);
    });
    expect(answers.failures).toEqual([]);
    expect(answers.versions.has("1") && answers.versions.has("2")).toBe(true);
    expect(answers.count).toBeGreaterThan(100);
    expect(await cluster.must(["rollout", "history", "deployment/web"])).toContain("3");
  });

  test("deleting all workloads stops every container", async () => {
    await cluster.must(["delete", "-f", "examples/web.yaml", "--timeout=60s"]);
    await eventually("no pod is left", async () => (await cluster.must(["get", "pods", "-o", "name"])) === "");
    await expect(request(url)).rejects.toThrow();
  });

  async function whileRequesting(work: () => Promise<void>) {
    let running = true;
    const failures: string[] = [];
    const versions = new Set<string>();
    let count = 0;
    const loop = async () => {
      while (running) {
        try {
          versions.add((await request(url)).version);
          count += 1;
        } catch (error) {
          failures.push(error instanceof Error ? error.message : String(error));
        }
      }
    };
    const loops = [loop(), loop(), loop()];
    try {
      await work();
    } finally {
      running = false;
      await Promise.all(loops);
    }
    return { failures, versions, count };
  }
});
