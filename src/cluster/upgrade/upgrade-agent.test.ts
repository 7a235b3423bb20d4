import { describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "#api/client/index.ts";
import { kubernetesRelease } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type Clock, clusterFormats, type FormatTable, formatVersions } from "#lib/base/index.ts";
import { sha256Hex } from "#lib/pki/index.ts";
import { statusResponse } from "#test/support/status-response.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { architectureOfFile, copyBinary } from "./binaries.ts";
import type { UpgradeInstruction, NodeUpgradeReport } from "./records.ts";
import { hasUpgradeState, readUpgradeState, type UpgradeState, writeUpgradeState } from "./state.ts";
import { type RunningBinary, UpgradeAgent, type UpgradeAgentOptions } from "./upgrade-agent.ts";

/** Shell scripts stand in for binaries. */
const printing = (output: string) => `#!/bin/sh\n[ "$*" = "version -o json" ] && echo '${output}'\n`;
const release = (minor: number, formats: FormatTable = formatVersions) =>
  printing(JSON.stringify({ kubun: "2", kubernetes: `v1.${minor}.0`, commit: "", formats }, null, 1));
const binaries = { old: "old binary", new: release(kubernetesRelease.minor + 5), arm: "arm64 binary" };
const sha256 = { old: sha256Hex(binaries.old), new: sha256Hex(binaries.new) };
const binaryOf = (text: string, architecture = "amd64") => ({
  architecture,
  sha256: sha256Hex(text),
  sizeBytes: text.length,
});

const id = "11111111-1111-4111-8111-111111111111";
const nextId = "22222222-2222-4222-8222-222222222222";
const instruction: UpgradeInstruction = {
  id,
  binaries: [binaryOf(binaries.arm, "arm64"), binaryOf(binaries.new)],
  desiredBinary: "new",
  action: "wait",
  probationTimeoutMs: 9_000,
  pollIntervalMs: 700,
};
const prepared: NodeUpgradeReport = {
  id,
  version: "v1",
  runningBinary: "old",
  desiredBinary: "new",
  onProbation: false,
  isPrepared: true,
};

const clientOf = (respond: (request: Request) => Response | Promise<Response>) =>
  createClient({ transport: async (request) => respond(request), userAgent: "test" });
const read = (path: string) => readFileSync(path, "utf8");

/** Serves these binaries in small chunks. */
const serverWith = (...texts: readonly string[]): Client =>
  clientOf(({ url, headers }) => {
    const { pathname, searchParams } = new URL(url);
    const text = texts.find((each) => pathname === `/kubun/v1/upgrade/binaries/${sha256Hex(each)}`);
    if (text === undefined || headers.get("accept-encoding") !== "identity") return statusResponse(404, "NotFound");
    return new Response(text.slice(Number(searchParams.get("offset"))).slice(0, 400));
  });

function createNode(side: "old" | "new" = "old", running: Partial<RunningBinary> = {}) {
  const root = testDirectory();
  const binaryPath = join(root, "agent");
  const paths = {
    upgrade: join(root, "upgrade"),
    previousBinary: join(root, "previous"),
    binaryPath,
    runningBinary: join(root, "exe"),
  };
  writeFileSync(binaryPath, binaries[side]);
  symlinkSync(binaryPath, paths.runningBinary);
  const state: UpgradeState = { id, binaryPath, sha256, isPrepared: true, problems: {} };
  const world = createFakeWorld();

  /** Runs an agent until it returns or pauses. Without `order`, no upgrade is in progress. */
  async function run(
    order: Partial<UpgradeInstruction> | undefined,
    options: Partial<UpgradeAgentOptions> = {},
    abort = new AbortController(),
  ) {
    const reports: (NodeUpgradeReport | undefined)[] = [];
    const events: string[] = [];
    const after: Clock["after"] = (ms, callback) => {
      if (ms > 0 || reports.length > 10) {
        events.push(`pause ${ms}`);
        abort.abort();
      }
      callback();
      return () => undefined;
    };
    const client = clientOf(async (request) => {
      expect([request.method, new URL(request.url).pathname]).toEqual(["POST", "/kubun/v1/upgrade/reports"]);
      reports.push(((await request.json()) as { report?: NodeUpgradeReport }).report);
      return Response.json({ order: order && { ...instruction, ...order } });
    });
    const defaults: UpgradeAgentOptions = {
      world: { ...world, clock: { ...world.clock, after }, random: { ...world.random, float: () => 0.5 } },
      running: { version: "v1", architecture: "amd64", isCompiled: true, isOnProbation: false, ...running },
      paths,
      nodeName: "w1",
      isServer: false,
      dataFormat: () => clusterFormats.min,
      client,
      servers: () => [serverWith(...Object.values(binaries))],
      failedSubprocess: () => undefined,
      stopNode: (why) => void events.push(why),
    };
    await new UpgradeAgent({ ...defaults, ...options }, abort.signal).run();
    return { events, reports, report: reports.at(-1) };
  }
  const save = (fields: Partial<UpgradeState> = {}) => writeUpgradeState(paths.upgrade, { ...state, ...fields });
  return {
    world,
    root,
    paths,
    state,
    run,
    save,
    staged: { old: `${binaryPath}.old-on-w1`, new: `${binaryPath}.new-on-w1` },
  };
}

