import { expect, test } from "bun:test";
import { formatLcov, mergeLcov, summarizeCoverage } from "./lcov.ts";

const coverage = mergeLcov(
  [
    "TN:\nSF:src/a/x.ts\nDA:1,1\nDA:2,0\nDA:3,0\nend_of_record\nSF:test/setup.ts\nDA:1,1\nend_of_record\n",
    "TN:\nSF:src/a/x.ts\nDA:1,2\nDA:2,5\nDA:3,0\nend_of_record\n",
  ],
  ["src/a/x.ts", "src/b/deep/y.ts"],
);

test("a line is covered if any process executed it", () => {
  expect(formatLcov(coverage)).toBe(
    "SF:src/a/x.ts\nDA:1,3\nDA:2,5\nDA:3,0\nLF:3\nLH:2\nend_of_record\nSF:src/b/deep/y.ts\nLF:0\nLH:0\nend_of_record\n",
  );
});

test("the coverage summary includes subdirectories, and counts the files that no test loaded", () => {
  const [, ...rows] = summarizeCoverage(coverage, 2).trim().split("\n");
  expect(rows.map((row) => row.trim().split(/ +/))).toEqual([
    ["66%", "1", "1", "src"],
    ["66%", "1", "0", "src/a"],
    ["0%", "0", "1", "src/b"],
  ]);
});
