/** After a change of list.ts, `UPDATE=1 bun test scripts/bench` writes bench/RESULTS.md again with the recordings that it has. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { replaceSection } from "../recording/sections.ts";
import { type Benchmark, benchmarks } from "./list.ts";
import { formatRecording, formatResults, resultsPath, writerOf } from "./results.ts";

const dns: Benchmark = {
  name: "dns",
  title: "DNS",
  about: "Queries.",
  goals: [{ title: "rate", figure: ["rate"], atLeast: 2 }],
};
const conditions = {
  commit: "abc",
  cores: 2,
  processor: "EPYC",
  memoryGiB: 8,
  kernel: "6.1",
  load: 0.04,
  date: "2026-01-31",
};

test("every program in bench is in the list", () => {
  const listed = benchmarks.filter(({ agentBench }) => !agentBench).map(writerOf);
  expect(listed.sort()).toEqual([...new Bun.Glob("bench/*.ts").scanSync()].sort());
});

test("bench/RESULTS.md has no text outside of its recordings that the command would not write", () => {
  const expected = formatResults(benchmarks, readFileSync(resultsPath, "utf8"));
  if (process.env["UPDATE"]) writeFileSync(resultsPath, expected);
  expect(readFileSync(resultsPath, "utf8")).toBe(expected);
});

test("a benchmark names its command until it has a recording, which then stays", () => {
  const empty = formatResults([dns], "");
  expect(empty).toContain("no recording. `npm run bench -- dns --record`");
  const recording = formatRecording(dns, { rate: 1 }, conditions);
  expect(recording).toContain("**missed**");
  expect(recording).toEndWith("kubun abc; 2 cores of EPYC, 8 GiB, Linux 6.1; load before the run 0.0; 2026-01-31.");
  const page = formatResults(
    [{ name: "new", title: "New", about: "" }, dns],
    replaceSection(empty, writerOf(dns), recording),
  );
  expect(page).toContain(recording);
  expect(page.match(/has no recording/g)).toHaveLength(1);
});
