/** Tests the kubelet's metric names, types and labels, and its Summary API. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import type { Kubelet } from "#node/kubelet/index.ts";
import { parseMetrics, type Scrape } from "../../support/prometheus.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";

let t: TestKubelet;

beforeAll(async () => {
  t = await startKubelet({
    simulation: { script: () => ({ usage: { cpus: 0.25, memoryBytes: 64 * 2 ** 20 } }) },
  });
  const resources = { requests: { cpu: "100m" }, limits: { cpu: "500m", memory: "128Mi" } };
  const probe = { httpGet: { path: "/", port: 80 }, periodSeconds: 5 };
  t.host.onHttp = () => ({ status: 200, body: "" });
  await t.createPod("web", {
    containers: [{ name: "app", image: "busybox:1.36", resources, readinessProbe: probe }],
  });
  await t.untilPhase("web", "Running");
  await t.world.advance(20_000);
});

afterAll(() => t[Symbol.asyncDispose]());

const apiServer = { type: "apiServer" } as const;
const get = (path: string) => t.kubelet.api.handle(new Request(`https://kubelet${path}`), apiServer);

async function scrape(path: string): Promise<Scrape> {
  const answer = await get(path);
  expect(answer.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8");
  return parseMetrics(await answer.text());
}

test("/metrics/resource serves the series that metrics-server reads", async () => {
  const found = await scrape("/metrics/resource");
  const pod = { namespace: "default", pod: "web" };
  const container = { ...pod, container: "app" };
  const summary = [...found].flatMap(([name, all]) => all.map(({ type, labels }) => [name, type, labels]));
  expect(summary).toEqual([
    ["container_cpu_usage_seconds_total", "counter", container],
    ["container_memory_working_set_bytes", "gauge", container],
    ["container_start_time_seconds", "gauge", container],
    ["container_swap_usage_bytes", "gauge", container],
    ["node_cpu_usage_seconds_total", "counter", {}],
    ["node_memory_working_set_bytes", "gauge", {}],
    ["node_swap_usage_bytes", "gauge", {}],
    ["pod_cpu_usage_seconds_total", "counter", pod],
    ["pod_memory_working_set_bytes", "gauge", pod],
    ["pod_swap_usage_bytes", "gauge", pod],
    ["resource_scrape_error", "gauge", {}],
    ["scrape_error", "gauge", {}],
  ]);
  const cpu = found.get("container_cpu_usage_seconds_total")![0]!;
  const startedSeconds = found.get("container_start_time_seconds")![0]!.value;
  expect(cpu.value).toBeCloseTo(0.25 * (cpu.atMs! / 1000 - startedSeconds));
  expect(found.get("container_memory_working_set_bytes")![0]!.value).toBe(64 * 2 ** 20);
});

test("/metrics/cadvisor serves the series and labels that common dashboards query", async () => {
  const found = await scrape("/metrics/cadvisor");
  const { id } = (await t.runtime.listContainers())[0]!;
  const labels = { container: "app", image: "busybox:1.36", name: id, namespace: "default", pod: "web" };
  const value = (name: string) => found.get(name)?.find((each) => each.labels["pod"] === "web");
  expect(value("container_cpu_usage_seconds_total")?.labels).toMatchObject({ ...labels, cpu: "total" });
  expect(value("container_memory_working_set_bytes")?.labels).toMatchObject(labels);
  expect(value("container_spec_cpu_quota")?.value).toBe(50_000);
  expect(value("container_spec_memory_limit_bytes")?.value).toBe(128 * 2 ** 20);
  expect(found.get("container_fs_usage_bytes")?.[0]?.labels).toMatchObject({ id: "/", device: "/dev/sda1" });
  expect(found.get("machine_memory_bytes")?.[0]?.value).toBe(8 * 2 ** 30);
  for (const [name, all] of found) {
    const keys = all.map((each) => Object.keys(each.labels).sort().join());
    expect([name, new Set(keys).size]).toEqual([name, 1]);
  }
});

test("/metrics serves the kubelet's own metrics", async () => {
  const found = await scrape("/metrics");
  expect(found.get("kubelet_node_name")?.[0]?.labels).toEqual({ node: "node-1" });
  expect(found.get("kubelet_running_pods")?.[0]?.value).toBe(1);
  expect(found.get("kubelet_running_containers")?.[0]).toMatchObject({
    value: 1,
    labels: { container_state: "running" },
  });
  const created = found
    .get("kubelet_runtime_operations_total")
    ?.find((each) => each.labels["operation_type"] === "create_container");
  expect(created?.value).toBe(1);
});

test("/metrics counts each container termination once, and resets on kubelet restart", async () => {
  const script = () => ({ exitAfterMs: 1000, exitCode: 139 });
  await using own = await startKubelet({ simulation: { script } });
  const counts = async ({ api }: Pick<Kubelet, "api">) => {
    const answer = await api.handle(new Request("https://kubelet/metrics"), apiServer);
    const series = parseMetrics(await answer.text()).get("kubelet_terminated_containers_total") ?? [];
    return series.map(({ labels, value }): object => ({ ...labels, value }));
  };
  await own.createPod("crashing", { containers: [{ name: "app", image: "busybox:1.36" }] });
  const waitsAfter = (restarts: number) => (pod: Pod | undefined) => {
    const [app] = pod?.status?.containerStatuses ?? [];
    return app?.restartCount === restarts && app.state?.waiting?.reason === "CrashLoopBackOff";
  };
  await own.until("crashing", waitsAfter(1));
  await own.world.advance(10_000);
  await own.until("crashing", waitsAfter(2));
  expect(await counts(own.kubelet)).toEqual([
    { container_type: "container", exit_code: "139", reason: "Error", value: 3 },
  ]);
  const restarted = await own.restart();
  await own.world.advance(1000);
  expect(await counts(restarted)).toEqual([]);
});

test("/metrics/probes counts the probes of pods that exist", async () => {
  const [series] = (await scrape("/metrics/probes")).get("prober_probe_total")!;
  expect(series!.labels).toMatchObject({ container: "app", pod: "web", probe_type: "Readiness", result: "successful" });
  expect(series!.value).toBeGreaterThan(3);
});

test("/stats/summary reports node and pod stats, and averages since the last sample", async () => {
  const summary = async (query = "") => (await (await get(`/stats/summary${query}`)).json()) as Summary;
  await summary();
  await t.world.advance(10_000);
  const { node, pods } = await summary();
  expect(node).toMatchObject({ nodeName: "node-1", memory: { availableBytes: 7 * 2 ** 30 } });
  expect(pods[0]).toMatchObject({ podRef: { name: "web", namespace: "default" }, containers: [{ name: "app" }] });
  expect(pods[0]!.containers[0]!.cpu.usageNanoCores).toBe(0.25e9);
  expect(Object.keys((await summary("?only_cpu_and_memory=true")).node)).toEqual(
    expect.not.arrayContaining(["fs", "network", "runtime"]),
  );
});

interface Summary {
  readonly node: object;
  readonly pods: readonly { readonly containers: readonly { readonly cpu: { readonly usageNanoCores: number } }[] }[];
}

test("back-to-back scrapes share one cached sample", async () => {
  let readings = 0;
  const { usage } = t.host;
  t.host.usage = () => {
    readings++;
    return usage();
  };
  await t.world.advance(1_000);
  const paths = ["/metrics/resource", "/metrics/cadvisor", "/stats/summary", "/metrics", "/metrics/resource"];
  await Promise.all(paths.map((path) => get(path)));
  expect(readings).toBe(1);
  await t.world.advance(1_000);
  await get("/metrics/resource");
  expect(readings).toBe(2);
});

test("/runningpods/ and /configz are served", async () => {
  const running = (await (await get("/runningpods/")).json()) as { items: readonly { metadata: { name: string } }[] };
  expect(running.items.map(({ metadata }) => metadata.name)).toEqual(["web"]);
  const { kubeletconfig } = (await (await get("/configz")).json()) as { kubeletconfig: object };
  expect(kubeletconfig).toMatchObject({ port: 10250, authentication: { anonymous: { enabled: false } } });
});
