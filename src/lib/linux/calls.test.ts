import { beforeAll, expect, test } from "bun:test";
import { closeSync, fstatSync, mkdirSync, realpathSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { openWithoutSymlinks } from "./calls.ts";
import { testDirectory } from "#test/support/test-directory.ts";

let directory: string;

beforeAll(() => {
  directory = realpathSync(testDirectory());
  mkdirSync(join(directory, "a/b"), { recursive: true });
  symlinkSync("a", join(directory, "link"));
  symlinkSync("/proc/self/cwd", join(directory, "magic"));
});

test("a path without symlinks is opened", () => {
  const fd = openWithoutSymlinks(join(directory, "a/b"));
  expect(fstatSync(fd).ino).toBe(statSync(join(directory, "a/b")).ino);
  closeSync(fd);
});

test.each(["link", "link/b", "magic/etc"])("a symbolic link anywhere in the path is rejected: %s", (path) => {
  expect(() => openWithoutSymlinks(join(directory, path))).toThrow("too many levels of symbolic links");
});
