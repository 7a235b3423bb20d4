/** Tests the calculations of `bench/in-use.ts`. */
import { expect, test } from "bun:test";
import { crdOf } from "../../bench/in-use/crds.ts";
import { evaluateGrowth } from "../../bench/in-use/growth.ts";
import { attributeWrites } from "../../bench/in-use/write-attribution.ts";

test("120 generated CRDs total 4 MB", () => {
  expect(JSON.stringify(Array.from({ length: 120 }, (_, index) => crdOf(index))).length / 1e6).toBeCloseTo(4, 0);
});

test("a write counts for the file that owned the block at that time", () => {
  const trace = `
    1.0: ext4:ext4_allocate_inode: dev 7,0 ino 12 dir 2 mode 040700
    1.0: ext4:ext4_allocate_inode: dev 7,0 ino 13 dir 12 mode 0100600
    1.0: ext4:ext4_allocate_blocks: dev 7,0 ino 13 flags HINT_DATA len 3 block 100 lblk 0
    1.0: block:block_bio_queue: 7,0 WS 800 + 24 [agent]
    2.0: block:block_bio_queue: 7,0 WS 800 + 24 [agent]
    2.0: block:block_bio_queue: 7,0 R 800 + 24 [agent]
    3.0: ext4:ext4_allocate_inode: dev 7,0 ino 13 dir 12 mode 0100600
    3.0: ext4:ext4_allocate_blocks: dev 7,0 ino 13 flags HINT_DATA len 2 block 100 lblk 0
    3.0: block:block_bio_queue: 7,0 WS 800 + 16 [agent]
    3.0: block:block_bio_queue: 7,0 FWFSM 8000 + 8 [jbd2/loop0-8]`;
  const paths = new Map([
    [12, "member"],
    [13, "member/0002.log"],
  ]);
  expect(attributeWrites(trace, paths, { fromSeconds: 2, toSeconds: 4 })).toEqual([
    ["member/(deleted files)", 12_288],
    ["member/N.log", 8_192],
    ["(ext4 journal)", 4_096],
  ]);
});

test.each([
  [[0, 90, 100, 101], { megabytesPerHour: 5 }, 1, "met"],
  [[0, 10, 20, 30], { megabytesPerHour: 5 }, 10, "missed"],
  [[0, 6, 12, 18], { megabytes: 1024, retentionDays: 7 }, 6, "met"],
  [[0, 7, 14, 21], { megabytes: 1024, retentionDays: 7 }, 7, "missed"],
])("hourly sizes %j with the budget %j grow by %d MB an hour: %s", (sizes, budget, megabytesPerHour, result) => {
  const samples = sizes.map((megabytes, hours) => ({ hours, megabytes }));
  expect(evaluateGrowth(samples, budget)).toMatchObject({ megabytesPerHour, result });
});
