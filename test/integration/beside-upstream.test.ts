/** What `bench/upstream.ts` makes of its figures. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { readSection } from "#scripts/recording/sections.ts";
import { drawChart } from "../../bench/upstream/chart.ts";
import { type Comparison, formatTable } from "../../bench/upstream/report.ts";
import { type Figures, fullSizes, rowsOf } from "../../bench/upstream/rows.ts";

const even: Figures = Object.fromEntries(Object.keys(rowsOf(fullSizes)).map((name) => [name, 1]));
const comparison: Comparison = {
  sizes: fullSizes,
  turns: {
    kubun: [{ ready: 0.9 }, { ready: 0.4 }, { ...even, ready: 0.5, watch: 90_000, listProtobuf: 250 }],
    upstream: [{ ...even, ready: 4, watch: 30_000, listProtobuf: 200 }],
  },
  conditions: ["R&D's machine"],
};

test("the table has medians, and a lead that is above 1 where kubun is better", () => {
  const table = formatTable(comparison).replace(/ +/g, " ");
  expect(table).toContain("| start → API ready | 0.5 s | 4 s | 8 × |");
  expect(table).toContain("| events to 100 watchers | 90,000/s | 30,000/s | 3 × |");
  expect(table).toContain("| list of 10,000 pods, protobuf | 250 ms | 200 ms | 0.8 × |");
  expect(table).toContain("The goal is **missed**: 1 of 33 rows have a lead of 5 ×, and kubun is behind in 1.");
});

test("the chart shows the row in which kubun is behind, and the conditions", () => {
  const chart = drawChart(comparison);
  expect(chart).toMatch(/width="[1-9]\d*" height="15" fill="#d1242f"\/>\n<text[^>]*>0\.8×/);
  expect(chart).toContain("R&amp;D's machine");
});

test("README.md shows the chart, and bench/RESULTS.md has a place for the table", () => {
  expect(readFileSync("README.md", "utf8")).toContain("docs/beside-upstream.svg");
  expect(readSection(readFileSync("bench/RESULTS.md", "utf8"), "bench/upstream.ts")).toContain("kubun's lead");
});
