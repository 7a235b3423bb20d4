import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { removeTree, removeTreeSync } from "./remove-tree.ts";

const variants = Object.entries({ removeTree, removeTreeSync });

test.each(variants)(
  "%s removes a tree regardless of names and flags, and leaves link targets alone",
  async (_, remove) => {
    const directory = testDirectory("/var/tmp");
    // chattr needs root, and a file system with these flags.
    const script = `mkdir -p kept/file tree/locked tree/${"deep/".repeat(40)}; cd tree
    touch locked/a locked/b "$(printf '\\377')" $(seq 40); mkfifo pipe; ln -s ../kept link
    chattr +i locked/a locked ${"deep/".repeat(39)}; chattr +a locked/b; true`;
    expect(Bun.spawnSync(["sh", "-c", script], { cwd: directory }).exitCode).toBe(0);
    for (const name of ["tree/link", "tree/1", "missing/too"]) await remove(join(directory, name));
    expect(readdirSync(join(directory, "tree"))).toHaveLength(43);
    Bun.spawnSync(["ln", "-s", "../kept", "tree/link"], { cwd: directory });
    await remove(join(directory, "tree"));
    expect(readdirSync(directory, { recursive: true })).toEqual(["kept", "kept/file"]);
  },
);

// `fs.rm` needs minutes for this depth.
test.each(variants)("%s removes a tree that is 8,000 levels deep and 2,000 directories wide", async (_, remove) => {
  const directory = testDirectory("/dev/shm");
  const tree = join(directory, "tree");
  const next = join(directory, "next");
  for (let index = 0; index < 2_000; index++) mkdirSync(join(tree, String(index)), { recursive: true });
  for (let round = 0; round < 80; round++) {
    const bottom = next + "/a".repeat(99);
    mkdirSync(bottom, { recursive: true });
    renameSync(tree, join(bottom, "a"));
    renameSync(next, tree);
  }
  await remove(tree);
  expect(readdirSync(directory)).toEqual([]);
});

test("removal does not escape the tree when a directory is concurrently moved out", async () => {
  const directory = testDirectory();
  for (const path of ["tree/moved", "outside/kept"]) mkdirSync(join(directory, path), { recursive: true });
  const moved = join(directory, "tree/moved");
  for (let index = 0; index < 1_000; index++) mkdirSync(join(moved, String(index)));
  const removal = removeTree(join(directory, "tree"));
  while (readdirSync(moved).length === 1_000) await new Promise(setImmediate);
  renameSync(moved, join(directory, "outside/moved"));
  await expect(removal).rejects.toThrow("was moved");
  expect(readdirSync(join(directory, "outside")).sort()).toEqual(["kept", "moved"]);
});
