/** What programs for metrics and logs find on a node. They ask port 10250 themselves, and read files. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { parseMetrics } from "../support/prometheus.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, obstacle } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

/** As in the settings that Fluent Bit is shipped with: the name of a link, and a line of a log in CRI format. */
const linkName =
  /^(?<pod>[a-z0-9](?:[-a-z0-9]*[a-z0-9])?(?:\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)_(?<namespace>[^_]+)_(?<container>.+)-(?<id>[a-z0-9]{64})\.log$/;
const criLine = /^(?<time>[^ ]+) (?<stream>stdout|stderr) (?<tag>[^ ]*) (?<message>.*)$/;

describe.skipIf(cannotRun(obstacle))("monitoring", () => {
  let cluster: Cluster;
  const logs = mkdtempSync(join(tmpdir(), "kubun-logs-"));

  beforeAll(async () => {
    cluster = new Cluster(["--pod-logs", join(logs, "pods"), "--node-name", "n1"]);
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    // `agent reset` has removed the logs of all pods.
    expect([readdirSync(join(logs, "pods")), readdirSync(join(logs, "containers"))]).toEqual([[], []]);
    rmSync(logs, { recursive: true });
  });

  test("kubelets are verified with the CA that pods have, and serve what RBAC allows", async () => {
    await cluster.must(["create", "serviceaccount", "metrics"]);
    await cluster.must(["create", "clusterrole", "metrics", "--verb=get", "--resource=nodes/metrics,nodes/stats"]);
    await cluster.must([
      "create",
      "clusterrolebinding",
      "metrics",
      "--clusterrole=metrics",
      "--serviceaccount=default:metrics",
    ]);
    const ca = await eventually("pods have a CA", async () => {
      const { stdout } = await cluster.kubectl([
        "get",
        "configmap",
        "kube-root-ca.crt",
        "-o",
        "jsonpath={.data.ca\\.crt}",
      ]);
      return stdout || undefined;
    });
    const { status } = JSON.parse(await cluster.must(["get", "node", "n1", "-o", "json"]));
    const { address } = status.addresses.find(({ type }: { type: string }) => type === "InternalIP");
    const get = async (path: string, account: string) => {
      const token = await cluster.must(["create", "token", account]);
      const url = `https://${address}:${status.daemonEndpoints.kubeletEndpoint.Port}${path}`;
      return fetch(url, { headers: { authorization: `Bearer ${token}` }, tls: { ca }, keepalive: false });
    };
    for (const [path, content] of [
      ["/metrics", "\nkubelet_node_name{"],
      ["/metrics/resource", "\nnode_cpu_usage_seconds_total "],
      ["/metrics/cadvisor", "\nmachine_memory_bytes{"],
      ["/stats/summary", '"nodeName":"n1"'],
    ] as const) {
      expect(await (await get(path, "metrics")).text()).toContain(content);
      expect([path, (await get(path, "default")).status]).toEqual([path, 403]);
    }
    expect((await get("/pods", "metrics")).status).toBe(403);
  });

  test("every family of the server and of the node has a help text, and a type that fits its name", async () => {
    const scrape = async (path: string) => parseMetrics(`${(await cluster.must(["get", "--raw", path])).trim()}\n`);
    const ofServer = await scrape("/metrics");
    expect(ofServer.get("etcd_server_proposals_committed_total")).toMatchObject([{ type: "counter" }]);
    expect(ofServer.get("kubun_event_loop_lag_seconds_count")).toHaveLength(2);
    const ofNode = await scrape("/api/v1/nodes/n1/proxy/metrics");
    for (const name of ["kubun_cache_bytes", "kubun_memory_bytes"]) expect(ofNode.has(name)).toBe(true);
    const sum = (name: string) => ofServer.get(name)!.reduce((total, { value }) => total + value, 0);
    for (const name of ["subprocess_memory", "watch_cache", "store_value"]) {
      expect(sum(`kubun_${name}_bytes`)).toBeGreaterThan(100_000);
    }
  });

  test("log collectors find the logs of containers, also just after their pod", async () => {
    const script = "echo first; echo problem >&2; sleep 1000";
    await cluster.must(["run", "talk", "--image", busyboxImage, "--restart=Never", "--", "sh", "-c", script]);
    await cluster.must(["wait", "pod/talk", "--for=condition=Ready", "--timeout=60s"]);
    const [name = ""] = readdirSync(join(logs, "containers"));
    expect(linkName.exec(name)?.groups).toMatchObject({ pod: "talk", namespace: "default", container: "talk" });
    const link = join(logs, "containers", name);
    const lines = await eventually("both lines are there", async () => {
      const all = readFileSync(link, "utf8").split("\n").slice(0, -1);
      return all.length === 2 ? all : undefined;
    });
    expect(
      lines.map((line) => criLine.exec(line)?.groups).sort((a, b) => (a!["stream"]! < b!["stream"]! ? 1 : -1)),
    ).toMatchObject([
      { stream: "stdout", tag: "F", message: "first" },
      { stream: "stderr", tag: "F", message: "problem" },
    ]);
    const uid = await cluster.must(["get", "pod", "talk", "-o", "jsonpath={.metadata.uid}"]);
    expect(existsSync(join(logs, "pods", `default_talk_${uid}`, "talk/0.log"))).toBe(true);
    await cluster.must(["delete", "pod", "talk", "--now"]);
    expect(readFileSync(link, "utf8")).toContain("problem");
  });

  test("kubectl top shows what nodes and pods use", async () => {
    const script = "while true; do :; done";
    await cluster.must(["run", "busy", "--image", busyboxImage, "--restart=Never", "--", "sh", "-c", script]);
    await cluster.must(["wait", "pod/busy", "--for=condition=Ready", "--timeout=60s"]);
    expect(await cluster.must(["top", "nodes", "--no-headers"])).toMatch(/^n1 +[1-9]\d*m +\d+% +[1-9]\d*Mi +\d+%/);
    expect(await cluster.must(["top", "pods", "--no-headers"])).toMatch(/^busy +[1-9]\d*m +\d+Mi/m);
    await cluster.must(["delete", "pod", "busy", "--now"]);
  });

  test("kubectl get --raw reads metrics and logs of a node", async () => {
    const raw = (path: string) => cluster.must(["get", "--raw", `/api/v1/nodes/n1/proxy/${path}`]);
    expect(await raw("metrics/cadvisor")).toContain("machine_memory_bytes");
    expect(JSON.parse(await raw("stats/summary"))).toMatchObject({ node: { nodeName: "n1" } });
    expect(await raw("configz")).toContain('"port":10250');
    expect(await raw("logs")).toContain("<pre>");
  });
});
