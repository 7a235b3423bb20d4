/** Damages each kind of file in a real repository. Put another restic first in PATH to test that version. */
import { afterAll, beforeAll, describe, expect, onTestFinished, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { basename, join } from "node:path";
import type { KeepDamagedFilesJob } from "#features/backup/api/index.ts";
import { RepositoryHealth } from "#features/backup/controllers/backup/repository-health.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import * as access from "#features/backup/controllers/repositories.ts";
import { createRestic, findRestic, keepDamagedFiles, serveRepository } from "#features/backup/restic/io.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { cannotRun } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { BackupCluster, testBackupTarget } from "./harness.ts";

const { signal } = new AbortController();
const fileNames = ["a: [1]*", "b\n\\$HOME", "sub/c "];
let cluster: BackupCluster;

const filesIn = (cwd: string, pattern = "**") => [...new Bun.Glob(pattern).scanSync({ cwd })];
const contentsOf = (root: string) =>
  Object.fromEntries(filesIn(root).map((name) => [name, Bun.hash(fs.readFileSync(join(root, name)))]));

const faults = {
  flipped(path: string) {
    const bytes = fs.readFileSync(path);
    bytes[path.includes("/keys/") ? 0 : 50]! ^= 1;
    fs.writeFileSync(path, bytes);
  },
  truncated: (path: string) => fs.truncateSync(path, 20),
  deleted: (path: string) => fs.rmSync(path),
};

/** Creates a repository with one snapshot, in a directory on m1 or behind a REST server. */
async function start({ isRemote = false } = {}) {
  const directory = fs.realpathSync(testDirectory());
  const root = join(directory, "m1");
  const volume = join(directory, "volume");
  fs.mkdirSync(join(volume, "sub"), { recursive: true });
  for (const name of fileNames) fs.writeFileSync(join(volume, name), randomBytes(20_000));

  const server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: (request) =>
      serveRepository(request, new URL(request.url).pathname.slice("/m1/".length), { directory: root, access: "full" }),
  });
  onTestFinished(() => server.stop(true));
  const location = isRemote ? `rest:${server.url}` : `node:m1:${directory}`;
  const restic = createRestic({ directory: join(directory, "work") });
  const repository = restic.open({ url: root, label: "m1", password: btoa("secret"), credentials: {} }, signal);
  const save = () => repository.saveDirectory(volume, { host: "m1", tags: ["backup=b"], readsAll: true });
  await repository.init();
  await save();

  const engine: Partial<BackupEngine> = { nodeName: "m1", restic, passwordOf: async () => btoa("secret") };
  const context = {
    world: createSystemWorld({ level: "error" }),
    client: cluster.client,
    engine: engine as BackupEngine,
    signal,
  };
  const repositories = await access.BackupRepositories.open(context, testBackupTarget(location));
  onTestFinished(() => repositories[Symbol.dispose]());

  const runOnHost = (_: unknown, { input }: { input: KeepDamagedFilesJob }) =>
    keepDamagedFiles(`${input.directory}/${input.name}`, input.files, input.action);
  const kubelet = spyOn(access, "runKubeletJob").mockImplementation(runOnHost as never);
  onTestFinished(() => kubelet.mockRestore());

  /** Returns the path of the damaged file. The data pack is larger than the tree pack. */
  function damage(kind: string, fault: keyof typeof faults): string {
    const paths = filesIn(root, kind.endsWith("pack") ? "data/*/*" : kind).map((name) => join(root, name));
    const path = paths.sort((a, b) => fs.statSync(a).size - fs.statSync(b).size).at(kind === "data pack" ? -1 : 0)!;
    fs.chmodSync(path, 0o600);
    faults[fault](path);
    return path;
  }
  const restored = join(directory, "restored/volume");
  fs.mkdirSync(restored, { recursive: true });
  const health = new RepositoryHealth(context, repositories, { location, name: "m1" });
  return { root, volume, restored, repository, health, save, damage };
}

describe.skipIf(cannotRun(findRestic() ? undefined : "restic is not installed"))("with the real restic", () => {
  beforeAll(async () => {
    cluster = await BackupCluster.start("m1");
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  const withEachFault = (...kinds: string[]) =>
    kinds.flatMap((kind) => (["flipped", "truncated", "deleted"] as const).map((fault) => [fault, kind] as const));

  test.each(withEachFault("data pack", "tree pack", "index/*", "snapshots/*"))(
    "a backup heals a %s %s",
    async (fault, kind) => {
      const { root, volume, restored, repository, health, save, damage } = await start();
      const path = damage(kind, fault);
      const { error, incompleteSnapshots } = await health.check({ mayDropPacks: true });
      expect([error, incompleteSnapshots?.length]).toEqual([undefined, kind.endsWith("pack") ? 1 : 0]);
      expect(filesIn(root, "damaged/*/*").map((each) => basename(each))).toEqual(
        fault === "deleted" ? [] : [basename(path)],
      );

      await repository.restore((await save()).snapshotId, restored);
      expect(contentsOf(restored)).toEqual(contentsOf(volume));
      expect(await repository.snapshots()).toHaveLength(kind === "snapshots/*" ? 1 : 2);
      await health.refresh();
      expect(await health.recorded()).toBeUndefined();
    },
  );

  test.each(withEachFault("config", "keys/*").filter(([fault]) => fault !== "deleted"))(
    "a %s %s needs a new repository",
    async (fault, kind) => {
      const { root, repository, health, damage } = await start();
      damage(kind, fault);
      expect((await health.check()).error).toContain("rename its directory m1");

      fs.renameSync(root, `${root}.old`);
      await repository.init();
      await health.check();
      expect(await health.recorded()).toBeUndefined();
    },
  );

  test.each([
    ["data pack", "before"],
    ["tree pack", "before"],
    ["data pack", "after"],
  ])("a partial restore returns or lists each file of a flipped %s, %s the repair", async (kind, when) => {
    const { volume, restored, repository, health, save, damage } = await start();
    damage(kind, "flipped");
    fs.writeFileSync(join(volume, "later"), "in another pack");
    const { snapshotId } = await save();
    if (when === "after") await health.check({ mayDropPacks: true });
    await expect(repository.restore(snapshotId, join(testDirectory(), "volume"))).rejects.toMatchObject({
      reason: "Damaged",
    });

    const lost = await repository.restoreReadable(snapshotId, restored);
    expect(lost).toHaveLength(when === "after" && !(await repository.canRepairPacks()) ? fileNames.length : 1);
    for (const path of lost) fs.rmSync(join(volume, path), { recursive: true });
    expect(contentsOf(restored)).toEqual(contentsOf(volume));
  });

  test("a damaged pack on a server is kept in a snapshot, or left for the user to move", async () => {
    const { repository, health, save, damage } = await start({ isRemote: true });
    const path = damage("data pack", "flipped");
    const bytes = fs.readFileSync(path);
    const { error } = await health.check({ mayDropPacks: true });
    if (await repository.canRepairPacks()) {
      const kept = repository.dump((await repository.snapshots())[1]!.id, basename(path));
      expect(Buffer.concat(await Array.fromAsync(kept))).toEqual(bytes);
    } else {
      expect(error).toContain(`${basename(path)}). Move the damaged files`);
      fs.rmSync(path);
      await health.check();
    }
    await save();
    expect(await repository.check()).toEqual({ files: [], lacksBlobs: false });
  });
});
