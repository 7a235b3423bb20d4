/** A host path that cannot fit is named, and costs no other data its backup. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { backupRules, newBackupRule } from "#features/backup/api/index.ts";
import { podSpecMounting } from "../../support/backup-objects.ts";
import { BackupCluster } from "./harness.ts";

const disk = "node:m2:/mnt/disk";
const gigabytes = (count: number) => count * 1e9;
let cluster: BackupCluster;

beforeEach(async () => {
  cluster = await BackupCluster.start("m1", "m2");
  await cluster.addVolume("db", "m1");
  const spec = { nodeName: "m1", ...podSpecMounting("db", "/srv/media", "/srv/config") };
  await cluster.client.create(resourceReferences.pods, { metadata: { namespace: "default", name: "app" }, spec });
  for (const source of ["m1:/srv/media", "m1:/srv/config"]) {
    cluster.files.set(source, source);
    await cluster.client.create(backupRules, newBackupRule({ source, action: "Include", project: "default" }));
  }
  cluster.sizes.set("m1:/srv/media", gigabytes(80)).set("m1:/srv/config", gigabytes(1)).set("m1/db", gigabytes(30));
});

afterEach(() => cluster[Symbol.asyncDispose]());

async function backUp(location = disk) {
  const { errors, volumes } = (await cluster.backUp(location)).status!;
  return { errors, saved: volumes!.map(({ name }) => name) };
}

const all = ["m1:/srv/config", "m1:/srv/media", "db"];

test("a path that does not fit beside the volumes is named, and is not written to the target", async () => {
  cluster.freeBytes.set("m2", gigabytes(100));
  expect(await backUp()).toEqual({
    errors: [
      expect.stringMatching(
        /^m1:\/srv\/media was not saved: it needs up to 80.00 GB, but node:m2:\/mnt\/disk has room for 64.00 GB.*include m1:\/srv\/media --ignore-size.*exclude m1:\/srv\/media/,
      ),
    ],
    saved: ["m1:/srv/config", "db"],
  });
  expect(cluster.restic.repositories.get(`${disk} m1`)!.snapshots).toHaveLength(2);

  const { metadata } = newBackupRule({ source: "m1:/srv/media", action: "Include" });
  await cluster.client.patch(backupRules, { name: metadata.name }, { spec: { ignoreSize: true } }, { type: "merge" });
  expect(await backUp()).toEqual({ errors: [], saved: all });
});

test("a path that the target already has needs room only for its growth", async () => {
  cluster.sizes.clear();
  cluster.files.set("m1:/srv/media", "x".repeat(10_000));
  await backUp();
  cluster.freeBytes.set("m2", 1_000);
  cluster.sizes.set("m1:/srv/media", 10_500);
  expect(await backUp()).toEqual({ errors: [], saved: all });
  cluster.sizes.set("m1:/srv/media", 12_000);
  expect((await backUp()).saved).toEqual(["m1:/srv/config", "db"]);
});

test("a node that cannot measure its paths, as during an upgrade, still saves them", async () => {
  cluster.freeBytes.set("m2", 0);
  cluster.refuses = (_, route) => route === "measure";
  expect(await backUp()).toEqual({ errors: [], saved: all });
});

test("a path that is too large for a temporary copy does not take the pod's other volumes with it", async () => {
  cluster.copyBytesMax = gigabytes(50);
  expect(await backUp("s3:https://s3.example/backups")).toEqual({
    errors: [expect.stringMatching(/^m1:\/srv\/media was not saved: .*too little free space.*exclude m1:\/srv\/media/)],
    saved: ["m1:/srv/config", "db"],
  });
});

test("a path that fits on one of two hosts is saved there", async () => {
  await cluster.addNode("m3");
  cluster.freeBytes.set("m2", gigabytes(100)).set("m3", gigabytes(200));
  const backup = await cluster.backUp("nodes");
  expect(backup.status!.errors).toEqual([expect.stringMatching(/^m1:\/srv\/media .* node:m2 has room/)]);
  expect(backup.status!.volumes!.map(({ name, copies }) => [name, copies.map(({ location }) => location)])).toEqual([
    ["m1:/srv/config", ["node:m2", "node:m3"]],
    ["m1:/srv/media", ["node:m3"]],
    ["db", ["node:m2", "node:m3"]],
  ]);
});

test("a path does not take the room of another node's volume", async () => {
  await cluster.addVolume("logs", "m2");
  cluster.sizes.set("m2/logs", gigabytes(100));
  cluster.freeBytes.set("m2", gigabytes(200));
  expect((await backUp()).saved).toEqual(["m1:/srv/config", "db", "logs"]);
});
