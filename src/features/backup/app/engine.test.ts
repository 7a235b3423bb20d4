import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { dataPaths } from "#app/config/index.ts";
import { ClusterSnapshots } from "#app/server/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { rotationStoreKey } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { backupOf } from "#test/support/backup-objects.ts";
import { putRecord } from "#test/support/node-records.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { deriveClusterPassword, deriveNodePassword } from "../restic/io.ts";
import { createBackupEngine } from "./engine.ts";

function start(images?: object) {
  const paths = dataPaths(testDirectory());
  const storage = createMemoryStorage(createFakeWorld());
  const staging = `${paths.backupWork}/leader/staging`;
  fs.mkdirSync(`${staging}/leftover`, { recursive: true });
  const config = { nodeName: "m1", kubelet: { eviction: { thresholds: [] } } };
  return {
    paths,
    storage,
    staged: () => fs.readdirSync(staging),
    engine: createBackupEngine({ config, paths, store: { storage }, images } as never),
  };
}

test("the cluster and each node have their own password", async () => {
  const { engine } = start();
  const password = btoa("sesame");
  expect(await engine.passwordOf(password, "_cluster")).toBe(await deriveClusterPassword(password));
  expect(await engine.passwordOf(password, "m1")).toBe(await deriveNodePassword(password, "m1"));
});

test.each<[string[] | undefined, boolean]>([
  [undefined, false],
  [["other"], true],
  [["other", "backups"], false],
])("after the rotation steps %j, the password is exposed: %p", async (completedSteps, isExposed) => {
  const { engine, storage } = start();
  if (completedSteps)
    await putRecord(storage, rotationStoreKey, {
      id: "1",
      phase: "secrets",
      startedMs: 0,
      phaseStartedMs: 0,
      stalePods: [],
      completedSteps,
    });
  expect([await engine.isPasswordExposed(), engine.isRestorePending()]).toEqual([isExposed, false]);
});

test.each([
  [undefined, "kept\nnew"],
  ["old\nkept", "old\nkept\nnew"],
])("stages the state privately, with the keys %j and those of a concurrent rotation", async (before, keys) => {
  const { engine, paths, staged } = start();
  if (before) replaceFileSync(paths.encryptionKeys, before);
  using _ = spyOn(ClusterSnapshots.prototype, "save").mockImplementation(async (path = "") => {
    replaceFileSync(path, "store");
    replaceFileSync(paths.encryptionKeys, "kept\nnew");
    return undefined as never;
  });
  const state = await engine.stageState(backupOf(1), new Map([["m2", btoa("derived")]]));
  const files = ["cluster.db", "encryption.keys", "backup.json", "passwords/m2"].map((name) => `${state.path}/${name}`);
  expect(files.map((path) => fs.readFileSync(path, "utf8"))).toEqual([
    "store",
    keys,
    JSON.stringify(backupOf(1), undefined, 2),
    "derived",
  ]);
  expect(
    [dirname(state.path), `${state.path}/passwords`, ...files].filter((path) => fs.statSync(path).mode & 0o077),
  ).toEqual([]);
  state[Symbol.dispose]();
  expect(fs.readFileSync(paths.lastBackup, "utf8")).toBe("store");
  expect(staged()).toEqual([]);
});

test("records the staged keys as copied", async () => {
  const { engine, paths, storage } = start();
  replaceFileSync(paths.encryptionKeys, `# comment\n${new Uint8Array(32).toBase64()}\n`);
  using _ = spyOn(ClusterSnapshots.prototype, "save").mockImplementation(async (path = "") => {
    replaceFileSync(path, "store");
    return undefined as never;
  });
  using state = await engine.stageState(backupOf(1), new Map());
  await state.recordKeysCopied!();
  const { kvs } = await storage.range({ key: "/kubun/encryption/copies/", rangeEnd: "/kubun/encryption/copies0" });
  expect(kvs.map(({ value }) => Buffer.from(value).toString())).toEqual(["copied"]);
});

test.each<[string, number, string[], unknown]>([
  ["loads images", 12, [], { names: ["abab"], skipped: [] }],
  ["needs space for the archive", 1, [], expect.stringContaining("not enough disk space on m1 for the images: ")],
  ["fails a load that has warnings", 12, ["a", "b"], "Error: a; b"],
])("%s, and removes the archive", async (_title, freeBytes, warnings, expected) => {
  const { engine, staged } = start({
    loadUsable: async (path: string) => ({ result: [fs.readFileSync(path, "utf8")], warnings, skipped: [] }),
  });
  using _ = spyOn(fs, "statfsSync").mockReturnValue({
    type: 1,
    bsize: 1,
    blocks: 1_000,
    bavail: freeBytes,
    files: 1e6,
    ffree: 1e6,
  } as never);
  async function* archive() {
    yield* [Buffer.from("ab"), Buffer.from("ab")];
  }
  expect<unknown>([await engine.images?.load(archive()).catch(String), staged()]).toEqual([expected, []]);
});
