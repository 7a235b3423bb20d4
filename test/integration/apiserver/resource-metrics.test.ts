/** metrics.k8s.io without an extension server. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const metrics = "/apis/metrics.k8s.io/v1beta1";
let api: TestServer;

beforeAll(async () => {
  api = await startServer({
    kubelet: {
      request: async ({ nodeName }, path) => {
        if (path !== "/metrics/resource") throw new Error(`unexpected path ${path}`);
        return new Response(resourceMetrics(nodeName, Date.now()));
      },
      upgrade: () => Promise.reject(new Error("not in this test")),
    },
  });
  for (const [name, ready] of Object.entries({ "node-1": "True", "node-2": "False" })) {
    await api.call("POST", "/api/v1/nodes", { metadata: { name, labels: { ready } } });
    const status = {
      addresses: [{ type: "InternalIP", address: "192.0.2.7" }],
      conditions: [{ type: "Ready", status: ready }],
    };
    const headers = { "content-type": "application/merge-patch+json" };
    await api.call("PATCH", `/api/v1/nodes/${name}/status`, { status }, { headers });
  }
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
  for (const name of ["web", "other", "waiting"]) {
    await api.call("POST", defaultPodsPath, pod(name, {}, { labels: { app: name } }));
    if (name === "waiting") continue;
    const target = { kind: "Node", name: "node-1" };
    await api.call("POST", `${defaultPodsPath}/${name}/binding`, { metadata: { name }, target });
  }
});

afterAll(() => api[Symbol.asyncDispose]());

/** The node constantly uses a quarter of a core, and each pod a tenth. */
function resourceMetrics(node: string, nowMs: number): string {
  const series = (name: string, labels: string, value: number) => `${name}${labels} ${value} ${nowMs}\n`;
  const ofPod = (name: string) => {
    const labels = `{container="app",namespace="default",pod="${name}"}`;
    return (
      series("container_cpu_usage_seconds_total", labels, nowMs / 10_000) +
      series("container_memory_working_set_bytes", labels, 4 * 1024 * 1024)
    );
  };
  const ofNode =
    series("node_cpu_usage_seconds_total", "", nowMs / 4000) + series("node_memory_working_set_bytes", "", 1024);
  return node === "node-1" ? ofNode + ofPod("web") + ofPod("other") : ofNode;
}

const coresOf = (cpu: string): number => Math.round(Number.parseInt(cpu, 10) / 1e7) / 100;

test("usage is reported for ready nodes and for selected pods", async () => {
  const nodes = (await api.call("GET", `${metrics}/nodes`)).body;
  expect(nodes).toMatchObject({
    kind: "NodeMetricsList",
    apiVersion: "metrics.k8s.io/v1beta1",
    items: [{ metadata: { name: "node-1", labels: { ready: "True" } }, usage: { memory: "1Ki" } }],
  });
  expect(coresOf(nodes.items[0].usage.cpu)).toBe(0.25);

  const { body } = await api.call("GET", `${metrics}/pods?labelSelector=app%20in%20(web,waiting)`);
  expect(body.items).toMatchObject([
    { metadata: { name: "web", namespace: "default" }, containers: [{ name: "app", usage: { memory: "4096Ki" } }] },
  ]);
  expect(coresOf(body.items[0].containers[0].usage.cpu)).toBe(0.1);
  expect((await api.call("GET", `${metrics}/namespaces/other/pods`)).body.items).toEqual([]);
});

test("the metrics API serves single objects and Tables, and rejects invalid requests", async () => {
  const one = await api.call("GET", `${metrics}/namespaces/default/pods/other`);
  expect(one.body).toMatchObject({ kind: "PodMetrics", metadata: { name: "other" } });
  const accept = "application/json;as=Table;g=meta.k8s.io;v=v1";
  const table = await api.call("GET", `${metrics}/nodes`, undefined, { headers: { accept } });
  expect(table.body.rows[0].cells).toEqual([
    "node-1",
    expect.stringMatching(/^\d+n$/),
    "1Ki",
    expect.stringMatching(/^\d[\d.]*s$/),
  ]);
  expect((await api.call("GET", `${metrics}/namespaces/default/pods/waiting`)).body).toMatchObject({
    code: 404,
    message: 'pods.metrics.k8s.io "waiting" not found',
  });
  expect((await api.call("DELETE", `${metrics}/nodes/node-1`)).code).toBe(405);
  expect((await api.call("GET", `${metrics}/nodes?watch=1`)).code).toBe(405);
  const user = { username: "somebody", groups: ["system:authenticated"] };
  expect((await api.call("GET", `${metrics}/nodes`, undefined, { user })).code).toBe(403);
});

test("protobuf is served to clients that prefer it", async () => {
  const accept = "application/vnd.kubernetes.protobuf,application/json";
  const { headers, text } = await api.call("GET", `${metrics}/nodes`, undefined, { headers: { accept } });
  expect(headers.get("content-type")).toBe("application/vnd.kubernetes.protobuf");
  expect(text).toContain("NodeMetricsList");
});

test("there is no APIService, so that Helm can install metrics-server", async () => {
  const { body } = await api.call("GET", "/apis/apiregistration.k8s.io/v1/apiservices");
  const names = (body.items as { metadata: { name: string } }[]).map(({ metadata }) => metadata.name);
  expect([names.includes("v1.apps"), names.includes("v1beta1.metrics.k8s.io")]).toEqual([true, false]);
});
