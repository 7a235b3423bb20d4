import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { streamFromChunks } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { extractDirectory, readUntrustedEntries } from "./directory.ts";
import { fileEntry, type NewTarEntry, writeTar } from "./writer.ts";

const file = (name: string) => fileEntry(name, 0o644, Buffer.from("planted"));
const link = (type: "symlink" | "hardlink", name: string, target: string): NewTarEntry => ({
  type,
  name,
  target,
  mode: 0o777,
});
const up = link("symlink", "up", "..");
const directory: NewTarEntry = { type: "directory", name: "up", mode: 0o777 };

test.each<[string, NewTarEntry[], string, number?]>([
  ["a name with ..", [file("a/../../planted")], "refused name"],
  ["a file below a symlink", [up, file("up/planted")], "is not a directory"],
  ["a directory in place of a symlink", [up, directory], "is not a directory"],
  ["a symlink in place of a directory", [directory, up, file("up/planted")], "EEXIST"],
  ["a file in place of a symlink", [link("symlink", "a", "../planted"), file("a")], "EEXIST"],
  ["a symlink as its root", [link("symlink", "./", "..")], "the root is not a directory"],
  ["a hard link through a symlink", [up, link("hardlink", "a", "up/secret")], "does not lead to a file"],
  ["more paths than fit in memory", [file(`${"a".repeat(99)}/`.repeat(8) + "b")], "paths are too long"],
  ["no entries", [], "no entries"],
  ["a cut between two entries", [file("a"), file("b")], "unexpected end", 1024],
])("rejects an archive with %s", async (...[, entries, message, length]) => {
  using parent = temporaryDirectory("tar-");
  const root = `${parent.path}/root`;
  mkdirSync(root);
  writeFileSync(`${parent.path}/secret`, "");
  const archive = Buffer.concat(await Array.fromAsync(writeTar(entries))).subarray(0, length);
  const read = readUntrustedEntries(streamFromChunks([archive]), () => {});
  await expect(extractDirectory(read, root, { reserve() {}, memoryBytesMax: 8192 })).rejects.toThrow(message);
  expect(readdirSync(parent.path).sort()).toEqual(["root", "secret"]);
});

test("reserves whole blocks for small files and long symlinks", async () => {
  using root = temporaryDirectory("tar-");
  const archive = writeTar([
    file("a"),
    fileEntry("b", 0o644, Buffer.alloc(4097)),
    link("symlink", "c", "x".repeat(99)),
  ]);
  let reserved = 0;
  await extractDirectory(
    readUntrustedEntries(archive, () => {}),
    root.path,
    { reserve: (bytes) => (reserved += bytes) },
  );
  expect(Math.floor(reserved / 4096)).toBe(4);
});

test("reserves a block for each region of a sparse file, in whatever order they come", async () => {
  using root = temporaryDirectory("tar-");
  const sparse = { size: 2 ** 20, regions: [8, 4, 0].map((block) => ({ offset: block * 4096, length: 1 })) };
  const read = () => streamFromChunks([Buffer.from("abc")]);
  async function* entries() {
    yield {
      type: "file",
      name: "a",
      mode: 0o644,
      uid: 0,
      gid: 0,
      mtime: 0,
      attributes: new Map(),
      size: 3,
      sparse,
      read,
    } as const;
  }
  let reserved = 0;
  await extractDirectory(entries(), root.path, { reserve: (bytes) => (reserved += bytes) });
  expect(Math.floor(reserved / 4096)).toBe(3);
});

test("an empty region of a sparse file refunds nothing", async () => {
  using root = temporaryDirectory("tar-");
  const regions = [0, 4096, 8192].flatMap((offset) => [4096, 0].map((length) => ({ offset, length })));
  const size = 3 * 4096;
  const read = () => streamFromChunks([Buffer.alloc(size)]);
  async function* entries() {
    const sparse = { size, regions };
    yield {
      type: "file",
      name: "a",
      mode: 0o644,
      uid: 0,
      gid: 0,
      mtime: 0,
      attributes: new Map(),
      size,
      sparse,
      read,
    } as const;
  }
  let reserved = 0;
  await extractDirectory(entries(), root.path, { reserve: (bytes) => (reserved += bytes) });
  expect(Math.floor(reserved / 4096)).toBe(3);
});

test("extended attributes count toward the disk space, and those of directories toward the memory", async () => {
  using root = temporaryDirectory("tar-");
  const attributes = new Map([["user.large", Buffer.alloc(3000)]]);
  const entries = ["a", "b", "c"].map((name): NewTarEntry => ({ type: "directory", name, mode: 0o755, attributes }));
  let reserved = 0;
  const options = { reserve: (bytes: number) => (reserved += bytes), memoryBytesMax: 8192 };
  const read = readUntrustedEntries(writeTar(entries), () => {});
  await expect(extractDirectory(read, root.path, options)).rejects.toThrow("too many directories");
  expect(reserved).toBeGreaterThan(2 * 4096 + 3 * 3000);
});
