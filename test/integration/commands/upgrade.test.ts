import { expect } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { architecture } from "#app/index.ts";
import type { ReleaseOptions } from "#cli/arguments/release.ts";
import { binaryChunkBytes } from "#cluster/upgrade/io.ts";
import {
  ctrlC,
  dryRuns,
  formats,
  helpTranscript,
  hoursAgo,
  hurryGlobalClock,
  recordCall,
  reply,
  run,
  runEach,
  transcript,
} from "./harness.ts";
import { inTurn, refusal } from "./surroundings.ts";

helpTranscript("upgrade");

const status = "GET /kubun/v1/upgrade";
const node = (name: string, role: string, more = {}) => ({
  name,
  role,
  architecture: "riscv",
  version: "1.0",
  ...more,
});
const nodes = [
  node("m1", "leader", { report: { runningBinary: "new" } }),
  node("m2", "voter", { report: { runningBinary: "new", onProbation: true } }),
  node("m3", "voter", { report: { runningBinary: "old" }, unhealthyReason: "says that it is full" }),
  node("w1", "worker", { report: { runningBinary: "new" } }),
  { name: "w2", role: "worker", unhealthyReason: "is down" },
];
const binary = (sha256: string, more = {}) => ({
  sha256,
  path: `/${sha256}`,
  architecture: "riscv",
  sizeBytes: 2 * binaryChunkBytes,
  ...more,
});
const at = (phase: string, more = {}) => ({
  nodes,
  upgrade: {
    phase,
    user: "jane",
    started: hoursAgo(1),
    message: `now ${phase}`,
    without: ["w2"],
    binaries: [{ sha256: "b" }, { sha256: "a" }],
    ...more,
  },
});
const ready = {
  [status]: { nodes },
  "POST /kubun/v1/upgrade": { server: { formats: { dataDirectory: { writes: 7 } } } },
  readRelease: { binaries: [binary("a")] },
  readBinaryChunk: "bytes",
};

transcript("the plan names the binaries, how they were verified, and the nodes", async () => {
  reply(ready);
  await runEach("upgrade", ["", "dist --status", "--status --abort", "dist --dry-run -o json"]);
  const downloads: string[] = [];
  await runEach("upgrade dist", ["", "--sha256 a --without m3 --without w2 --timeout 1m --min-healthy-time 2s"], {
    readRelease(_: string, { architectures, directory }: ReleaseOptions) {
      recordCall("for the architectures", architectures ? [...architectures] : "all");
      writeFileSync(`${directory}/agent`, "");
      downloads.push(directory);
      return ready.readRelease;
    },
  });
  expect(downloads.map((each) => existsSync(each))).toEqual([false, false]);

  reply({
    [status]: { nodes: [node("m1", "leader")] },
    readRelease: { binaries: [binary("a"), binary("b", { architecture })], signedBy: "key" },
  });
  for (const inspectBinary of [
    { kubun: "2.0", commit: "abc" },
    new Error("noexec", { cause: { code: "EACCES" } }),
    new Error("the binary is too old"),
  ])
    await run("upgrade dist --public-key key --dry-run", { inspectBinary });
});

transcript("an upload continues at the server's offset, and gives up after six jumps", async () => {
  reply(ready);
  const receiving = (...offsets: number[]) => {
    const next = inTurn(...offsets);
    return {
      "PUT /kubun/v1/upgrade/binaries/a"({ headers }: Request) {
        expect(headers.get("content-type")).toBe("application/octet-stream");
        return { receivedBytes: next() };
      },
    };
  };
  await run("upgrade dist --yes --no-wait", receiving(1, 2, 3, 4, 5, binaryChunkBytes + 5, 2 * binaryChunkBytes));
  await run("upgrade dist --yes --no-wait", receiving(1, 2, 3, 4, 5, 6, 7));
});

transcript("the same release follows the running upgrade instead of starting another", async () => {
  reply({ ...ready, [status]: at("upgrading") });
  await runEach("upgrade dist", ["--no-wait", "--dry-run -o json"]);
  await run("upgrade dist --dry-run", { readRelease: { binaries: [binary("a"), binary("c")] } });
  await run("upgrade dist --dry-run", { [status]: at("rolledBack") });
});

transcript("--status follows an upgrade through outages, and succeeds only if the upgrade does", async () => {
  hurryGlobalClock();
  const upgrading = at("upgrading");
  const outage = refusal(400, "BadRequest");
  await runEach("upgrade --status", ["", ...dryRuns], { [status]: { nodes: [node("m1", "leader")] } });
  await run("upgrade --status --no-wait", { [status]: upgrading });
  await run("upgrade --status", {
    [status]: inTurn(
      upgrading,
      upgrading,
      upgrading,
      outage,
      at("rollingBack"),
      at("rolledBack", { cause: "m2 crashed" }),
    ),
  });
  await runEach("upgrade --status", formats, { [status]: at("succeeded") });
  for (const end of [at("failed"), outage, ctrlC])
    await run("upgrade --status", { [status]: inTurn(upgrading, upgrading, upgrading, end) });
});

transcript("--abort succeeds unless the rollback fails", async () => {
  reply({ "DELETE /kubun/v1/upgrade": {} });
  await runEach("upgrade --abort", dryRuns, { [status]: { nodes: [node("m1", "leader")] } });
  await run("upgrade --abort --dry-run", { [status]: at("upgrading") });
  for (const end of [at("rolledBack", { cause: "aborted" }), at("failed"), at("failed", { cause: "m2 is down" })])
    await run("upgrade --abort", { [status]: inTurn(at("upgrading"), end) });
});

transcript("--finalize asks, waits for every node, and says why it cannot switch or has nothing to raise", async () => {
  hurryGlobalClock();
  const format = (current: number, more = {}) => ({
    ...at("succeeded"),
    clusterFormat: { current, available: 4, pending: [], ...more },
  });
  const blocked = format(3, { refusal: "w2 is down" });
  const switching = format(4, { pending: ["w1"] });
  reply({ "POST /kubun/v1/upgrade/finalize": {} });
  await runEach("upgrade", ["--status", "--finalize", "--finalize --dry-run -o json"], { [status]: format(3) });
  await runEach("upgrade", ["--status --no-wait", "--finalize --yes"], { [status]: blocked });
  await run("upgrade --finalize --yes", { [status]: inTurn(format(3), switching, format(4)) });
  await run("upgrade --finalize --yes --no-wait", { [status]: format(3) });
  for (const each of [switching, format(4), { nodes }]) await run("upgrade --finalize", { [status]: each });
});
