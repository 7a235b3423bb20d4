import { describe, expect, mock, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeSystemInfo } from "#api/types/core.v1.ts";
import {
  coordinateUpgrades,
  OnDemandTask,
  readUpgrade,
  upgradeReportRange,
  type Upgrade,
  watchUpgrade,
} from "#cluster/upgrade/index.ts";
import { BinaryStore } from "#cluster/upgrade/io.ts";
import { upgradeStoreKey } from "#cluster/upgrade/records.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { formatVersions } from "#lib/base/index.ts";
import { sha256Hex } from "#lib/pki/index.ts";
import { putNodeRecord, readClusterFormat, readNodeRecord } from "#store/cluster/index.ts";
import { until } from "../../support/eventually.ts";
import { electLeader, putRecord, readRecord, serverRecord, workerRecord } from "../../support/node-records.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { formatErrorResponse, nodeUser, useClusters } from "./harness.ts";

const newCluster = useClusters();
const sha256 = sha256Hex("binary");
const otherSha256 = sha256Hex("second");
const binary = { architecture: "amd64", sha256, sizeBytes: 6 };
const request = { binaries: [binary], timeoutMs: 1_000, minHealthyMs: 0 };
const begun: Upgrade = { ...request, without: [], id: "1", user: "ada", started: "", phase: "preparing", message: "" };
const prepared = {
  id: "1",
  version: "v2",
  runningBinary: "old",
  desiredBinary: "new",
  onProbation: false,
  isPrepared: true,
};
const inProgress =
  '409 an upgrade is in progress; follow it with "agent upgrade --status", or roll it back with --abort';

async function setUp() {
  const directory = testDirectory();
  const cluster = await newCluster({ binaries: new BinaryStore(directory) });
  const { call, storage, addNode } = cluster;
  return {
    ...cluster,
    directory,
    upload: (text = "binary", offset = 0, name = sha256) =>
      call("PUT", `upgrade/binaries/${name}?offset=${offset}&size=6`, text),
    store: (fields: Partial<Upgrade> = {}) => putRecord(storage, upgradeStoreKey, { ...begun, ...fields }),
    stored: async () => (await readUpgrade(storage)).upgrade,
    report: (report: unknown, node = "m1") => call("POST", "upgrade/reports", { report }, nodeUser(node)),
    addWorker: (name: string, architecture = "amd64", ready = "True") => {
      const nodeInfo = { architecture, kubeletVersion: "v1" } as NodeSystemInfo;
      return addNode(workerRecord(name), { status: { nodeInfo, conditions: [{ type: "Ready", status: ready }] } });
    },
  };
}

