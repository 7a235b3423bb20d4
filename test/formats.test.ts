/**
 * The format table must be the only source of format versions, the documentation must match it, and other versions must
 * be rejected.
 */
import { Database } from "bun:sqlite";
import { describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeEncryptionRecords, keyRingStoreKey } from "#apiserver/encryption/key-records.ts";
import { type NodeFile, readNodeFile } from "#app/config/data-directory/node-file.ts";
import { NodeIdentity } from "#app/config/data-directory/node-identity.ts";
import { versionIncompatibility } from "#cluster/upgrade/binaries.ts";
import { readUpgradeState } from "#cluster/upgrade/state.ts";
import { MetricsDatabase } from "#features/monitoring/node/metrics/database.ts";
import { cidrOf, clusterFormats, formatVersions, hasClusterFormat, useClusterFormat } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { AddressPool } from "#node/network/pool.ts";
import { ImageStore } from "#node/runtime/images/store.ts";
import { clusterApiPaths, decodeRecord, encodeRecord, nodeRecordSchema } from "#store/cluster/index.ts";
import { HistoryArchive } from "#store/history/archive/archive.ts";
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
    ...text.matchAll(/\bformatVersions\.(\w+)(?:\.writes|[,)])|(?:checkFormat|decodeVersionedJson)\(\s*"(\w+)"/g),
  ]);
  const names = new Set(["clusterApi", ...used.map(([, written, checked]) => written ?? checked)]);
  expect(names).toEqual(new Set(Object.keys(formatVersions)));
  for (const path of Object.values(clusterApiPaths))
    expect(path).toStartWith(`/kubun/v${formatVersions.clusterApi.writes}/`);
  const literals =
    /new PackedFormat.*, \d+\)|(?<!readonly )\bformat: \d|^(?:export )?const \w+ = formatVersions\.\w+\.writes/gm;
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

  test.each<[string, (directory: string) => unknown]>([
    ["history.db", (directory) => new HistoryArchive(join(directory, "history.db"), "c", { ageMsMax: 1, bytesMax: 1 })],
    ["metrics.db", (directory) => new MetricsDatabase(world.clock, directory).append([], undefined)],
  ])("in %s, and the file is unchanged", (name, open) => {
    const directory = testDirectory();
    const path = join(directory, name);
    const db = new Database(path);
    db.run("CREATE TABLE later (value); PRAGMA user_version = 99");
    db.close();
    const before = readFileSync(path);
    expect(() => open(directory)).toThrow(`${path} was written by a newer version of kubun (format 99;`);
    expect([readdirSync(directory), readFileSync(path)]).toEqual([[name], before]);
  });

  test("as the cluster's format, and node.json is unchanged", () => {
    const written: unknown[] = [];
    const file = { format: 3, cluster: {} } as NodeFile;
    const identity = new NodeIdentity((next) => written.push(next), file, { isFirstStart: false });
    expect(() => identity.setClusterFormat(99)).toThrow("newer version");
    expect(written).toEqual([]);
  });

  test("in the store", () => {
    const kv = { key: keyRingStoreKey, value: encodeRecord(newer), modRevision: 1 };
    expect(() => decodeRecord(nodeRecordSchema, kv as KeyValue)).toThrow("newer version");
    expect(() => decodeEncryptionRecords([kv])).toThrow("newer version");
  });
});

test("outside a running node, every format is written and read as in release 0.1.0, whose upgrade check demands it", () => {
  const released = {
    1:
      "history metricsHistory logArchive containerRecord imageRecord addressRecord cniAttachment offlineCache " +
      "upgradeState revocationList clusterRecord clusterApi controlSocket volumeTransfer",
    2: "raftLog keyRing joinResponse",
    3: "dataDirectory raftPeers",
    4: "backup",
  };
  for (const [version, names] of Object.entries(released)) {
    for (const name of names.split(" "))
      expect(formatVersions).toMatchObject({ [name]: { writes: Number(version), readsMin: Number(version) } });
  }
  expect(clusterFormats.min).toBe(3);
});

test("a new binary must support the cluster's format, whatever its Kubernetes version", () => {
  const check = (format: number, readsMin: number, readsMax: number) => {
    const formats = { dataDirectory: { writes: readsMin, readsMin, readsMax } };
    return versionIncompatibility({ kubun: "9", commit: "", kubernetes: "v1.99.0", formats }, format);
  };
  expect([check(3, 3, 3), check(3, 3, 7), check(7, 3, 7)]).toEqual([undefined, undefined, undefined]);
  expect(check(4, 3, 3)).toStartWith("the new binary does not support cluster format 4; to go back this far, restore");
  expect(check(3, 2, 2)).toStartWith("the new binary does not support cluster format 3");
});

test("a process writes a new cluster format only once it is told to", () => {
  const state = () => [hasClusterFormat(3), hasClusterFormat(4), formatVersions.dataDirectory.writes];
  expect(state()).toEqual([true, false, 3]);
  useClusterFormat(4);
  const switched = state();
  useClusterFormat();
  expect(switched).toEqual([true, true, 4]);
});

test("a node that follows a cluster back to a lower format remembers what its data directory may hold", () => {
  const written: unknown[] = [];
  const file = { format: 9, cluster: { format: 9 } } as NodeFile;
  new NodeIdentity((next) => written.push(next), file, { isFirstStart: false }).setClusterFormat(3);
  expect(written).toEqual([{ format: 9, cluster: { format: 3 } }]);
});