describe("preparing an upgrade", () => {
  test("a worker stages its own binary and keeps the running binary for a rollback", async () => {
    const { run, paths, state, staged } = createNode();
    const { events, reports } = await run({}, { failedSubprocess: () => "kubelet" });
    expect(events).toEqual(["pause 700"]);
    expect(reports).toEqual([undefined, { ...prepared, isPrepared: false }, prepared]);
    expect([hasUpgradeState(paths.upgrade), readUpgradeState(paths.upgrade)]).toEqual([true, state]);
    expect(readdirSync(join(paths.upgrade, id))).toEqual([sha256.new]);
    expect(statSync(join(paths.upgrade, id, sha256.new)).mode & 0o777).toBe(0o600);
    expect([paths.binaryPath, staged.new].map(read)).toEqual([binaries.old, binaries.new]);
    expect(statSync(paths.previousBinary).ino).toBe(statSync(paths.binaryPath).ino);
  });

  test("the running binary is kept even if its file was replaced", async () => {
    const { run, paths } = createNode();
    rmSync(paths.runningBinary);
    writeFileSync(paths.runningBinary, "running binary");
    await run({});
    expect(read(paths.previousBinary)).toBe("running binary");
  });

  test.each(["old", "new"] as const)("a server that runs the %s binary downloads all architectures", async (side) => {
    const { run, paths } = createNode(side);
    await run({}, { isServer: true });
    expect(readdirSync(join(paths.upgrade, id)).sort()).toEqual([sha256.new, sha256Hex(binaries.arm)].sort());
  });

  test("a worker that already runs the new binary neither downloads nor restarts", async () => {
    const { run, paths } = createNode("new");
    const { events, reports } = await run({ action: "try" }, { servers: () => [] });
    expect(events).toEqual(["pause 700"]);
    expect(reports).toEqual([undefined, { ...prepared, isPrepared: false }, { ...prepared, runningBinary: "both" }]);
    expect(existsSync(paths.previousBinary)).toBe(false);
  });

  test("a download tries each server once, starting at a random one, and is retried later", async () => {
    const { run, paths, state } = createNode();
    const asked: string[] = [];
    const empty = ["a", "b", "c", "d"].map((name) =>
      clientOf(() => {
        asked.push(name);
        return name === "d" ? new Response("") : statusResponse(404, "NotFound");
      }),
    );
    expect((await run({}, { servers: () => empty })).events).toEqual(["pause 250"]);
    expect(asked).toEqual(["c", "d", "a", "b"]);
    expect(readUpgradeState(paths.upgrade)).toEqual({ ...state, isPrepared: false });
    expect((await run({}, { servers: () => [serverWith(binaries.new), ...empty] })).report).toEqual(prepared);
  });

  test("a node refuses a binary that does not support the format of its data directory", async () => {
    const { run } = createNode();
    const dataFormat = () => clusterFormats.max + 1;
    expect((await run({ action: "try" }, { dataFormat })).report).toMatchObject({
      isPrepared: false,
      problem: expect.stringContaining(`does not support cluster format ${dataFormat()}`),
    });

    const text = release(99, { dataDirectory: { ...formatVersions.dataDirectory, readsMax: dataFormat() } });
    const options = { dataFormat, servers: () => [serverWith(text)] };
    const { report } = await run({ id: nextId, binaries: [binaryOf(text)] }, options);
    expect(report).toEqual({ ...prepared, id: nextId });
  });

  test.each<[string, Partial<RunningBinary>, string]>([
    ["there is no binary for its architecture, riscv64", { architecture: "riscv64" }, binaries.new],
    ["it runs from source, not from a compiled binary", { isCompiled: false }, binaries.new],
    ["the new binary does not run here: it is not kubun", {}, printing('usage: {"kubun":')],
    ["the new binary does not run here: its version", {}, printing('{"kubun":1}')],
  ])("a node does not restart if %s", async (problem, running, text) => {
    const { run, paths } = createNode("old", running);
    const { events, report } = await run(
      { action: "try", binaries: [binaryOf(text)] },
      { servers: () => [serverWith(text)] },
    );
    expect(events).toEqual(["pause 700"]);
    expect(report).toEqual({ ...prepared, isPrepared: false, problem: expect.stringContaining(problem) });
    expect(readUpgradeState(paths.upgrade)?.problems).toEqual({ new: report!.problem });
  });

  test("a download with the wrong checksum is discarded", async () => {
    const { run, paths, staged } = createNode();
    const { report } = await run({}, { servers: () => [clientOf(() => new Response(`${binaries.new}# forged`))] });
    expect(report?.problem).toBe(`the file does not have the checksum ${sha256.new}`);
    expect([readdirSync(join(paths.upgrade, id)), existsSync(staged.new)]).toEqual([[], false]);
  });
});

