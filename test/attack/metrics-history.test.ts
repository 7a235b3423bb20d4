/** The metrics history, as seen by tenants, and with nodes that fail or lie. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { latencyBucketOf } from "#features/ingress/api/route-traffic.ts";
import {
  type MetricsHistory,
  metricsHistoryPath,
  type MetricsQuery,
  routeErrorsAnnotation,
} from "#features/monitoring/api/index.ts";
import { hourMs, intervalStartMs, minuteMs } from "#features/monitoring/api/measurement.ts";
import { timelinePrefix } from "#features/monitoring/api/timeline-record.ts";
import { monitoringApi } from "#features/monitoring/apiserver/index.ts";
import { mergePatch } from "../integration/apiserver/fixtures.ts";
import { type AttackedServer, attackerNamespace, startAttackedServer, victimNamespace } from "./api-server.ts";

const startMs = intervalStartMs(Date.now() - 2 * hourMs, hourMs);
const range = { sinceMs: startMs, untilMs: startMs + 2 * minuteMs };
const uids: Record<string, string> = { "": "" };
const row = (namespace: string, objects: object) => ({ startMs, namespaceUid: uids[namespace] ?? namespace, objects });
let responses: Record<string, unknown>;
let api: AttackedServer;

beforeAll(async () => {
  const unreachable = () => Promise.reject(new Error("connect 192.0.2.1: refused"));
  api = await startAttackedServer({
    mountedApis: [monitoringApi],
    kubelet: {
      request: async ({ nodeName }) => (responses[nodeName] ? Response.json(responses[nodeName]) : unreachable()),
      upgrade: unreachable,
    },
  });
  await api.call("DELETE", "/api/v1/nodes");
  for (const name of ["a", "b"]) {
    const status = {
      conditions: [{ type: "Ready", status: "True" }],
      addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
    };
    await api.call("POST", "/api/v1/nodes", { metadata: { name }, status });
  }
  for (const name of [attackerNamespace, victimNamespace])
    uids[name] = (await api.call("GET", `/api/v1/namespaces/${name}`)).body.metadata.uid;
});
afterAll(() => api[Symbol.asyncDispose]());

const asTenant = (query: MetricsQuery = {}) =>
  api.as("editor", "GET", metricsHistoryPath({ ...range, namespace: attackerNamespace, ...query }));

test("usage and requests add up across nodes, and a shared volume counts once", async () => {
  const rowsOf = (requests: number, durationMs: number) => [
    row(attackerNamespace, {
      "Deployment/web": { cpuMs: 6_000, memoryBytes: 100 },
      "Ingress/web": { requests, errors: 3, latency: { [latencyBucketOf(durationMs)]: requests } },
      "PersistentVolumeClaim/data": { storageBytes: 70 },
    }),
  ];
  responses = { a: rowsOf(54, 30), b: rowsOf(6, 1000) };
  const values = {
    cpuCores: [0.2, null],
    memoryBytes: [200, null],
    restarts: [0, null],
    storageBytes: [70, null],
    requestsPerSecond: [1, null],
    errorsPerSecond: [0.1, null],
    latencyP50Seconds: [expect.closeTo(0.03, 2), null],
    latencyP95Seconds: [expect.closeTo(1, 1), null],
  };
  expect((await asTenant({ sum: true })).body).toEqual({
    startMs,
    stepMs: minuteMs,
    series: [{ object: "total", values }],
    unavailable: [],
  });
});

test("a minute without requests is zero only if a node that serves the route has measured it", async () => {
  const served = row(attackerNamespace, { "Ingress/web": { requests: 60, errors: 0 } });
  const measured = { ...row("", {}), startMs: startMs + minuteMs };
  const requestRates = async () => ((await asTenant()).body as MetricsHistory).series[0]!.values.requestsPerSecond;
  responses = { a: [served, measured], b: [] };
  expect(await requestRates()).toEqual([1, 0]);
  responses = { a: [served], b: [measured] };
  expect(await requestRates()).toEqual([1, null]);
});

test("a tenant reads only the history of its own namespace's UID", async () => {
  const usage = { memoryBytes: 1 };
  responses = {
    a: [row(attackerNamespace, { "Pod/own": usage }), row(victimNamespace, { "Pod/other": usage })],
    b: [row("deleted-uid", { "Pod/earlier": usage }), row("", { "Node/b": usage })],
  };
  expect(((await asTenant()).body as MetricsHistory).series.map(({ object }) => object)).toEqual(["Pod/own"]);
  for (const namespace of [victimNamespace, undefined]) expect((await asTenant({ namespace })).code).toBe(403);
});

test("a node cannot report the history of another node", async () => {
  responses = { a: [row("", { "Node/a": { memoryBytes: 1 }, "Node/b": { memoryBytes: 1 } })], b: [] };
  const { body } = await api.call("GET", metricsHistoryPath(range));
  expect((body as MetricsHistory).series.map(({ object }) => object)).toEqual(["Node/a"]);
});

test("nodes that are unreachable or send nonsense are named, without their addresses", async () => {
  responses = { a: [row(attackerNamespace, { "Pod/\u001b[2J": { memoryBytes: 1 } })] };
  expect((await asTenant()).body.unavailable).toEqual(
    expect.arrayContaining([
      { node: "a", reason: "the node sent an invalid response" },
      { node: "b", reason: "the node does not respond" },
    ]),
  );
});

test("a tenant sees the errors of its own existing routes, whatever another node reports", async () => {
  const spec = { defaultBackend: { service: { name: "web", port: { number: 80 } } } };
  const report = (namespace: string, name: string) => ({ kind: "Ingress", namespace, name, sinceMs: 1, percent: 90 });
  for (const namespace of [attackerNamespace, victimNamespace])
    await api.call("POST", `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses`, {
      metadata: { name: "web" },
      spec,
    });
  const reports = [
    report(attackerNamespace, "web"),
    report(attackerNamespace, "deleted"),
    report(victimNamespace, "web"),
  ];
  for (const [node, text] of Object.entries({ a: "{", b: JSON.stringify(reports) }))
    await api.call(
      "PATCH",
      `/api/v1/nodes/${node}`,
      { metadata: { annotations: { [routeErrorsAnnotation]: text } } },
      mergePatch,
    );
  const { body } = await api.as("editor", "GET", `/kubun/v1/monitoring/namespaces/${attackerNamespace}/routeerrors`);
  expect(body).toMatchObject([{ namespace: attackerNamespace, name: "web", percent: 90 }]);
});

test("a node that was removed with its history is named", async () => {
  responses = { a: [], b: [] };
  const record = { name: "gone", bootId: "", kubeletVersion: "", removedMs: Date.now() + 1_000 };
  await api.options.storage.txn({
    compare: [],
    failure: [],
    success: [{ type: "put", key: `${timelinePrefix}nodes/gone`, value: Buffer.from(JSON.stringify(record)) }],
  });
  expect((await asTenant({ untilMs: undefined })).body.unavailable).toEqual([
    { node: "gone", reason: "the node was removed from the cluster" },
  ]);
});