describe("starting an upgrade", () => {
  test("persists the upgrade, and removes earlier reports and unused uploads", async () => {
    const { call, upload, store, stored, storage, directory } = await setUp();
    await store({ phase: "failed" });
    await putRecord(storage, `${upgradeReportRange.key}m1`, prepared);
    await upload();
    await upload("second", 0, otherSha256);
    const { code, body } = await call("POST", "upgrade", request);
    const upgrade = {
      ...begun,
      id: body.upgrade.id,
      user: "kubernetes-admin",
      started: "2026-01-01T00:00:00.000Z",
      message: "copying the new binary to all nodes",
    };
    expect([code, body]).toEqual([201, { upgrade, nodes: [{ name: "m1", role: "leader" }] }]);
    expect(await stored()).toEqual(upgrade);
    expect((await storage.range(upgradeReportRange)).kvs).toEqual([]);
    expect(readdirSync(directory, { recursive: true })).toEqual([upgrade.id, `${upgrade.id}/${sha256}`]);
  });

  test.each<[string, object[]]>([
    ["binaries must be a non-empty list", [{ binaries: [] }, { binaries: "x" }]],
    [
      "specify one binary per architecture",
      [{ architecture: "arm64" }, { sha256: otherSha256 }].map((each) => ({
        binaries: [binary, { ...binary, ...each }],
      })),
    ],
    [
      "a binary needs architecture, sha256 and sizeBytes",
      [
        { binaries: [null] },
        ...[
          { architecture: 1 },
          { sha256: `../${sha256}` },
          { sha256: `${sha256}/..` },
          { sha256: [sha256] },
          { sizeBytes: 2 ** 30 + 1 },
        ].map((each) => ({ binaries: [{ ...binary, ...each }] })),
      ],
    ],
    ["without must be a list of names", [{ without: "m1" }, { without: ["m1", 1] }]],
    ['there is no node "m9" in the cluster', [{ without: ["m1", "m9"] }]],
    ["the timeout must be from 1s to 1h", [999, 3_600_001, "1000"].map((timeoutMs) => ({ timeoutMs }))],
    ["the settle time must be from 0s to 1h", [-1, 0.5, 3_600_001].map((minHealthyMs) => ({ minHealthyMs }))],
    [`the binary ${sha256} was not uploaded to this server`, [{ binaries: [{ ...binary, sizeBytes: 7 }] }]],
    [
      `the binary ${otherSha256} was not uploaded to this server`,
      [{ binaries: [{ ...binary, sha256: otherSha256, sizeBytes: 3 }] }],
    ],
  ])("fails with: %s", async (message, changes) => {
    const { call, upload, stored } = await setUp();
    await upload();
    await upload("sec", 0, otherSha256);
    for (const change of changes)
      expect(formatErrorResponse(await call("POST", "upgrade", { ...request, ...change }))).toBe(`400 ${message}`);
    expect(await stored()).toBeUndefined();
  });

  test("requires a binary for every node that is not skipped, and a healthy cluster", async () => {
    const { call, addWorker, stored } = await setUp();
    const check = (change: object) => call("POST", "upgrade?dryRun=All", { ...request, ...change });
    await addWorker("pi", "arm64");
    await addWorker("down", "amd64", "False");
    expect(formatErrorResponse(await check({}))).toBe(
      "400 there is no binary for arm64, the architecture of pi; use a release with binaries for all architectures, or skip nodes with --without",
    );
    expect(formatErrorResponse(await check({ without: ["pi"] }))).toBe(
      "409 the cluster is not healthy: down is not ready; repair it, or skip it with --without down",
    );
    const binaries = [binary, { architecture: "arm64", sha256: otherSha256, sizeBytes: 2 ** 30 }];
    const { body } = await check({ binaries, without: ["down"] });
    expect(body.nodes).toHaveLength(3);
    expect(body.server).toEqual(JSON.parse(JSON.stringify({ formats: formatVersions })));
    expect(await stored()).toBeUndefined();
  });

  test("never replaces an upgrade in progress, even one that starts concurrently", async () => {
    const { call, upload, store, stored, beforeNextWrite } = await setUp();
    await upload();
    beforeNextWrite(store);
    expect(formatErrorResponse(await call("POST", "upgrade", request))).toBe(inProgress);
    expect(formatErrorResponse(await call("POST", "upgrade", request))).toBe(inProgress);
    expect(await stored()).toEqual(begun);
  });

  test("fails if upgrades are disabled", async () => {
    const { call } = await newCluster();
    expect(formatErrorResponse(await call("POST", "upgrade", request))).toBe(
      "409 this server runs with --disable upgrade or --api-only",
    );
  });
});

test("the status lists the nodes in upgrade order, with their health and current reports", async () => {
  const { call, storage, update, addWorker, addNode, store, report } = await setUp();
  for (const id of [2, 3, 4, 5]) await putNodeRecord(storage, serverRecord(id));
  update({
    followers: [
      { member: 2, match: 4_000, isActive: true },
      { member: 3, match: 3_999, isActive: true },
      { member: 4, match: 5_000, isActive: false },
    ],
  });
  await addWorker("a");
  await addWorker("b");
  await addNode(workerRecord("c"));
  await store();
  await report(prepared, "a");
  await putRecord(storage, `${upgradeReportRange.key}b`, { ...prepared, id: "earlier" });
  const worker = { role: "worker", architecture: "amd64", version: "v1" };
  expect((await call("GET", "upgrade")).body).toEqual({
    upgrade: begun,
    clusterFormat: { current: 3, available: 3, pending: [] },
    nodes: [
      { name: "m2", role: "server" },
      { name: "m3", role: "server", unhealthyReason: "is behind the leader" },
      { name: "m4", role: "server", unhealthyReason: "does not respond to the leader" },
      { name: "m5", role: "server", unhealthyReason: "does not respond to the leader" },
      { name: "m1", role: "leader" },
      { ...worker, name: "a", version: "v2", report: prepared },
      { ...worker, name: "b" },
      expect.objectContaining({ name: "c", unhealthyReason: "is not ready" }),
    ],
  });
  for (const phase of ["succeeded", "rolledBack"] as const) {
    await store({ phase });
    expect((await call("GET", "upgrade")).body.nodes).toContainEqual({ ...worker, name: "a" });
  }
});

