/** The two promises of `agent volume import`. test/e2e/volume-transfer.test.ts runs the command itself. */
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containerOptionsPrefix, localVolumeDriver } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { VolumeArchives, type VolumeArchivesOptions } from "#node/kubelet/storage/volume-archives.ts";
import { tarOf } from "../../support/registry.ts";
import { testDirectory } from "../../support/test-directory.ts";

test("a truncated import leaves the old files, and a complete one replaces them", async () => {
  const path = join(testDirectory(), "data");
  mkdirSync(path);
  writeFileSync(join(path, "old"), "row");
  const archiver = import.meta.resolve("#node/kubelet/linux/storage/archiver.ts");
  const script = `await (await import("${archiver}")).runArchiver(process.argv[1])`;
  const parameters = JSON.stringify([{ direction: "import", path, capacityBytes: 1e6 }, []]);
  const importArchive = async (stdin: Uint8Array) => {
    await using child = Bun.spawn([process.execPath, "-e", script, parameters], { stdin, stderr: "pipe" });
    return [await child.stderr.text(), await child.exited, readdirSync(path)];
  };
  const archive = tarOf("echo row > new");
  expect(await importArchive(archive.slice(0, 1536))).toEqual([expect.stringContaining("unexpected end"), 1, ["old"]]);
  expect(await importArchive(archive)).toEqual(["", 0, ["new"]]);
});

test.each(["is starting", "was deleted by force"])("an import refuses the volume of a pod that %s", async (state) => {
  const podOf = (name: string, annotations = {}): Pod => ({
    metadata: { namespace: "shop", name, annotations },
    spec: {
      nodeName: "m1",
      containers: [{ name: "c" }],
      volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }],
    },
  });
  const transfer = podOf("transfer", { [`${containerOptionsPrefix}c`]: '{"mountOnly":true}' });
  const claimRef = { namespace: "shop", name: "data" };
  const archives = new VolumeArchives({
    world: createFakeWorld(),
    client: { delete: async () => undefined },
    local: {},
    pods: () => (state === "is starting" ? [transfer, podOf("db")] : [transfer]),
    storage: {
      get: () => ({ path: "/data" }),
      boundVolume: () => ({ metadata: {}, spec: { csi: { driver: localVolumeDriver }, claimRef } }),
      usersOf: () => (state === "is starting" ? [] : [{ pod: podOf("db") }]),
    },
  } as unknown as VolumeArchivesOptions);
  await expect(archives.start(transfer, "replace")).rejects.toThrow("the pod db uses the volume");
});
