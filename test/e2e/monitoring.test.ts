/** Tests what metrics and log collectors find on a node. They query port 10250 directly, and read files. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { parseMetrics, type Scrape } from "../support/prometheus.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

/** The patterns from Fluent Bit's default configuration, for symlink names and CRI log lines. */
const linkName =
  /^(?<pod>[a-z0-9](?:[-a-z0-9]*[a-z0-9])?(?:\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)_(?<namespace>[^_]+)_(?<container>.+)-(?<id>[a-z0-9]{64})\.log$/;
const criLine = /^(?<time>[^ ]+) (?<stream>stdout|stderr) (?<tag>[^ ]*) (?<message>.*)$/;

const sumOf = (scrape: Scrape, name: string) => (scrape.get(name) ?? []).reduce((sum, { value }) => sum + value, 0);

/** kube-prometheus-stack creates Services with these selectors and ports, and its dashboards read these series. */
const targets = [
  { label: "component", name: "kube-scheduler", port: 10259, series: "scheduler_schedule_attempts_total" },
  { label: "component", name: "kube-controller-manager", port: 10257, series: "workqueue_adds_total" },
  { label: "component", name: "etcd", port: 2381, series: "etcd_server_leader_changes_seen_total" },
  { label: "k8s-app", name: "kube-proxy", port: 10249, series: "kubeproxy_sync_proxy_rules_duration_seconds_count" },
  { label: "k8s-app", name: "kube-dns", port: 9153, series: "coredns_dns_responses_total" },
];

describe.skipIf(cannotRun(skipReason))("monitoring", () => {
  let cluster: Cluster;
  const logs = mkdtempSync(join(tmpdir(), "kubun-logs-"));
  const scrape = async (path: string) => parseMetrics(`${(await cluster.must(["get", "--raw", path])).trim()}\n`);

  beforeAll(async () => {
    cluster = new Cluster(["--pod-logs-dir", join(logs, "pods"), "--node-name", "n1"]);
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    // `agent reset` has removed the logs of all pods.
    expect([readdirSync(join(logs, "pods")), readdirSync(join(logs, "containers"))]).toEqual([[], []]);
    rmSync(logs, { recursive: true });
  });

  test("kubelet certificates verify against the in-cluster CA, and kubelets enforce RBAC", async () => {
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

  test("every server and node metric has help text, and a type that matches its name", async () => {
    const ofServer = await scrape("/metrics");
    expect(ofServer.get("etcd_server_proposals_committed_total")).toMatchObject([{ type: "counter" }]);
    expect(ofServer.get("kubun_event_loop_lag_seconds_count")).toHaveLength(2);
    const ofNode = await scrape("/api/v1/nodes/n1/proxy/metrics");
    for (const name of ["kubun_cache_bytes", "kubun_memory_bytes"]) expect(ofNode.has(name)).toBe(true);
    for (const name of ["subprocess_memory", "watch_cache", "store_value"]) {
      expect(sumOf(ofServer, `kubun_${name}_bytes`)).toBeGreaterThan(100_000);
    }
  });

  test("container logs remain available to log collectors shortly after pod deletion", async () => {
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

  test("kubectl top shows node and pod resource usage", async () => {
    const script = "while true; do :; done";
    await cluster.must(["run", "busy", "--image", busyboxImage, "--restart=Never", "--", "sh", "-c", script]);
    await cluster.must(["wait", "pod/busy", "--for=condition=Ready", "--timeout=60s"]);
    expect(await cluster.must(["top", "nodes", "--no-headers"])).toMatch(/^n1 +[1-9]\d*m +\d+% +[1-9]\d*Mi +\d+%/);
    expect(await cluster.must(["top", "pods", "--no-headers"])).toMatch(/^busy +[1-9]\d*m +\d+Mi/m);
    await cluster.must(["delete", "pod", "busy", "--now"]);
  });

  test("the series that upstream's alerts and dashboards use have samples", async () => {
    const expected = {
      "/metrics": [
        "apiserver_client_certificate_expiration_seconds_sum",
        "rest_client_requests_total",
        "workqueue_adds_total",
      ],
      "/api/v1/nodes/n1/proxy/metrics": [
        "kubelet_certificate_manager_client_ttl_seconds",
        "kubelet_certificate_manager_server_ttl_seconds",
        "kubelet_pleg_relist_duration_seconds_sum",
        "kubelet_pod_start_duration_seconds_sum",
        "kubelet_pod_worker_duration_seconds_sum",
        "rest_client_requests_total",
        "storage_operation_duration_seconds_sum",
      ],
    };
    for (const [path, names] of Object.entries(expected)) {
      const found = await scrape(path);
      expect(names.filter((name) => sumOf(found, name) <= 0)).toEqual([]);
    }
  });

  test("a kube-system Service exposes a component's metrics port, alongside host processes and host ports", async () => {
    using _program = Bun.listen({ hostname: "0.0.0.0", port: 2381, socket: { data() {} } });
    const ports = [{ containerPort: 80, hostPort: 9153 }];
    const containers = [{ name: "app", image: busyboxImage, command: ["sleep", "1000"], ports }];
    const create = (items: readonly object[]) =>
      cluster.must(["create", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    await create([{ apiVersion: "v1", kind: "Pod", metadata: { name: "tenant" }, spec: { containers } }]);
    await cluster.must(["wait", "pod/tenant", "--for=condition=Ready", "--timeout=60s"]);
    await cluster.must(["create", "serviceaccount", "reader"]);
    await cluster.must([
      "create",
      "clusterrolebinding",
      "reader",
      "--clusterrole=system:monitoring",
      "--serviceaccount=default:reader",
    ]);
    const reader = await cluster.must(["create", "token", "reader"]);
    const tenant = await cluster.must(["create", "token", "default"]);
    const get = (url: string, token: string) =>
      fetch(url, {
        headers: { authorization: `Bearer ${token}` },
        tls: { rejectUnauthorized: false },
        keepalive: false,
      });
    const isClosed = () =>
      get("http://10.42.0.1:10249/metrics", reader).then(
        () => undefined,
        () => true,
      );
    expect(await isClosed()).toBe(true);

    await create(
      targets.map(({ label, name, port }) => ({
        apiVersion: "v1",
        kind: "Service",
        metadata: { name: `of-${name}`, namespace: "kube-system", labels: { job: name } },
        spec: { clusterIP: "None", selector: { [label]: name }, ports: [{ name: "http-metrics", port }] },
      })),
    );
    for (const { name, port, series } of targets) {
      const [target, ofSlice] = await eventually(`${name} has an endpoint of both kinds`, async () => {
        const output = "jsonpath={..ip}:{..subsets..port} {..endpoints[*].addresses[*]}:{.items[*].ports[*].port}";
        const text = await cluster.must([
          "get",
          "endpoints,endpointslices",
          "-n",
          "kube-system",
          "-l",
          `job=${name}`,
          "-o",
          output,
        ]);
        return /^(\S+:\d+) (\S+:\d+)/.exec(text)?.slice(1);
      });
      expect([ofSlice, target === `10.42.0.1:${port}`]).toEqual([target, port !== 2381 && port !== 9153]);
      const url = `${port > 10250 ? "https" : "http"}://${target}/metrics`;
      const answers = await Promise.all(["", tenant, reader].map((token) => get(url, token)));
      expect(answers.map(({ status }) => status)).toEqual([401, 403, 200]);
      if (name === "kube-dns")
        await cluster.must(["exec", "tenant", "--", "nslookup", "kubernetes.default.svc.cluster.local"]);
      expect([series, sumOf(parseMetrics(await (await get(url, reader)).text()), series) > 0]).toEqual([series, true]);
    }

    await cluster.must(["delete", "services", "-n", "kube-system", "-l", "job"]);
    await eventually("the port is closed", isClosed);
  });

  test("kubectl get --raw reads metrics and logs of a node", async () => {
    const raw = (path: string) => cluster.must(["get", "--raw", `/api/v1/nodes/n1/proxy/${path}`]);
    expect(await raw("metrics/cadvisor")).toContain("machine_memory_bytes");
    expect(JSON.parse(await raw("stats/summary"))).toMatchObject({ node: { nodeName: "n1" } });
    expect(await raw("configz")).toContain('"port":10250');
    expect(await raw("logs")).toContain("<pre>");
  });
});