test("aborting rolls back the latest state of the upgrade, once", async () => {
  const { call, store, stored, beforeNextWrite } = await setUp();
  await store({ phase: "succeeded" });
  expect(formatErrorResponse(await call("DELETE", "upgrade"))).toBe("404 no upgrade is in progress");
  await store();
  beforeNextWrite(() => store({ phase: "upgrading", step: { node: "m1", action: "keep" } }));
  const cause = "kubernetes-admin has aborted the upgrade";
  const aborted: Upgrade = {
    ...begun,
    phase: "rollingBack",
    step: { node: "m1", action: "try" },
    cause,
    message: `rolling back: ${cause}`,
  };
  expect((await call("DELETE", "upgrade")).body).toEqual(aborted);
  expect((await call("DELETE", "upgrade", undefined, { username: "ada", groups: ["system:masters"] })).body).toEqual(
    aborted,
  );
  expect(await stored()).toEqual(aborted);
});

describe("the switch to a new cluster format", () => {
  const refused = "409 cannot switch to cluster format 4: ";
  const advice = '; start and upgrade every node, or remove it with "agent member remove"';

  /** The server m1 and the worker w1 run a binary that supports format 4. */
  async function setUpSwitch() {
    const cluster = await setUp();
    const { storage, call, addWorker } = cluster;
    const poll = async (name: string, formats?: string) => {
      const { body } = await call("GET", formats ? `servers?formats=${formats}` : "servers", undefined, nodeUser(name));
      await cluster.world.settle();
      return body;
    };
    await putNodeRecord(storage, { ...serverRecord(1), formats: { writes: 3, max: 4 } });
    await addWorker("w1");
    await poll("w1", "3-4");
    return {
      ...cluster,
      poll,
      status: async () => (await call("GET", "upgrade")).body.clusterFormat,
      finalize: async (format: unknown = 4) => {
        const response = await call("POST", "upgrade/finalize", { format });
        return response.code === 200 ? "done" : formatErrorResponse(response);
      },
      format: async () => (await readClusterFormat(storage)).format,
    };
  }

  test("is stored once, reaches the workers, and is pending until each node has reported it", async () => {
    const { status, finalize, poll, storage } = await setUpSwitch();
    expect(await status()).toEqual({ current: 3, available: 4, pending: [] });
    expect(await finalize()).toBe("done");
    const { revision } = storage;
    expect([await finalize(), (await poll("w1", "3-4")).clusterFormat, storage.revision]).toEqual([
      "done",
      4,
      revision,
    ]);
    expect(await status()).toEqual({ current: 4, available: 4, pending: ["m1", "w1"] });
    await poll("w1", "4-4");
    expect((await status()).pending).toEqual(["m1"]);
  });

  test("goes only to the format that the administrator has confirmed", async () => {
    const { finalize, format } = await setUpSwitch();
    expect(await finalize(5)).toEndWith("the servers support format 4; run the command again");
    expect(await finalize("4")).toBe("400 format must be a number");
    expect([await finalize(2), await format()]).toEqual(["done", 3]);
  });

  test("is not offered because of a worker's claim", async () => {
    const { poll, status } = await setUpSwitch();
    await poll("w1", "3-99");
    expect(await status()).toEqual({ current: 3, available: 4, pending: [] });
  });

  test("is refused with the nodes that are older or down", async () => {
    const { finalize, addWorker, poll, format } = await setUpSwitch();
    await addWorker("down", "amd64", "False");
    await poll("down", "3-4");
    expect(await finalize()).toBe(`${refused}the binary on down is unknown while it is down${advice}`);
    await addWorker("old");
    expect(await finalize()).toStartWith(`${refused}the binary on old does not support it, and the binary on down`);
    expect(await format()).toBe(3);
  });

  test("forgets a node's support as soon as a downgraded binary polls or reports on an upgrade", async () => {
    const { finalize, poll, report, storage } = await setUpSwitch();
    await poll("w1");
    await report(undefined, "m1");
    expect((await readNodeRecord(storage, "m1"))?.formats).toBeUndefined();
    await putNodeRecord(storage, { ...serverRecord(1), formats: { writes: 3, max: 4 } });
    expect(await finalize()).toBe(`${refused}the binary on w1 does not support it${advice}`);
  });

  test("loses against an upgrade that starts, or an older node that joins, at the same time", async () => {
    const { finalize, beforeNextWrite, store, addWorker, format } = await setUpSwitch();
    beforeNextWrite(store);
    expect(await finalize()).toStartWith(`${refused}an upgrade is in progress`);
    await store({ phase: "succeeded" });
    beforeNextWrite(() => addWorker("late"));
    expect(await finalize()).toBe(`${refused}the binary on late does not support it${advice}`);
    expect(await format()).toBe(3);
  });
});

