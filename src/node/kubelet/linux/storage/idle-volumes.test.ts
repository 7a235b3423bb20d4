import { afterEach, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { unmountTree } from "#lib/linux/io.ts";
import { until } from "#test/support/eventually.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { directoryFingerprintOf, mountIdleVolumes } from "./idle-volumes.ts";
import { mmapWritesUpdateMtime } from "./tree/source-tree.ts";

const root = testDirectory();
const inexactTimes = mmapWritesUpdateMtime(root)
  ? undefined
  : "the temporary directory is not on ext4, xfs, btrfs or f2fs";

describe.skipIf(cannotRun(noRoot ?? inexactTimes))("an idle volume", () => {
  afterEach(() => unmountTree(root));

  async function newVolume() {
    const from = fs.mkdtempSync(join(root, "volume-"));
    fs.mkdirSync(join(from, "sub"));
    fs.writeFileSync(join(from, "sub/file"), "first");
    fs.symlinkSync("/etc", join(from, "out"));
    // File timestamps lag the clock by up to one kernel tick.
    const changedBeforeMs = Date.now() + 1;
    const tick = `${from}.tick`;
    await until(() => {
      fs.writeFileSync(tick, "tick");
      return fs.statSync(tick).ctimeMs > changedBeforeMs;
    });
    return { from, to: `${from}.view`, changedBeforeMs };
  }

  test("is exposed read-only, and no symlink escapes it", async () => {
    const { from, to, changedBeforeMs } = await newVolume();
    const fingerprint = mountIdleVolumes({ directories: [{ from, to }], changedBeforeMs });
    expect(fs.readFileSync(join(to, "sub/file"), "utf8")).toBe("first");
    expect(fs.readlinkSync(join(to, "out"))).toBe("/etc");
    expect(() => fs.readFileSync(join(to, "out/passwd"))).toThrow("ELOOP");
    expect(() => fs.unlinkSync(join(to, "sub/file"))).toThrow("EROFS");
    expect(directoryFingerprintOf([from], changedBeforeMs)).toBe(fingerprint);
  });

  const changes: Record<string, (from: string) => void> = {
    "a write that keeps the size and the time": (from) => {
      const { atime, mtime } = fs.statSync(join(from, "sub/file"));
      fs.writeFileSync(join(from, "sub/file"), "other");
      fs.utimesSync(join(from, "sub/file"), atime, mtime);
    },
    "a file that comes and goes": (from) => {
      fs.writeFileSync(join(from, "sub/brief"), "");
      fs.unlinkSync(join(from, "sub/brief"));
    },
    "the loss of the directory": (from) => fs.rmSync(from, { recursive: true }),
  };
  test.each(Object.keys(changes))("is no longer idle after %s", async (name) => {
    const { from, to, changedBeforeMs } = await newVolume();
    expect(mountIdleVolumes({ directories: [{ from, to }], changedBeforeMs })).toBeString();
    changes[name]!(from);
    expect(directoryFingerprintOf([from], changedBeforeMs)).toBeUndefined();
    expect(mountIdleVolumes({ directories: [{ from, to: `${to}2` }], changedBeforeMs })).toBeUndefined();
  });

  test("is no longer idle after an mmap write to an already dirty page", async () => {
    const { from, to } = await newVolume();
    const mapped = Bun.mmap(join(from, "sub/file"));
    mapped[0] = 1;
    const { changedBeforeMs } = await newVolume();
    expect(mountIdleVolumes({ directories: [{ from, to }], changedBeforeMs })).toBeString();
    mapped[0] = 2;
    expect(directoryFingerprintOf([from], changedBeforeMs)).toBeUndefined();
  });
});
