/** After you edit list.ts or summary.ts, `UPDATE=1 bun test scripts/bench` regenerates the documents. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { generatedDocuments, readBenchmarkRecords } from "./io.ts";
import { type Benchmark, benchmarks } from "./list.ts";
import { formatResults } from "./results.ts";
import { summaryRows } from "./summary.ts";

const dns: Benchmark = {
  name: "dns",
  title: "DNS",
  about: "Queries.",
  goals: [{ title: "rate", metric: ["rate"], atLeast: 2 }],
};
const conditions = {
  commit: "abc",
  cores: 2,
  cpu: "EPYC",
  memoryGiB: 8,
  kernel: "6.1",
  load: 0.04,
  date: "2026-01-31",
};

test("every script in bench is listed", () => {
  const listed = benchmarks.filter(({ agentBench }) => !agentBench).map(({ name }) => `bench/${name}.ts`);
  expect(listed.sort()).toEqual([...new Bun.Glob("bench/*.ts").scanSync()].sort());
});

test.each(Object.entries(generatedDocuments()))("%s matches bench/results.json", (path, expected) => {
  if (process.env["UPDATE"]) writeFileSync(path, expected);
  expect(readFileSync(path, "utf8")).toBe(expected);
});

test("every recording has the metrics that the summary selects", () => {
  const page = formatResults(benchmarks, summaryRows, readBenchmarkRecords());
  expect(page.split("\n## ")[1]).not.toContain("not measured");
});

test("a recording fills the benchmark's section and its summary row", () => {
  const other = { name: "dnsmasq", metric: ["theirs"] };
  const rows = [{ title: "Queries", benchmark: "dns", unit: "/s", metric: ["rate"], other }];
  expect(formatResults([dns], rows, {})).toContain("Not recorded yet. Run `npm run bench -- dns --record`");
  const page = formatResults([dns], rows, { dns: { conditions, results: { rate: 1, theirs: 3 } } });
  expect(page.replace(/ +/g, " ")).toContain("| [Queries](#dns) | 1/s | 3/s | dnsmasq |");
  expect(page.split("\n## ")[2]).toContain("[DNS](#dns): rate");
  expect(page).toContain("**missed**");
  expect(page).toContain("kubun abc; 2 cores of EPYC, 8 GiB, Linux 6.1; load before the run 0.0; 2026-01-31.");
});
