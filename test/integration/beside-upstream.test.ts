/** Tests the tables and the chart that `bench/upstream.ts` produces. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { drawChart } from "../../bench/upstream/chart.ts";
import { type UpstreamComparison, formatComparisonTables, comparisonReportOf } from "../../bench/upstream/report.ts";
import { type BenchmarkValues, fullSizes, benchmarkMetricsOf } from "../../bench/upstream/rows.ts";

const even: BenchmarkValues = Object.fromEntries(Object.keys(benchmarkMetricsOf(fullSizes)).map((name) => [name, 1]));
const rounds = (...all: readonly BenchmarkValues[]) =>
  all.map((each) => ({ cold: { ...even, ...each }, warm: { watch: 7 } }));
const comparison: UpstreamComparison = {
  sizes: fullSizes,
  turns: {
    kubun: rounds(
      { ready: 0.9, firstPod: 2, watch: 90_000, listProtobuf: 250 },
      { ready: 0.4, firstPod: 0.1, watch: 80_000, listProtobuf: 250 },
      { ready: 0.5, firstPod: 0.1, watch: 90_000, listProtobuf: 250 },
    ),
    upstream: rounds(...[4, 4, 4].map((ready) => ({ ready, watch: 30_000, listProtobuf: 200 }))),
    baseline: [100_000, 100_000, 100_000].map((watch) => ({ cold: { watch } })),
  },
  conditions: ["R&D's machine"],
};

test("a benchmark meets its goal by its speedup or its share of the baseline, unless upstream wins a round", () => {
  const table = formatComparisonTables(comparisonReportOf(comparison)).replace(/ +/g, " ");
  expect(table).toContain("| start → API ready | 0.5 s (0.4–0.9) | 4 s | | 8 × (4.4–10) | | met |");
  expect(table).toContain("| 0.1 s (0.1–2) | 1 s | | 10 × (0.5–10) | | **missed** |");
  expect(table).toContain("| 90,000/s (80,000–90,000) | 30,000/s | 100,000/s | 3 × (2.7–3) | 90 % | met |");
  expect(table).toContain("| list of 10,000 pods, protobuf | 250 ms | 200 ms | | 0.8 × | | **missed** |");
  expect(table).toContain(
    "kubun met the goal in 2 of 33 measurements. In 2 of the 33, upstream won at least one round.",
  );
  expect(table).toContain("kubun met the goal in 0 of 1 measurements. It matched or beat upstream in every round.");
});

test("the chart shows the benchmark in which kubun is slower, and the test conditions", () => {
  const chart = drawChart(comparison);
  expect(chart).toMatch(/<rect(?=[^>]* width="[1-9])(?=[^>]* fill="#d1242f")[^>]* aria-label="0\.8×"/);
  expect(chart).toContain(">0.8×</text>");
  expect(chart).toContain("R&amp;D's machine");
});

test("the documentation shows the chart, and bench/RESULTS.md shows the table", () => {
  expect(readFileSync("docs/guides/benchmarks.md", "utf8")).toContain("pictures/beside-upstream.svg");
  expect(readFileSync("bench/RESULTS.md", "utf8")).toContain("kubun's lead");
});
