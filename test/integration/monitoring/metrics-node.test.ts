/** A node's recorder with a real database, on a fake clock. */
import { describe, expect, test } from "bun:test";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import type { Pod } from "#api/types/core.v1.ts";
import type { RouteTraffic } from "#features/ingress/api/route-traffic.ts";
import { dayMs, hourMs, measurementRowSchema, minuteMs, resolutions } from "#features/monitoring/api/measurement.ts";
import { MetricsDatabase } from "#features/monitoring/node/metrics/database.ts";
import { MetricsRecorder, type MetricsRecorderOptions } from "#features/monitoring/node/metrics/recorder.ts";
import { objectsPerRowMax, overflowObject } from "#features/monitoring/node/metrics/rows.ts";
import { MetricsStore } from "#features/monitoring/node/metrics/store.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { testDirectory } from "../../support/test-directory.ts";

const startMs = Date.UTC(2026, 0, 1);

const podOf = (name: string, kind: string, owner: string, restartCount = 0) =>
  ({
    metadata: {
      name,
      uid: name,
      namespace: "shop",
      labels: { "pod-template-hash": "abc" },
      ownerReferences: [{ kind, name: owner, controller: true }],
    },
    status: { containerStatuses: [{ restartCount }] },
  }) as unknown as Pod;

/** The fake clock cannot wait for real I/O. */
class UnsyncedDatabase extends MetricsDatabase {
  override async sync(): Promise<void> {}
}

/** Each pod uses a tenth of a core and 1,000 bytes, and mounts the same volume. */
class TestNode {
  readonly world = createFakeWorld({ startMs });
  readonly directory = join(testDirectory(), "metrics");
  readonly patches: unknown[] = [];
  pods = [podOf("a", "ReplicaSet", "web-abc"), podOf("b", "ReplicaSet", "web-abc")];
  namespaceUid = "first";
  traffic: readonly RouteTraffic[] = [];
  diskBytes = () => 0;
  store!: MetricsStore;
  recorder!: MetricsRecorder;

  constructor(overrides: Partial<MetricsRecorderOptions> = {}, Database = UnsyncedDatabase) {
    this.start(overrides, Database);
  }

  start(overrides: Partial<MetricsRecorderOptions> = {}, Database = UnsyncedDatabase): void {
    const { world } = this;
    const disk = () => ({ device: "sda", usedBytes: this.diskBytes(), availableBytes: 1000 - this.diskBytes() });
    const cpuNs = () => (world.clock.now() - 50 - startMs) * 1e5;
    const memory = { workingSetBytes: 1000 };
    this.store = new MetricsStore(world, new Database(this.world.clock, this.directory));
    this.recorder = new MetricsRecorder({
      world,
      nodeName: "m1",
      store: this.store,
      client: { patch: async (...call: unknown[]) => this.patches.push(call[2]) },
      host: { fileSystem: async () => disk() },
      disks: () => [{ directory: "/data", bytes: 100 }],
      namespaces: {
        ofName: () => this.namespaceUid,
        ofPod: () => this.namespaceUid,
        existing: () => new Set([this.namespaceUid]),
      },
      pods: () => this.pods,
      takeTraffic: async () => this.traffic,
      measureClaims: async () => [{ claim: "data", usage: { usedBytes: 70 } }],
      sampleUsage: async () => ({
        usage: { atMs: world.clock.now(), cpu: { totalNs: cpuNs() }, memory, disk: disk() },
        pods: this.pods.map((pod) => ({
          pod,
          sandbox: { id: pod.metadata.uid, createdAtMs: startMs },
          cpuNs: cpuNs(),
          containers: [{ usage: { memory } }],
        })),
      }),
      ...overrides,
    } as unknown as MetricsRecorderOptions);
  }

  run = (minutes: number) => this.world.advance(minutes * minuteMs + 100);
  problemCodes = () => this.recorder.problems.map(({ code }) => code);

  async firstHour(namespaceUid = "first") {
    const [row] = await this.store.query({ sinceMs: startMs, untilMs: startMs + hourMs, stepMs: hourMs, namespaceUid });
    return row?.objects;
  }
}

