import { expect, test } from "bun:test";
import pLimit from "p-limit";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { DirectoryUsage } from "./directory-usage.ts";

const disk = { device: "vda", totalBytes: 9000, usedBytes: 8000, availableBytes: 1000, inodes: 900, inodesFree: 100 };

function setUp(ofDirectory = disk) {
  const world = createFakeWorld();
  const files = { bytes: 30, counts: 0 };
  const host = {
    fileSystem: async (path: string) => (path === "/volumes" ? disk : ofDirectory),
    async diskUsage() {
      files.counts++;
      return { bytes: files.bytes, inodes: 3 };
    },
  };
  return { world, files, directory: new DirectoryUsage({ world, host, path: "/volumes/a", turn: pLimit(1) }) };
}

test("usage is the size of the files, and available space is limited by the volume's size and the disk", async () => {
  const { directory } = setUp();
  expect(await directory.read(100)).toMatchObject({ usedBytes: 30, availableBytes: 70, totalBytes: 100, inodes: 103 });
  expect(await directory.read(5000)).toMatchObject({ usedBytes: 30, availableBytes: 1000, totalBytes: 1030 });
  expect(await directory.read(10)).toMatchObject({ usedBytes: 30, availableBytes: 0, totalBytes: 30 });
});

test("directory usage is scanned at most once a minute, and only the first scan blocks", async () => {
  const { world, files, directory } = setUp();
  await directory.read(100);
  files.bytes = 50;
  await directory.read(100);
  await world.advance(60_000);
  expect([files.counts, (await directory.read(100)).usedBytes]).toEqual([1, 30]);
  await world.settle();
  expect([files.counts, (await directory.read(100)).usedBytes]).toEqual([2, 50]);
});

test("a directory with a quota is not walked", async () => {
  const quota = { ...disk, totalBytes: 100, usedBytes: 40, availableBytes: 60 };
  const { files, directory } = setUp(quota);
  expect([await directory.read(100), files.counts]).toEqual([quota, 0]);
});
