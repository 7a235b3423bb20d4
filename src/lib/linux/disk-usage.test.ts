import { afterEach, expect, test } from "bun:test";
import { linkSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { measureDiskUsage } from "./disk-usage.ts";

const root = mkdtempSync("/var/tmp/kubun-disk-usage-");
const tree = join(root, "tree");
afterEach(() => rmSync(root, { recursive: true, force: true }));

const mebibyte = 1024 * 1024;

test("counts files once, follows no symlink, and agrees with du", async () => {
  mkdirSync(join(tree, "a", "b"), { recursive: true });
  mkdirSync(join(root, "outside"));
  writeFileSync(join(root, "outside", "big"), new Uint8Array(8 * mebibyte));
  writeFileSync(join(tree, "a", "file"), new Uint8Array(3 * mebibyte));
  linkSync(join(tree, "a", "file"), join(tree, "a", "b", "same"));
  symlinkSync(join(root, "outside"), join(tree, "link"));
  symlinkSync(join(root, "outside", "big"), join(tree, "a", "big"));
  for (let i = 0; i < 300; i++) writeFileSync(join(tree, "a", "b", `small-${i}`), "x");
  const { bytes, inodes } = await measureDiskUsage(tree, { pauseMs: 0 });
  const du = (...flags: string[]) =>
    Number(
      Bun.spawnSync(["du", "-xs", ...flags, tree])
        .stdout.toString()
        .split("\t")[0],
    );
  expect(bytes).toBe(du("-k") * 1024);
  expect(inodes).toBe(du("--inodes"));
  expect(inodes).toBe(3 + 1 + 2 + 300);
});

test("a missing directory has zero usage, and a tree that is too deep is rejected", async () => {
  expect(await measureDiskUsage(join(root, "missing"), { pauseMs: 0 })).toEqual({ bytes: 0, inodes: 0 });
  mkdirSync(join(tree, ...Array.from({ length: 600 }, () => "d")), { recursive: true });
  await expect(measureDiskUsage(tree, { pauseMs: 0 })).rejects.toThrow("nested too deeply");
});
