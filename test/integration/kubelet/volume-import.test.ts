/** The promises of `agent volume import`. test/e2e/volume-transfer.test.ts runs the command itself. */
import { expect, spyOn, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containerOptionsPrefix, localVolumeDriver } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import * as files from "#lib/base/io.ts";
import * as linux from "#lib/linux/io.ts";
import { replaceLocalVolume } from "#node/kubelet/linux/storage/local-disk.ts";
import { isVolumeDirectoryName } from "#node/kubelet/storage/local-directories.ts";
import type { VolumeArchiveRequest } from "#node/kubelet/storage/storage-host.ts";
import { VolumeArchives, type VolumeArchivesOptions } from "#node/kubelet/storage/volume-archives.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { tarOf } from "../../support/registry.ts";
import { testDirectory } from "../../support/test-directory.ts";

test("a truncated import leaves the old files, and a complete one replaces them", async () => {
  const path = join(testDirectory(), "data");
  mkdirSync(path);
  writeFileSync(join(path, "old"), "row");
  const archiver = import.meta.resolve("#node/kubelet/linux/storage/archiver.ts");
  const script = `await (await import("${archiver}")).runArchiver(process.argv[1])`;
  const setAside = { path: `${path}.1`, label: {} };
  const parameters = JSON.stringify([{ direction: "import", path, capacityBytes: 1e6, setAside }, []]);
  const importArchive = async (stdin: Uint8Array) => {
    await using child = Bun.spawn([process.execPath, "-e", script, parameters], { stdin, stderr: "pipe" });
    return [await child.stderr.text(), await child.exited, readdirSync(path)];
  };
  const archive = tarOf("echo row > new");
  expect(await importArchive(archive.slice(0, 1536))).toEqual([expect.stringContaining("unexpected end"), 1, ["old"]]);
  expect(await importArchive(archive)).toEqual(["", 0, ["new"]]);
  expect(readdirSync(setAside.path)).toEqual(["old"]);
});

test.each([
  ["the flush", () => spyOn(linux, "syncFileSystem"), ["data/old"]],
  ["the label", () => spyOn(files, "replaceFileSync"), ["data/old"]],
  ["the rename", () => spyOn(files, "renameDurablySync"), ["data/old"]],
  ["the exchange", () => spyOn(linux, "exchangePaths"), ["data.1/new", "data/old"]],
])("an import that crashes at %s leaves the old files in the volume", async (_, spyOnStep, expected) => {
  const root = testDirectory();
  const path = join(root, "data");
  mkdirSync(path);
  writeFileSync(join(path, "old"), "row");
  using step = spyOnStep();
  step.mockImplementation(() => {
    throw new Error("crash");
  });
  const request = { direction: "import", path, capacityBytes: 0, setAside: { path: `${path}.1`, label: {} } } as const;
  const write = async (directory: string) => writeFileSync(join(directory, "new"), "row");
  await expect(replaceLocalVolume(request, write)).rejects.toThrow("crash");
  const kept = readdirSync(root).filter(isVolumeDirectoryName);
  expect(kept.flatMap((name) => `${name}/${readdirSync(join(root, name)).join()}`).sort()).toEqual([...expected]);
});

const podOf = (name: string, annotations = {}): Pod => ({
  metadata: namespacedMeta({ namespace: "shop", name, annotations }),
  spec: {
    nodeName: "m1",
    containers: [{ name: "c" }],
    volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }],
  },
});
const transfer = podOf("transfer", { [`${containerOptionsPrefix}c`]: '{"mountOnly":true}' });
const claimRef = { namespace: "shop", name: "data" };

test.each(["is starting", "was deleted by force"])("an import refuses the volume of a pod that %s", async (state) => {
  const archives = new VolumeArchives({
    world: createFakeWorld(),
    client: { delete: async () => undefined },
    local: { throwIfUsersAreUnknown: async () => {} },
    pods: () => (state === "is starting" ? [transfer, podOf("db")] : [transfer]),
    storage: {
      get: () => ({ path: "/data" }),
      boundVolume: () => ({ metadata: {}, spec: { csi: { driver: localVolumeDriver, volumeHandle: "pv" }, claimRef } }),
      usersOf: () => (state === "is starting" ? [] : [{ pod: podOf("db") }]),
    },
  } as unknown as VolumeArchivesOptions);
  await expect(archives.start(transfer, "replace")).rejects.toThrow("the pod db uses the volume");
});

test("an import refuses a volume whose users are unknown", async () => {
  const archives = new VolumeArchives({
    world: createFakeWorld(),
    client: { delete: async () => undefined },
    local: { throwIfUsersAreUnknown: () => Promise.reject(new Error("untracked")) },
    pods: () => [transfer],
    storage: {
      get: () => ({ path: "/data" }),
      boundVolume: () => ({ metadata: {}, spec: { csi: { driver: localVolumeDriver, volumeHandle: "pv" }, claimRef } }),
      usersOf: () => [],
    },
  } as unknown as VolumeArchivesOptions);
  await expect(archives.start(transfer, "replace")).rejects.toThrow("untracked");
});

test.each([
  [["old"], 0, "sets pv aside"],
  [["old"], 9, "sets pv aside"],
  [["old"], 10, "keeps the old files of 10 imports"],
  [[], 10, "sets nothing aside"],
])("an import over %j after %d others in the namespace: %s", async (names, count, outcome) => {
  const earlier = Array.from({ length: count }, () => ({ claim: "shop/deleted", setAsideFrom: "gone" }));
  const directories = [...earlier, { claim: "shop/data" }, { claim: "shop2/data", setAsideFrom: "other" }];
  const startArchiver = ({ setAside }: VolumeArchiveRequest) => {
    throw new Error(`sets ${setAside?.label.setAsideFrom ?? "nothing"} aside`);
  };
  const succeed = async () => undefined;
  const archives = new VolumeArchives({
    world: createFakeWorld(),
    client: { delete: succeed },
    host: { list: async () => names, storage: { startArchiver, removeLeftovers: succeed } },
    local: { lock: () => undefined, guardPool: () => undefined, pathOf: join, throwIfUsersAreUnknown: succeed },
    inventory: { read: async () => directories, publish: succeed, refresh: succeed },
    pods: () => [transfer],
    storage: {
      get: () => ({ path: "/data" }),
      boundVolume: () => ({
        metadata: { name: "pv" },
        spec: { csi: { driver: localVolumeDriver, volumeHandle: "pv" }, claimRef },
      }),
      usersOf: () => [],
    },
  } as unknown as VolumeArchivesOptions);
  await expect(archives.start(transfer, "replace")).rejects.toThrow(outcome);
});
