import { expect, test } from "bun:test";
import { filesOfShard, parseShard } from "./shard.ts";
import { findTestFiles } from "./tiers.ts";

test("every file is in exactly one shard", () => {
  const files = findTestFiles();
  const shards = ["1/3", "2/3", "3/3"].map((shard) => filesOfShard(files, parseShard(shard)));
  expect(shards.flat().toSorted()).toEqual([...files]);
  expect(shards.filter((shard) => shard.length === 0)).toEqual([]);
});

test("files that share a process are in the same shard", () => {
  const files = ["src/api/a.test.ts", "src/api/b.test.ts", "src/lib/c.test.ts"];
  expect(filesOfShard(files, { index: 1, count: 2 })).toEqual(["src/api/a.test.ts", "src/api/b.test.ts"]);
});

test.each(["0/2", "3/2", "1/0", "2", "1/2/3", "a/b"])("the shard %s is rejected", (text) => {
  expect(() => parseShard(text)).toThrow("Use I/N");
});
