/** Tests the timeline's recorder, endpoint and text against an in-process API server. */
import { expect, test } from "bun:test";
import { composeProjectLabel } from "#api/application/index.ts";
import { createLocalClient } from "#api/client/io.ts";
import { formatTime } from "#api/index.ts";
import { problemCatalog as catalog } from "#cmd/agent/problems.ts";
import { logHistoryPath, type Timeline, timelinePath } from "#features/monitoring/api/index.ts";
import { monitoringApi } from "#features/monitoring/apiserver/index.ts";
import { createTimelineStore } from "#features/monitoring/app/timeline-store.ts";
import { formatTimeline } from "#features/monitoring/cli/timeline.ts";
import { ProblemScanner } from "#features/monitoring/controllers/problem-scanner.ts";
import { TimelineRecorder } from "#features/monitoring/controllers/timeline/recorder.ts";
import { attackerNamespace as team, startAttackedServer, victimNamespace } from "../attack/api-server.ts";
import { eventually } from "../support/eventually.ts";
import { mergePatch } from "./apiserver/fixtures.ts";
import { establishCrd } from "./apiserver/establish.ts";
import { admin } from "./apiserver/harness.ts";

const pods = `/api/v1/namespaces/${team}/pods`;
const containers = [{ name: "app", image: "postgres:17" }];

async function setUp() {
  const api = await startAttackedServer({ mountedApis: [monitoringApi], extension: undefined });
  const client = createLocalClient({ transport: (request) => api.server.handle(request, admin), userAgent: "test" });
  let nowMs = Date.now();
  const world = { ...api.options.world, clock: { ...api.options.world.clock, now: () => nowMs } };
  const scan = () => new ProblemScanner({ world, client, catalog, onNextChange: () => () => undefined }).scan();
  const elect = async () => {
    const key = "/kubun/leader";
    const { revision } = await api.storage.txn({
      compare: [],
      success: [{ type: "put", key, value: new Uint8Array(1) }],
      failure: [],
    });
    const store = createTimelineStore(api.storage, { key, modRevision: revision });
    return TimelineRecorder.start({ world, client, catalog, scanner: { scan }, nodeName: "n1", store });
  };
  await establishCrd(api, "deletedclaims.kubun.dev");
  let recorder = await elect();
  const send = async (method: string, path: string, body?: object) => {
    const { code, text } = await api.call(method, path, body, method === "PATCH" ? mergePatch : {});
    if (code > 299) throw new Error(text);
  };
  const read = async (): Promise<Timeline> => {
    nowMs++;
    await recorder.runRound();
    return (await api.call("GET", timelinePath({}))).body;
  };
  const textOf = (timeline: Timeline) => formatTimeline(catalog, timeline, nowMs).replaceAll(/\s+/g, " ");
  return {
    api,
    send,
    read,
    textOf,
    now: () => formatTime(nowMs),
    advance: (ms: number) => (nowMs += ms),
    shows: (text: string) => eventually(text, async () => textOf(await read()).includes(text)),
    /** The previous leader cannot write any more, as after a crash. */
    async changeLeader() {
      const previous = recorder;
      recorder = await elect();
      await expect(previous.stop()).rejects.toMatchObject({ type: "NotLeader" });
    },
    async [Symbol.asyncDispose]() {
      await recorder.stop();
      await api[Symbol.asyncDispose]();
    },
  };
}

test("incidents between two scans are recorded once, and an unchanged cluster causes no write", async () => {
  await using cluster = await setUp();
  const { api, send, read, shows, now } = cluster;
  const boot = (id: string) =>
    send("PATCH", "/api/v1/nodes/n1/status", { status: { nodeInfo: { bootID: id, kubeletVersion: id } } });
  await boot("v1");
  await read();
  await boot("v2");
  for (const [exitCode, reason] of [
    [137, "OOMKilled"],
    [1, "Error"],
  ]) {
    const lastState = { terminated: { exitCode, reason, finishedAt: now() } };
    await send("PATCH", `${pods}/p/status`, { status: { containerStatuses: [{ name: "app", lastState }] } });
  }
  const jobs = `/apis/batch/v1/namespaces/${team}/jobs`;
  await send("POST", jobs, {
    metadata: { name: "report" },
    spec: { template: { spec: { containers, restartPolicy: "Never" } } },
  });
  const conditions = ["FailureTarget", "Failed"].map((type) => ({ type, status: "True", lastTransitionTime: now() }));
  await send("PATCH", `${jobs}/report/status`, { status: { startTime: now(), conditions } });
  await send("DELETE", `${jobs}/report?propagationPolicy=Background`);
  for (const text of ["137 (OOMKilled)", "code 1 (Error)", "Job report has failed", "reboot", "from v1 to v2"])
    await shows(text);
  const before = await read();
  await cluster.changeLeader();
  expect(await read()).toEqual(before);
  const stored = async () => (await api.storage.range({ key: "/kubun/timeline/", rangeEnd: "/kubun/timeline0" })).kvs;
  const written = await stored();
  await read();
  expect(await stored()).toEqual(written);
});