describe("binaries", () => {
  test("an upload ignores duplicate, out-of-order and excess chunks", async () => {
    const { upload, directory } = await setUp();
    for (const [text, offset, receivedBytes] of [
      ["ary", 3, 0],
      ["bin", 0, 3],
      ["bin", 0, 3],
      ["ary", 3, 6],
      ["more", 6, 6],
    ] as const) {
      expect((await upload(text, offset)).body).toEqual({ receivedBytes });
    }
    expect(readdirSync(join(directory, "uploads"))).toEqual([sha256]);
  });

  test("an invalid upload is discarded", async () => {
    const { upload, call, directory } = await setUp();
    expect(formatErrorResponse(await upload("forged"))).toBe(`400 the file does not have the checksum ${sha256}`);
    expect(formatErrorResponse(await upload("bin", 0, "state.json"))).toBe(
      "400 a binary's name must be its SHA-256 checksum",
    );
    expect(formatErrorResponse(await call("PUT", `upgrade/binaries/${sha256}?size=6`, "bin"))).toBe(
      "400 offset must be a number of bytes, at most 1073741824",
    );
    expect(readdirSync(join(directory, "uploads"))).toEqual([]);
  });

  test("nodes can download only the binaries of the upgrade in progress", async () => {
    const { call, upload, store, directory } = await setUp();
    const download = (name: string) => call("GET", `upgrade/binaries/${name}?offset=2`, undefined, nodeUser("m1"));
    const missing = "404 this server does not have this binary";
    await upload();
    const { id } = (await call("POST", "upgrade", request)).body.upgrade;
    await store({ id, binaries: [binary, { ...binary, sha256: otherSha256 }] });
    const { text, headers } = await download(sha256);
    expect([text, headers.get("content-type")]).toEqual(["nary", "application/octet-stream"]);
    writeFileSync(join(directory, id, "unlisted"), "secret");
    for (const name of ["unlisted", otherSha256]) expect(formatErrorResponse(await download(name))).toBe(missing);
    await store({ id, phase: "failed" });
    expect(formatErrorResponse(await download(sha256))).toBe(missing);
  });
});

describe("a node's report", () => {
  const key = "/kubun/upgrade/nodes/m1";

  test("is answered with an instruction, and stored only if it is current and has changed", async () => {
    const { report, store, storage } = await setUp();
    await store({ phase: "failed" });
    expect((await report(prepared)).body).toEqual({});
    await store();
    const order = {
      id: "1",
      binaries: [binary],
      desiredBinary: "new",
      action: "wait",
      probationTimeoutMs: 1_000,
      pollIntervalMs: 250,
    };
    for (const each of [undefined, { ...prepared, id: "earlier" }])
      expect((await report(each)).body).toEqual({ order });
    expect(await readRecord(storage, key)).toBeUndefined();
    const { revision } = storage;
    for (const runningBinary of ["old", "old", "new", "both"]) await report({ ...prepared, runningBinary });
    expect([storage.revision, await readRecord(storage, key)]).toEqual([
      revision + 3,
      { ...prepared, runningBinary: "both" },
    ]);
    for (let at = 1; at < 60; at++) await putNodeRecord(storage, workerRecord(`w${at}`));
    expect((await report(undefined)).body.order.pollIntervalMs).toBe(300);
  });

  test("is defaulted, truncated, and stripped of control characters", async () => {
    const { report, store, storage } = await setUp();
    await store();
    await report({
      id: "1",
      runningBinary: "old",
      desiredBinary: "new",
      problem: `\x1b${"x".repeat(600)}`,
      unknown: 1,
    });
    expect(await readRecord(storage, key)).toEqual({
      ...prepared,
      version: "",
      isPrepared: false,
      problem: ` ${"x".repeat(499)}`,
    });
    await report({ ...prepared, version: "a\nb" });
    expect(await readRecord(storage, key)).toEqual({ ...prepared, version: "a b" });
  });

  test("must be valid and come from a member", async () => {
    const { report, store, call } = await setUp();
    await store();
    expect(formatErrorResponse(await report({ id: "1" }))).toBe("400 this is not a valid node report");
    expect(formatErrorResponse(await report(prepared, "gone"))).toBe('404 there is no node "gone" in the cluster');
    expect(formatErrorResponse(await call("POST", "upgrade/reports", {}))).toBe("400 only nodes report on an upgrade");
  });
});

