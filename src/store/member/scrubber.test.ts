import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { put, write } from "#test/conformance/storage/harness.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createFileDisk } from "./log/file-disk.ts";
import { lastPayloadOffsetOf } from "./log/frame.ts";
import type { MemberOptions } from "./member.ts";
import { openMember } from "./open-member.ts";

/** Starts a member that has a snapshot and a log. */
async function start() {
  const world = createSystemWorld({ level: "error" });
  const directory = join(testDirectory(), "member");
  const repairs = new Quarantine(world, testDirectory());
  const onFatal = (error: unknown) => expect.unreachable(String(error));
  const open = (more: Partial<MemberOptions> = {}) =>
    openMember({
      world,
      disk: createFileDisk(),
      directory,
      repairs,
      onFatal,
      snapshotLogBytes: 5_000,
      segmentSizeBytes: 2_000,
      ...more,
    });
  const member = await open();

  let keyCount = 0;
  const writeKeys = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await write(member.storage, put(`k${keyCount++}`, "x".repeat(200)));
  };
  await writeKeys(35);
  await member.scrub();

  return {
    member,
    directory,
    repairs,
    open,
    writeKeys,
    pathsOf: (suffix: string) =>
      readdirSync(directory)
        .toSorted()
        .filter((name) => name.endsWith(suffix))
        .map((name) => join(directory, name)),
    async expectAllKeysAfterRestart() {
      await member.close();
      const restarted = await open();
      expect(restarted.status().keyCount).toBe(keyCount);
      await restarted.close();
    },
  };
}

function flipBit(path: string): void {
  const bytes = readFileSync(path);
  const offset = lastPayloadOffsetOf(bytes);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  writeFileSync(path, bytes);
}

describe.each([".log", ".snapshot"])("a scrub repairs each %s file", (suffix) => {
  test.each([
    ["checksum mismatch", flipBit],
    ["truncated", (path: string) => truncateSync(path, 150)],
    ["missing", (path: string) => rmSync(path)],
  ])("%s", async (damage, inflict) => {
    const { member, pathsOf, expectAllKeysAfterRestart } = await start();
    // The second round has no new entry, so it rewrites a snapshot under the same name.
    for (let round = 0; round < 2; round++) {
      const paths = pathsOf(suffix);
      expect(paths).not.toBeEmpty();
      for (const path of paths) inflict(path);
      expect(await member.scrub()).toEqual({ repaired: paths.map((path) => ({ path, damage })), unrepaired: [] });
    }
    await expectAllKeysAfterRestart();
  });
});

test("concurrent scrubs restore a deleted directory during writes, and report each file once", async () => {
  const { member, directory, repairs, writeKeys, expectAllKeysAfterRestart } = await start();
  rmSync(directory, { recursive: true });
  await Promise.all([member.scrub(), member.scrub(), writeKeys(5)]);
  const reported = repairs.reports().map(({ path }) => path);
  expect(reported).not.toBeEmpty();
  expect(reported).toEqual([...new Set(reported)]);
  await expectAllKeysAfterRestart();
});

test("files that compaction deletes during a scrub are not damage", async () => {
  const { member, writeKeys } = await start();
  expect(await member.scrub(() => writeKeys(60))).toEqual({ repaired: [], unrepaired: [] });
  await member.close();
});

test("a member does not open without the snapshot that a repair has written", async () => {
  const { member, directory, open, pathsOf } = await start();
  rmSync(directory, { recursive: true });
  await member.scrub();
  await member.close();
  for (const path of pathsOf(".snapshot")) rmSync(path);
  await expect(open()).rejects.toThrow(`${directory}/*.snapshot`);
});

test("with reachedIndex, a member does not open with a log that has lost its end", async () => {
  const { member, open, pathsOf } = await start();
  const { appliedIndex } = member.status();
  await member.close();
  const [newest = ""] = pathsOf(".log").toReversed();
  await expect(open({ reachedIndex: appliedIndex + 1 })).rejects.toThrow(`${newest} is truncated`);
  truncateSync(newest, 200);
  // The first attempt erases the torn frame.
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(open({ reachedIndex: 0 })).rejects.toThrow(`${newest} is truncated`);
});
