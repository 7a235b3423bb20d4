/**
 * The format table must be the only source of format versions, the documentation must match it, and other versions must
 * be rejected.
 */
import { describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeEncryptionRecords, keyRingStoreKey } from "#apiserver/encryption/key-records.ts";
import { readNodeFile } from "#app/config/data-directory/node-file.ts";
import { kubernetesVersion } from "#app/index.ts";
import { versionIncompatibility } from "#cluster/upgrade/binaries.ts";
import { readUpgradeState } from "#cluster/upgrade/state.ts";
import { cidrOf, formatVersions } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { AddressPool } from "#node/network/pool.ts";
import { ImageStore } from "#node/runtime/images/store.ts";
import { clusterApiPaths, decodeRecord, encodeRecord, nodeRecordSchema } from "#store/cluster/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { testDirectory } from "./support/test-directory.ts";

test("docs/guides/upgrade.md lists every format with its versions", () => {
  const rows = readFileSync("docs/guides/upgrade.md", "utf8").matchAll(/^\| `(\w+)` +\| (\d+) +\| (\d+)(?:–(\d+))? /gm);
  const listed = [...rows].map(([, name, writes, min, max = min]) => [name, ...[writes, min, max].map(Number)]);
  expect(listed).toEqual(Object.entries(formatVersions).map(([name, each]) => [name, ...Object.values(each)]));
});

test("the code reads every format version from the format table", () => {
  const files = [...new Bun.Glob("src/{app,apiserver,cluster,features,lib,node,store}/**/*.ts").scanSync()];
  const sources = files.filter((file) => !file.endsWith(".test.ts")).map((file) => readFileSync(file, "utf8"));
  const used = sources.flatMap((text) => [
    ...text.matchAll(/\bformatVersions\.(\w+)\.writes|(?:checkFormat|decodeVersionedJson)\(\s*"(\w+)"/g),
  ]);
  const names = new Set(["clusterApi", ...used.map(([, written, checked]) => written ?? checked)]);
  expect(names).toEqual(new Set(Object.keys(formatVersions)));
  for (const path of Object.values(clusterApiPaths))
    expect(path).toStartWith(`/kubun/v${formatVersions.clusterApi.writes}/`);
  const literals = /new PackedFormat.*, \d+\)|(?<!readonly )\bformat: \d/g;
  expect(sources.flatMap((text) => text.match(literals) ?? [])).toEqual([]);
});

describe("a newer format version is rejected", () => {
  const newer = { format: 99, version: 99 };
  const world = createSystemWorld({ level: "error" });
  const loadImages = (directory: string) => new ImageStore({ world, directory, inUse: () => new Set() }).load();

  test.each<[string, (directory: string) => unknown]>([
    ["node.json", (directory) => readNodeFile(join(directory, "node.json"))],
    ["state.json", readUpgradeState],
    ["10.42.0.5", (directory) => new AddressPool(directory, [cidrOf("10.42.0.0/24")]).load()],
    ["records/image.json", loadImages],
  ])("in %s, and the file is unchanged", (name, read) => {
    const directory = testDirectory();
    const path = join(directory, name);
    mkdirSync(join(directory, "records"));
    writeFileSync(path, JSON.stringify(newer));
    expect(() => read(directory)).toThrow(`${path} was written by a newer version of kubun (format 99;`);
    expect(JSON.parse(readFileSync(path, "utf8"))).toEqual(newer);
  });

  test("in the store", () => {
    const kv = { key: keyRingStoreKey, value: encodeRecord(newer), modRevision: 1 };
    expect(() => decodeRecord(nodeRecordSchema, kv as KeyValue)).toThrow("newer version");
    expect(() => decodeEncryptionRecords([kv])).toThrow("newer version");
  });
});

test("a data directory from before release 0.1.0 is rejected, and left untouched", async () => {
  const dataDir = testDirectory();
  const path = join(dataDir, "node.json");
  const text = JSON.stringify({ format: 1, nodeName: "m1" });
  writeFileSync(path, text);
  const command = [process.execPath, "cmd/agent/main.ts", "up", "--data-dir", dataDir, "--runtime", "simulated"];
  const child = Bun.spawn(command, { stderr: "pipe" });
  expect(await child.stderr.text()).toContain(`${path} was written by an older version of kubun (format 1;`);
  expect(await child.exited).toBe(1);
  expect([readdirSync(dataDir), readFileSync(path, "utf8")]).toEqual([["node.json"], text]);
});

describe("a new binary is compatible", () => {
  const same = { kubun: "9", commit: "", kubernetes: kubernetesVersion, formats: formatVersions };
  const withLog = (writes: number, readsMin: number, readsMax: number) =>
    versionIncompatibility({ ...same, formats: { ...formatVersions, raftLog: { writes, readsMin, readsMax } } });

  test("if it only adds read support for a format, or adds a new format", () => {
    expect(withLog(2, 2, 3)).toBeUndefined();
    expect(
      versionIncompatibility({ ...same, formats: { ...formatVersions, other: formatVersions.backup } }),
    ).toBeUndefined();
  });

  test("unless either binary cannot read the other's formats", () => {
    expect(withLog(3, 2, 3)).toStartWith("the running binary cannot read raftLog version 3");
    expect(withLog(3, 3, 3)).toStartWith("the new binary cannot read raftLog version 2");
  });

  test("unless it skips a version of Kubernetes", () => {
    expect(versionIncompatibility({ ...same, kubernetes: "v1.99.0" })).toContain("more than one minor version");
  });
});