describe("the leader", () => {
  test("advances an upgrade as the nodes report, writes only changes, and then stops polling", async () => {
    const cluster = await setUp();
    const { world, store, stored, report } = cluster;
    const stop = coordinateUpgrades(cluster);
    const asleep = () => until(() => world.pendingTimers > 0);
    await store();
    for (const change of [
      { isPrepared: false },
      {},
      {},
      { runningBinary: "new", onProbation: true },
      { runningBinary: "new" },
      { runningBinary: "new" },
    ]) {
      await asleep();
      await report({ ...prepared, ...change });
      await world.advance(200);
    }
    await cluster.tick(200);
    expect(world.logs.map(({ message, fields }) => [fields["phase"], message])).toEqual([
      ["preparing", "upgrade: copying the new binary to m1"],
      ["upgrading", "upgrade: all nodes have the new binary"],
      ["upgrading", "upgrade: m1 is starting the new binary"],
      ["upgrading", "upgrade: m1 is installing the new binary"],
      ["upgrading", "upgrade: m1 runs the new binary"],
      ["succeeded", "upgrade: all nodes run the new binary"],
    ]);
    expect([(await stored())?.phase, world.pendingTimers]).toEqual(["succeeded", 0]);
    stop();
  });

  test("publishes each restart as planned downtime, which ends when the node fails", async () => {
    const cluster = await setUp();
    const { world, store, report, call } = cluster;
    const stop = coordinateUpgrades(cluster);
    const downtimeAfter = async (change: object) => {
      await report({ ...prepared, ...change });
      await cluster.tick(1_000);
      await until(() => world.pendingTimers > 0);
      return (await call("GET", "members")).body[0].plannedDowntime;
    };
    await store({ phase: "upgrading", timeoutMs: 3_600_000 });
    const first = await downtimeAfter({});
    expect(Date.parse(first.end) - Date.parse(first.start)).toBe(60_000);
    expect(await downtimeAfter({})).toEqual(first);
    const second = await downtimeAfter({ runningBinary: "new", onProbation: true });
    expect(Date.parse(second.end)).toBeGreaterThan(Date.parse(first.end));
    expect(await downtimeAfter({ problem: "the new binary exited" })).toBeUndefined();
    stop();
  });

  test("writes nothing after losing leadership, and retries until it is stopped", async () => {
    const cluster = await setUp();
    const { world, storage, store, stored, faults } = cluster;
    await store();
    await electLeader(storage);
    const stop = coordinateUpgrades(cluster);
    await until(() => world.logs.length > 0);
    expect(world.logs).toEqual([
      { level: "warn", message: "failed to advance the upgrade, retrying", fields: { error: expect.any(Error) } },
    ]);
    expect(await stored()).toEqual(begun);
    faults.range = mock(storage.range.bind(storage));
    await world.advance(199);
    stop();
    await store();
    await world.advance(1_000);
    expect(faults.range).not.toHaveBeenCalled();
  });
});

test("the upgrade watch survives a closed watch and a failed read, until it is canceled", async () => {
  const { world, storage, store, watches, faults } = await setUp();
  const notify = mock();
  const notificationsAfter = async (act: () => unknown) => {
    notify.mockClear();
    await act();
    await world.settle();
    delete faults.range;
    await world.advance(1_000);
    return notify.mock.calls.length;
  };
  const cancel = watchUpgrade(world, storage, notify);
  expect(await notificationsAfter(() => store({ phase: "failed" }))).toBe(0);
  expect(await notificationsAfter(store)).toBe(1);
  expect(await notificationsAfter(() => watches[0]!.fail())).toBe(1);
  faults.range = () => Promise.reject(new Error("no leader"));
  expect(await notificationsAfter(store)).toBe(1);
  expect(await notificationsAfter(store)).toBe(1);
  watches[0]!.fail();
  cancel();
  expect(await notificationsAfter(store)).toBe(0);
  expect(await notificationsAfter(() => watches[0]!.fail())).toBe(0);
});

test("on-demand work never overlaps, and runs once more if it was requested during a run", async () => {
  const world = createFakeWorld();
  const runningBinary: PromiseWithResolvers<void>[] = [];
  const work = new OnDemandTask(world, () => {
    runningBinary.push(Promise.withResolvers());
    return runningBinary.at(-1)!.promise;
  });
  for (let count = 0; count < 3; count++) work.start();
  expect(runningBinary).toHaveLength(1);
  runningBinary[0]!.reject("broken");
  await world.settle();
  runningBinary[1]!.resolve();
  await world.settle();
  expect(runningBinary).toHaveLength(2);
  expect(world.logs).toEqual([{ level: "error", message: "upgrade task failed", fields: { error: "broken" } }]);
  work.start();
  work.start();
  work.stop();
  runningBinary[2]!.resolve();
  await world.settle();
  expect(runningBinary).toHaveLength(3);
});
