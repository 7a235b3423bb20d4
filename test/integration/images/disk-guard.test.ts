/** The writers of images on a small disk, which must never cross its eviction threshold. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mount, unmount } from "#lib/linux/io.ts";
import { until } from "../../support/eventually.ts";
import {
  buildImage,
  createTestImageService,
  fakeRegistry,
  newScratchDirectory,
  serveImage,
  tarOf,
} from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";

describe.skipIf(cannotRun(noRoot))("an image that would cross the eviction threshold", () => {
  let disk: string;
  let images: ReturnType<typeof createTestImageService>;
  const refusal = "too little free space";
  const zeros = (size: string) => tarOf(`head -c ${size} /dev/zero > file`);

  beforeEach(() => {
    disk = newScratchDirectory();
    mount({ source: "tmpfs", target: disk, type: "tmpfs", data: "size=40m,nr_inodes=2000" });
    images = createTestImageService(disk, { diskReserves: () => [{ directory: disk, bytes: 20e6, inodes: 1000 }] });
  });
  afterEach(() => unmount(disk));

  function fileOf(bytes: Uint8Array): string {
    const path = join(newScratchDirectory(), "archive");
    writeFileSync(path, bytes);
    return path;
  }
  const importTar = (bytes: Uint8Array) => images.import(fileOf(bytes), { reference: "web:1" });
  async function pull(...layers: Parameters<typeof buildImage>[0]): Promise<void> {
    using registry = fakeRegistry(serveImage(buildImage(layers)).content);
    await images.pull(`${registry.host}/x:1`, {});
  }
  const untilEmpty = (...names: string[]) =>
    until(() => names.every((name) => readdirSync(join(disk, name)).length === 0));

  test.each<[string, () => Promise<unknown>]>([
    ["a pull", () => pull(zeros("1M"), zeros("25M"))],
    ["layers that are unpacked concurrently", () => pull(zeros("9M"), zeros("10M"), zeros("11M"))],
    ["empty files", () => pull(tarOf("seq 1500 | xargs touch"))],
    [
      "implied directories",
      () => pull(tarOf("d=$(printf 'a/%.0s' $(seq 1500)); mkdir -p $d; touch ${d}f", "pax", "${d}f")),
    ],
    ["an import", () => importTar(zeros("25M"))],
    ["a compressed import", () => importTar(Bun.gzipSync(zeros("25M")))],
    ["a compressed archive", () => images.load(fileOf(Bun.gzipSync(zeros("25M"))))],
  ])("is refused, and leaves nothing behind: %s", async (_, write) => {
    await expect(write()).rejects.toThrow(refusal);
    await untilEmpty("layers", "blobs", "tmp");
    expect(statfsSync(disk).ffree).toBeGreaterThan(1950);
  });

  test("does not populate a volume", async () => {
    await importTar(Bun.gzipSync(tarOf("mkdir data; head -c 12M /dev/zero > data/file")));
    const volume = {
      hostPath: join(disk, "volume"),
      containerPath: "/data",
      readOnly: false,
      propagation: "private",
    } as const;
    mkdirSync(volume.hostPath);
    await expect(images.fill(images.find("web:1")!, volume, "shop")).rejects.toThrow(refusal);
    await untilEmpty("volume", "tmp");
  });
});