test("the erasure of a deleted claim's files is recorded with its reason", async () => {
  await using cluster = await setUp();
  const { send, shows, read, advance } = cluster;
  const records = "/apis/kubun.dev/v1alpha1/deletedclaims";
  const expirationTime = formatTime(Date.now() + 3_600_000);
  for (const name of ["freed", "erased", "expired", "undeleted"]) {
    const spec = {
      claim: { metadata: { namespace: team, name } },
      volume: {},
      directories: [`n1/pvc-${name}`],
      expirationTime,
    };
    await send("POST", records, { metadata: { name }, spec });
  }
  for (const name of ["invented", "freed"]) {
    const event = {
      involvedObject: { kind: "Node", name: "n1" },
      reason: "DeletedFilesFreed",
      message: `Freed pvc-${name}.`,
    };
    await send("POST", "/api/v1/namespaces/default/events", { metadata: { name }, ...event });
  }
  await shows(`${team}/freed were erased early, because the node needed the room`);
  await send("PATCH", `${records}/undeleted`, { spec: { directories: [] } });
  for (const name of ["undeleted", "erased"]) await send("DELETE", `${records}/${name}`);
  await shows(`${team}/erased were erased on request`);
  advance(2 * 3_600_000);
  await send("DELETE", `${records}/expired`);
  await shows(`${team}/expired were erased because they had expired`);
  expect((await read()).entries.filter(({ type }) => type === "erasure")).toHaveLength(3);
});

test("a rewind is recorded even if it is acknowledged before the next scan", async () => {
  await using cluster = await setUp();
  const { send, shows, now } = cluster;
  const claims = `/api/v1/namespaces/${team}/persistentvolumeclaims`;
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  await send("POST", claims, { metadata: { name: "pgdata" }, spec });
  for (const rewinds of [`${now()} failover 2026-01-01T20:36:00Z m2/pvc-1`, null])
    await send("PATCH", `${claims}/pgdata`, { metadata: { annotations: { "local.kubun.dev/rewinds": rewinds } } });
  await shows("back to 2026-01-01T20:36:00Z. Any later writes are only in m2/pvc-1");
});

test("the time without a leader is shown, even if the node has renewed its Lease since", async () => {
  await using cluster = await setUp();
  const { send, read, now, advance } = cluster;
  const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  const lease = () => ({ metadata: { name: "n1" }, spec: { renewTime: now().replace("Z", ".000000Z") } });
  await read();
  advance(3_600_000);
  const time = now();
  await send("POST", leases, lease());
  advance(600_000);
  await send("PATCH", `${leases}/n1`, lease());
  for (let term = 0; term < 2; term++) {
    await cluster.changeLeader();
    expect((await read()).entries.filter(({ type }) => type === "gap")).toMatchObject([{ time }]);
  }
});

test("a reboot says when the node was last seen, even to a new leader and after later reports", async () => {
  await using cluster = await setUp();
  const { send, read, now, advance } = cluster;
  const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  const lease = () => ({ metadata: { name: "n1" }, spec: { renewTime: now().replace("Z", ".000000Z") } });
  const report = (bootID: string) =>
    send("PATCH", "/api/v1/nodes/n1/status", {
      status: { nodeInfo: { bootID }, conditions: [{ type: "Ready", status: "True", lastHeartbeatTime: now() }] },
    });
  await report("first");
  await read();
  advance(60_000);
  const lastSeenTime = now();
  await send("POST", leases, lease());
  for (let count = 0; count < 2; count++) {
    advance(20_000);
    await send("PATCH", `${leases}/n1`, lease());
    await report("second");
  }
  await cluster.changeLeader();
  const timeline = await read();
  expect(timeline.entries.filter(({ type }) => type === "reboot")).toMatchObject([{ lastSeenTime }]);
  expect(cluster.textOf(timeline)).toMatch(/last seen at \d.* down for up to 4\ds/);
});

