import { expect, test } from "bun:test";
import { testDirectory } from "#test/support/test-directory.ts";
import { checksumTree } from "./tree-checksum.ts";

function treeAfter(script: string): string {
  const root = testDirectory();
  const base = "mkdir d; echo a > d/f; ln -s f d/l; truncate -s 1M zeros; echo z >> zeros";
  expect(Bun.spawnSync(["sh", "-ec", `${base}; ${script}`], { cwd: root }).exitCode).toBe(0);
  return checksumTree(root);
}

test("the checksum changes with contents, names, modes and link targets, but not with timestamps or sparseness", () => {
  const changes = ["true", "echo b > d/f", ": > d/f", "mv d/f d/g", "chmod 700 d/f", "ln -sf g d/l", "rm d/l"];
  const checksums = [...changes, "printf x | dd of=zeros bs=1 seek=600000 conv=notrunc"].map(treeAfter);
  expect(new Set(checksums).size).toBe(checksums.length);
  expect(treeAfter("touch -d @1 d/f; cp --sparse=never zeros z; mv z zeros")).toBe(checksums[0]!);
});

test("the checksum skips holes in sparse files", () => {
  expect(treeAfter("truncate -s 1T huge; echo a >> huge")).not.toBe(treeAfter("truncate -s 1T huge; echo b >> huge"));
});