describe("starting upgrade probation", () => {
  test("records a failure in advance, so that a binary that crashes the machine is tried only once", async () => {
    const { run, paths, state, staged } = createNode();
    const problem = "the node was stopped while the new binary was on probation";
    expect((await run({ action: "try" })).events).toEqual(["probation"]);
    expect(readUpgradeState(paths.upgrade)).toEqual({
      ...state,
      problems: { new: problem },
      probation: { side: "new", path: staged.new, timeMs: 9_000 },
    });
    expect(read(paths.binaryPath)).toBe(binaries.old);
    expect(await run({ action: "try" })).toMatchObject({ events: ["pause 700"], report: { problem } });
  });

  test("rejects a staged binary that has changed", async () => {
    const { run, save, staged } = createNode();
    save();
    writeFileSync(staged.new, "forged");
    const problem = `${staged.new} does not have the checksum ${sha256.new}`;
    expect(await run({ action: "try" })).toMatchObject({ events: ["pause 700"], report: { problem } });
  });

  test("is skipped if the node is shutting down", async () => {
    const { run, save, staged, paths, state } = createNode();
    save();
    writeFileSync(staged.new, binaries.new);
    const abort = new AbortController();
    const client = clientOf(() => {
      abort.abort();
      return Response.json({ order: { ...instruction, action: "try" } });
    });
    expect((await run({}, { client }, abort)).events).toEqual([]);
    expect(readUpgradeState(paths.upgrade)).toEqual(state);
  });

  test("in a rollback, acknowledges the instruction before it tries the previous binary", async () => {
    const { run, save, paths, staged } = createNode("new");
    save({ problems: { new: "recorded in advance" } });
    writeFileSync(paths.previousBinary, binaries.old);
    const { events, reports } = await run({ desiredBinary: "old", action: "try" });
    expect(reports).toEqual([
      { ...prepared, runningBinary: "new" },
      { ...prepared, runningBinary: "new", desiredBinary: "old" },
    ]);
    expect([events, read(staged.old)]).toEqual([["probation"], binaries.old]);
    expect(readUpgradeState(paths.upgrade)).toMatchObject({
      probation: { side: "old", path: staged.old },
      problems: { new: "recorded in advance" },
    });
  });
});

