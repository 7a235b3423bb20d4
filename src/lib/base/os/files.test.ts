import { expect, test } from "bun:test";
import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeDirectorySync, replaceFile, replaceFileSync } from "./files.ts";
import { temporaryDirectory } from "../io.ts";

test.each([replaceFile, replaceFileSync])(
  "%p creates parent directories, sets the mode, and follows no leftover symlink",
  async (replace) => {
    using root = temporaryDirectory("kubun-files-");
    const path = join(root.path, "a/b/file");
    await replace(path, "old");
    writeFileSync(join(root.path, "other"), "untouched");
    symlinkSync(join(root.path, "other"), `${path}.new`);
    await replace(path, "new", { mode: 0o666 });
    expect([readFileSync(path, "utf8"), readFileSync(join(root.path, "other"), "utf8")]).toEqual(["new", "untouched"]);
    expect([statSync(path).mode & 0o777, statSync(join(root.path, "a")).mode & 0o777]).toEqual([0o666, 0o700]);
    expect(readdirSync(join(root.path, "a/b"))).toEqual(["file"]);
  },
);

test("a failed or rejected write keeps the old content and leaves no temporary file", async () => {
  using root = temporaryDirectory("kubun-files-");
  const path = join(root.path, "file");
  expect(await replaceFile(path, "old", { isExclusive: true })).toBe(3);
  function* broken() {
    yield Uint8Array.of(1);
    throw new Error("the source failed");
  }
  await expect(replaceFile(path, broken())).rejects.toThrow("the source failed");
  await expect(replaceFile(path, "new", { isExclusive: true })).rejects.toMatchObject({ code: "EEXIST" });
  expect([readFileSync(path, "utf8"), readdirSync(root.path)]).toEqual(["old", ["file"]]);
});

test("makeDirectorySync returns the topmost directory that it has created", () => {
  using root = temporaryDirectory("kubun-files-");
  const path = join(root.path, "a/b");
  expect([makeDirectorySync(path), makeDirectorySync(path)]).toEqual([join(root.path, "a"), undefined]);
});