describe("the metrics recorder", () => {
  test("adds up a workload's pods, counts their restarts, and counts a shared volume once", async () => {
    const node = new TestNode();
    await node.run(5);
    node.pods[0] = podOf("a", "ReplicaSet", "web-abc", 3);
    await node.run(10);
    expect(await node.firstHour()).toEqual({
      "Deployment/web": { cpuMs: 15 * 12_000, memoryBytes: 2000, restarts: 3 },
      "PersistentVolumeClaim/data": { storageBytes: 70 },
    });
  });

  test("tells a namespace which minutes it has measured, but not its own usage", async () => {
    const node = new TestNode();
    node.pods = [];
    await node.run(2);
    const query = { sinceMs: startMs, untilMs: startMs + hourMs, stepMs: minuteMs, namespaceUid: "first" };
    expect(await node.store.queryWithCoverage(query)).toEqual(
      [startMs, startMs + minuteMs].map((each) => ({ startMs: each, namespaceUid: "", objects: {} })),
    );
  });

  test("keeps all runs of a CronJob in one series", async () => {
    const node = new TestNode();
    node.pods = [
      podOf("a", "Job", "mail-29453760"),
      podOf("b", "Job", "mail-29453761"),
      podOf("c", "Job", "fix-20260101"),
    ];
    await node.run(1);
    expect(Object.keys((await node.firstHour())!)).toEqual([
      "CronJob/mail",
      "Job/fix-20260101",
      "PersistentVolumeClaim/data",
    ]);
  });

  test("no owner reference or data directory makes its rows invalid", async () => {
    const node = new TestNode({ disks: () => [{ directory: "/données", bytes: 0 }] });
    node.pods = [podOf("a", "a b", "web"), podOf("b", "Job", "x".repeat(1000)), podOf("c", "Job", "é")];
    await node.run(1);
    const rows = await node.store.query({ sinceMs: startMs, untilMs: startMs + hourMs, stepMs: hourMs });
    expect(rows.map((row) => v.is(measurementRowSchema, row))).toEqual([true, true]);
    expect(await node.firstHour()).toContainKeys(["Pod/a", "Pod/b", "Pod/c"]);
  });

  test("a volume that hangs is reported and asked only once, while everything else is recorded", async () => {
    let calls = 0;
    const node = new TestNode({ measureClaims: () => new Promise(() => calls++) });
    await node.run(45);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { cpuMs: 45 * 12_000 } });
    expect([calls, node.problemCodes()]).toEqual([node.pods.length, ["MetricsNotRecorded"]]);
  });

  test("a sync that hangs is reported, and blocks neither sampling nor the kubelet's shutdown", async () => {
    class HungDatabase extends MetricsDatabase {
      override sync = () => new Promise<void>(() => undefined);
    }
    const node = new TestNode({}, HungDatabase);
    await node.run(25);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { cpuMs: 25 * 12_000 } });
    expect(node.problemCodes()).toEqual(["MetricsNotRecorded"]);
    await node.recorder.stop();
  });

  test("keeps its history across a restart, and does not count earlier CPU time again", async () => {
    const node = new TestNode();
    await node.run(3);
    await node.recorder.stop();
    expect(node.world.pendingTimers).toBe(0);
    node.start();
    await node.run(10);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { cpuMs: 12 * 12_000 } });
  });

  test("counts the restart that a reboot causes, but not the restarts before it", async () => {
    const node = new TestNode();
    const state = { running: { startedAt: new Date(startMs + 5_000).toISOString() } };
    node.pods = [{ ...node.pods[0], status: { containerStatuses: [{ restartCount: 7, state }] } } as Pod];
    await node.run(3);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { restarts: 1 } });
  });

  test("deletes the history of a deleted namespace", async () => {
    const node = new TestNode();
    await node.run(10);
    node.namespaceUid = "second";
    await node.run(10);
    expect(await node.firstHour()).toBeUndefined();
    expect(await node.firstHour("second")).toMatchObject({ "Deployment/web": { cpuMs: 10 * 12_000 } });
  });

  test("adds up the objects beyond a namespace's limit", async () => {
    const node = new TestNode();
    node.pods = [];
    node.traffic = Array.from({ length: objectsPerRowMax + 5 }, (_, index) => ({
      kind: "Ingress",
      namespace: "shop",
      name: `r${index}`,
      requests: 1,
      errors: 0,
      latency: {},
    }));
    await node.run(10);
    const objects = (await node.firstHour())!;
    expect([Object.keys(objects).length, objects[overflowObject]?.requests]).toEqual([objectsPerRowMax + 1, 5 * 30]);
  });

  test.each<[string, (file: Buffer) => Buffer]>([
    ["header", (file) => file.fill(7, 0, 100)],
    ["page", (file) => file.fill(7, 4096)],
    ["row", (file) => Buffer.from(file.toString("latin1").replaceAll(/(?<=\x1f\x8b.{20})./gs, "?"), "latin1")],
  ])("replaces a file with a damaged %s, and reports the loss for an hour", async (_, damage) => {
    const node = new TestNode();
    await node.run(10);
    await node.recorder.stop();
    const path = join(node.directory, "metrics.db");
    writeFileSync(path, damage(readFileSync(path)));
    node.start();
    await node.run(10);
    expect(node.problemCodes()).toEqual(["MetricsHistoryLost"]);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { cpuMs: 9 * 12_000 } });
    await node.run(60);
    expect(node.problemCodes()).toEqual([]);
  });

  test("reports a file that cannot be written, and catches up once it can", async () => {
    const node = new TestNode();
    writeFileSync(node.directory, "");
    await node.run(20);
    expect(node.problemCodes()).toEqual(["MetricsNotRecorded"]);
    rmSync(node.directory);
    await node.run(1);
    expect(node.problemCodes()).toEqual([]);
    expect(await node.firstHour()).toMatchObject({ "Deployment/web": { cpuMs: 21 * 12_000 } });
  });

  test("reports a disk that fills up steadily, until the data is deleted", async () => {
    const node = new TestNode();
    node.diskBytes = () => Math.floor((node.world.clock.now() - startMs) / (5 * minuteMs));
    await node.run(4 * 60);
    expect(node.problemCodes()).toEqual([]);
    await node.run(5 * 60);
    expect(node.recorder.problems).toEqual([
      { code: "DiskFillingUp", detail: expect.stringMatching(/\/data grows by 288.* 792/) },
    ]);
    node.diskBytes = () => 0;
    await node.run(10);
    expect(node.problemCodes()).toEqual([]);
  });

  test("writes to its Node only when a route begins or ceases to fail", async () => {
    const node = new TestNode();
    for (const errors of [20, 0]) {
      node.traffic = [{ kind: "Ingress", namespace: "shop", name: "web", requests: 20, errors, latency: {} }];
      await node.run(5);
    }
    expect(node.patches).toEqual(
      [null, expect.stringContaining('"percent":100'), null].map((report) => ({
        metadata: { annotations: { "kubun.dev/route-errors": report } },
      })),
    );
  });
});