describe("an upgraded binary on probation", () => {
  test.each<[string, Partial<UpgradeInstruction> | undefined, string]>([
    ["waits for the leader's decision", { action: "try" }, "pause 700"],
    ["is proven when the leader keeps it", { action: "keep" }, "proven"],
    ["is rejected when the leader has moved on", { action: "wait" }, "rejected"],
    ["is rejected by a rollback", { action: "try", desiredBinary: "old" }, "rejected"],
    ["is rejected when the leader keeps the other binary", { action: "keep", desiredBinary: "old" }, "rejected"],
    ["is rejected when the upgrade has ended", undefined, "rejected"],
    ["is rejected when another upgrade has started", { id: nextId, action: "keep" }, "rejected"],
  ])("%s", async (_title, order, event) => {
    const { run, save, paths, state } = createNode("new", { isOnProbation: true });
    save();
    const { events, reports } = await run(order);
    expect(events).toEqual([event]);
    expect(reports[0]).toEqual({ ...prepared, runningBinary: "new", onProbation: true });
    expect(readUpgradeState(paths.upgrade)).toEqual(state);
  });

  test("is rejected if a subprocess has exited", async () => {
    const { run, save, world } = createNode("new", { isOnProbation: true });
    save();
    expect((await run({ action: "keep" }, { failedSubprocess: () => "kubelet" })).events).toEqual(["rejected"]);
    expect(world.logs).toMatchObject([{ level: "error", message: "the kubelet subprocess exited during probation" }]);
  });

  test("keeps running while the servers are unavailable", async () => {
    const { run, save, world } = createNode("new", { isOnProbation: true });
    save();
    expect((await run({}, { client: clientOf(() => statusResponse(500, "InternalError")) })).events).toEqual([
      "pause 250",
    ]);
    expect(world.logs).toMatchObject([
      { message: "failed to fetch the upgrade instruction, retrying", fields: { error: expect.any(Error) } },
    ]);
  });
});

describe("cleaning up", () => {
  test.each([{ desiredBinary: "old" as const }, undefined])(
    "a failed upgrade keeps the previous binary: %j",
    async (end) => {
      const { run, paths } = createNode();
      writeFileSync(paths.previousBinary, "older binary");
      await run({});
      await run(end);
      expect(read(paths.previousBinary)).toBe("older binary");
    },
  );

  test("a successful upgrade replaces the previous binary", async () => {
    const { run, paths, staged } = createNode();
    writeFileSync(paths.previousBinary, "older binary");
    await run({});
    await run(undefined, { paths: { ...paths, runningBinary: staged.new } });
    expect(read(paths.previousBinary)).toBe(binaries.old);
  });

  test("removes only the files of the finished upgrade", async () => {
    const { run, root, paths, staged } = createNode();
    await run({});
    writeFileSync(staged.old, "");
    const others = [`${id}.copy`, `copy-${id}`, "uploads"];
    for (const name of others) mkdirSync(join(paths.upgrade, name));
    expect((await run(undefined)).events).toEqual([]);
    expect(readdirSync(root).sort()).toEqual(["agent", "exe", "previous", "upgrade"]);
    expect(readdirSync(paths.upgrade).sort()).toEqual(others);
  });

  test("keeps the binaries of the next upgrade, even if they arrive during the request", async () => {
    const { run, paths } = createNode();
    await run({});
    const client = clientOf(async () => {
      await Bun.write(join(paths.upgrade, nextId, sha256.new), binaries.new);
      return Response.json({});
    });
    await run(undefined, { client });
    expect((await run({ id: nextId }, { servers: () => [] })).report).toEqual({ ...prepared, id: nextId });
    expect(readdirSync(paths.upgrade).sort()).toEqual([nextId, "state.json"]);
  });

  test("a failed copy leaves no partial file", async () => {
    const { paths, root, save } = createNode();
    save();
    await expect(copyBinary(paths.binaryPath, paths.upgrade)).rejects.toThrow("rename");
    expect(readdirSync(root).sort()).toEqual(["agent", "exe", "upgrade"]);
  });
});

test.each([
  ["\x7fELF", 62, 64, "amd64"],
  ["\x7fELF", 183, 20, "arm64"],
  ["\x7fELF", 3, 64, undefined],
  ["\x7fELF", 62, 19, undefined],
  ["MZ", 62, 64, undefined],
])(
  "a file with the magic %j, machine %d and %d bytes has the architecture %p",
  async (magic, machine, size, expected) => {
    const path = join(testDirectory(), "binary");
    const header = Buffer.alloc(size);
    header.write(magic);
    header[18] = machine;
    writeFileSync(path, header);
    expect<unknown>(await architectureOfFile(path)).toBe(expected);
  },
);