test("the text says when a problem cleared, states a shared effect once, and omits a quick release's end", () => {
  const time = "2027-01-01T10:49:00Z";
  const object = { kind: "Deployment", name: "web", namespace: "shop" };
  const parameters = { container: "web", limit: "32Mi", restarts: 1 };
  const effect = { application: "shop", state: "down" } as const;
  const problem = { id: "1", code: "PodOutOfMemory", severity: "critical", object, parameters, effect } as const;
  const outage = { type: "problem", time, endTime: "2027-01-01T10:52:00Z", object, problem } as const;
  const release = { type: "release", time, endTime: time, object, number: 1, user: "ed", status: "Failed" } as const;
  const later = { ...outage, time: "2027-01-01T10:55:00Z", endTime: undefined };
  const textOf = (...entries: Timeline["entries"]) => formatTimeline(catalog, { entries }, Date.parse(later.time));
  expect(textOf(outage)).toMatch(/cleared \S+ \(reported for 3m\)/);
  expect(textOf(release)).not.toContain("until");
  expect(textOf(outage, outage, outage).match(/shop is down/g)).toHaveLength(1);
  expect(textOf(outage, later).match(/shop is down/g)).toHaveLength(2);
});

test("a log search names a node that was removed during its range", async () => {
  await using cluster = await setUp();
  const { api, send, read, advance } = cluster;
  const search = async (sinceMs?: number) => {
    const request = new Request(`https://api${logHistoryPath({ namespace: team, sinceMs })}`);
    return (await api.server.handle(request, admin)).text();
  };
  await read();
  await send("DELETE", "/api/v1/nodes/n1");
  await read();
  await cluster.changeLeader();
  await read();
  expect(await search()).toMatch(/"node":"n1".*removed from the cluster/);
  expect(await search(advance(1000))).not.toContain("removed");
  advance(9 * 86_400_000);
  await cluster.changeLeader();
  await read();
  expect(await search()).not.toContain("removed");
});

test("a clock that jumps ahead does not erase the timeline", async () => {
  await using cluster = await setUp();
  const lastState = { terminated: { exitCode: 3, finishedAt: cluster.now() } };
  await cluster.send("PATCH", `${pods}/p/status`, { status: { containerStatuses: [{ name: "app", lastState }] } });
  await cluster.shows("code 3");
  cluster.advance(365 * 86_400_000);
  expect((await cluster.read()).entries.map(({ type }) => type)).toContain("crash");
});

test("two releases that crash alike have an entry each", async () => {
  await using cluster = await setUp();
  for (const [index, hash] of ["bad", "bad", "worse"].entries()) {
    const name = `web-${hash}-${index}`;
    const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: `web-${hash}`, uid: hash, controller: true };
    const metadata = { name, labels: { "pod-template-hash": hash }, ownerReferences: [owner] };
    await cluster.send("POST", pods, { metadata, spec: { containers } });
    const lastState = { terminated: { exitCode: 7, finishedAt: cluster.now() } };
    await cluster.send("PATCH", `${pods}/${name}/status`, {
      status: { containerStatuses: [{ name: "app", lastState }] },
    });
    const counts = async () =>
      (await cluster.read()).entries.flatMap((each) => (each.type === "crash" ? (each.count ?? 1) : []));
    await eventually("the crash is recorded", async () => (await counts()).reduce((a, b) => a + b, 0) === index + 1);
    expect((await counts()).length).toBe(hash === "bad" ? 1 : 2);
    cluster.advance(5 * 60_000);
  }
});

test("an edit cannot rewrite a recorded release", async () => {
  await using cluster = await setUp();
  const { send, shows } = cluster;
  const path = `/api/v1/namespaces/${team}/configmaps`;
  const record = (user: string, status: string) => ({
    metadata: { name: "r", labels: { "kubun.dev/release-of": "compose-shop" } },
    data: {
      release: JSON.stringify({ number: 3, rollbackTo: 1, time: "", user, status, changes: [], configNames: [] }),
    },
  });
  await send("POST", path, record("ed", "Deploying"));
  await shows("Release 3 (rollback to 1) by ed: Deploying");
  await send("PATCH", `${path}/r`, record("olga", "Failed"));
  await send("PATCH", `${path}/r`, record("olga", "Succeeded"));
  await send("DELETE", `${path}/r`);
  await shows(`by ed: Failed`);
});