describe("the metrics database", () => {
  const rowAt = (timeMs: number) => ({ startMs: timeMs, namespaceUid: "", objects: { "Node/m1": { cpuMs: 1 } } });
  const countsOf = (database: MetricsDatabase) =>
    Object.values(resolutions).map(({ stepMs }) => database.read({ stepMs, sinceMs: 0, untilMs: 2 * startMs }).length);
  let uptimeMs = 0;
  const clock = { monotonicMs: () => uptimeMs };
  const fill = (database: MetricsDatabase, days: number) => {
    for (let day = 0; day < days; day++) {
      uptimeMs += dayMs;
      database.append(
        Array.from({ length: 1440 }, (_, minute) => rowAt(startMs + day * dayMs + minute * minuteMs)),
        undefined,
      );
    }
  };

  test("keeps two days of minutes and eight days of ten minutes, even if the clock jumps ahead", async () => {
    const database = new MetricsDatabase(clock, testDirectory());
    fill(database, 9);
    expect(countsOf(database)).toEqual([2 * 1440, 8 * 144]);
    database.append([rowAt(startMs + 1000 * dayMs)], undefined);
    await database.sync();
    expect(countsOf(database)).toEqual([2 * 1440 + 1, 8 * 144 + 1]);
    database.close();
  });

  test("intervals from a clock that was ahead do not displace the present", () => {
    const database = new MetricsDatabase(clock, testDirectory());
    fill(database, 2);
    database.append([rowAt(startMs - dayMs)], undefined);
    expect(database.read({ stepMs: minuteMs, sinceMs: 0, untilMs: startMs })).toHaveLength(1);
    database.close();
  });

  test("the namespace that fills the file loses its own history", () => {
    const database = new MetricsDatabase(clock, testDirectory(), 128 * 1024);
    const objects = Object.fromEntries(Array.from({ length: 200 }, () => [`Ingress/${crypto.randomUUID()}`, {}]));
    for (let minute = 0; minute < 60; minute++) {
      const row = rowAt(startMs + minute * minuteMs);
      database.append([row, { ...row, namespaceUid: "hostile", objects }], undefined);
    }
    expect(database.read({ stepMs: minuteMs, sinceMs: 0, untilMs: 2 * startMs, namespaceUid: "" })).toHaveLength(60);
    database.close();
  });

  test("gives up the fine intervals first to stay within its size", () => {
    const database = new MetricsDatabase(clock, testDirectory(), 128 * 1024);
    fill(database, 4);
    const [fine, coarse] = countsOf(database);
    database.close();
    expect(fine).toBeWithin(1, 1440);
    expect(coarse).toBe(4 * 144);
    // One batch is written before the oldest rows are deleted.
    expect(statSync(database.path).size).toBeLessThan(320 * 1024);
  });
});