test("a release that was canceled is not shown as interrupted", async () => {
  await using cluster = await setUp();
  const release = { number: 1, time: "", user: "ed", request: "1", status: "Interrupted", changes: [] };
  await cluster.send("POST", `/api/v1/namespaces/${team}/configmaps`, {
    metadata: { name: "r", labels: { "kubun.dev/release-of": "compose-shop" } },
    data: { release: JSON.stringify({ ...release, configNames: [] }) },
  });
  await cluster.shows("Release 1 by ed: Canceled");
});

test("a Deployment that a release creates is not also recorded as a rollout", async () => {
  await using cluster = await setUp();
  const { send, shows, read } = cluster;
  const release = { number: 1, time: "", user: "ed", status: "Succeeded", changes: [], configNames: [] };
  await send("POST", `/api/v1/namespaces/${team}/configmaps`, {
    metadata: { name: "r", labels: { "kubun.dev/release-of": "compose-shop" } },
    data: { release: JSON.stringify(release) },
  });
  await shows("Release 1");
  const path = `/apis/apps/v1/namespaces/${team}/deployments`;
  const labels = { [composeProjectLabel]: "shop" };
  const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } };
  await send("POST", path, { metadata: { name: "web", labels }, spec });
  for (const revision of ["1", "2"])
    await send("PATCH", `${path}/web`, {
      metadata: { annotations: { "deployment.kubernetes.io/revision": revision } },
    });
  await shows("Revision 2");
  expect((await read()).entries.filter(({ type }) => type === "rollout")).toMatchObject([{ revision: 2 }]);
});

test("a tenant sees its own outage without the cause, and nothing of other or earlier namespaces", async () => {
  await using cluster = await setUp();
  const { api, send, shows, textOf, now } = cluster;
  const labels = { "pod-template-hash": "1" };
  const deployments = `/apis/apps/v1/namespaces/${team}/deployments`;
  const template = { metadata: { labels }, spec: { containers } };
  await send("POST", deployments, { metadata: { name: "db" }, spec: { selector: { matchLabels: labels }, template } });
  await send("PATCH", `${deployments}/db`, { metadata: { annotations: { "deployment.kubernetes.io/revision": "1" } } });
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "db-1", uid: "1", controller: true }];
  await send("POST", pods, { metadata: { name: "db", labels, ownerReferences }, spec: { containers, nodeName: "n1" } });
  const condition = (type: string, status: string) => ({ type, status, lastTransitionTime: now() });
  const conditions = [condition("Ready", "False"), condition("ContainersReady", "True")];
  await send("PATCH", `${pods}/db/status`, { status: { phase: "Running", conditions } });
  await send("PATCH", "/api/v1/nodes/n1/status", { status: { conditions: [condition("Ready", "Unknown")] } });
  cluster.advance(300_000);
  await shows("team/db is down: it is on n1, which stopped responding at");
  await shows("Revision 1, with postgres:17");
  await shows(`${victimNamespace}/p`);

  const path = timelinePath({ namespace: team });
  const own = await api.as("editor", "GET", path);
  expect(textOf(own.body)).toContain("team/db is down: it has no ready pod. The cause is in a part of the cluster");
  expect(own.text).not.toMatch(/n1|Node|victim/);
  for (const actor of ["editor", "kubelet", "proxy", "dns"] as const)
    for (const namespace of [undefined, victimNamespace])
      expect((await api.as(actor, "GET", timelinePath({ namespace }))).code).toBe(403);

  await api.storage.txn({
    compare: [],
    success: [{ type: "delete", key: `/registry/namespaces/${team}` }],
    failure: [],
  });
  await send("POST", "/api/v1/namespaces", { metadata: { name: team } });
  await eventually("a new namespace", async () => !(await api.call("GET", path)).text.includes(team));
  await eventually("pruned entries", async () => !textOf(await cluster.read()).includes("Revision"));
});
