import { expect, test } from "bun:test";
import { formatGoals, formatMeasurements, formatTable, formatValue, parseBenchmarkOutput } from "./result-tables.ts";

const rowsOf = (markdown: string) =>
  markdown
    .replace(/ +/g, " ")
    .split("\n")
    .filter((line) => !line.startsWith("| --"));

const results = {
  idleMegabytes: 1234.56,
  servers: [
    { name: "ours", perSecond: 80, samples: [1, 2] },
    { name: "theirs", perSecond: 100, p99Ms: 0.012345 },
  ],
  kubun: { puts: 3 },
  etcd: { puts: 2, gets: 1 },
};

test("parses single-line or multi-line JSON at the end of the output", () => {
  expect(parseBenchmarkOutput(`[1/2] starting\n${JSON.stringify(results)}\n`)).toEqual(results);
  expect(parseBenchmarkOutput(JSON.stringify([results], null, 2))).toEqual([results]);
  expect(() => parseBenchmarkOutput("needs root\n")).toThrow("no JSON");
});

test("drops omitted fields at any depth", () => {
  expect(parseBenchmarkOutput('{"samples":1,"rows":[{"samples":[1],"p50":2}]}', ["samples"])).toEqual({
    rows: [{ p50: 2 }],
  });
});

test("displays selected metrics and lists under readable names", () => {
  const measurements = { "memory, MB": "idleMegabytes", "etcd puts": ["etcd", "puts"], absent: "absent" };
  expect(rowsOf(formatMeasurements(results, measurements))).toEqual([
    "| measurement | value |",
    "| memory, MB | 1,235 |",
    "| etcd puts | 2 |",
    "| absent | not measured |",
  ]);
  expect(rowsOf(formatTable(results, { list: ["servers"], columns: { name: "server", p99Ms: "p99, ms" } }))).toEqual([
    "| server | p99, ms |",
    "| ours | |",
    "| theirs | 0.0123 |",
  ]);
});

test("a benchmark goal is shown as met, missed or not measured", () => {
  const rate = (name: string) => ["servers", { name }, "perSecond"];
  const table = formatGoals(results, [
    { title: "puts", metric: ["kubun", "puts"], atLeast: 3 },
    { title: "memory", metric: ["idleMegabytes"], atMost: 150 },
    { title: "rate", metric: rate("ours"), over: rate("theirs"), atLeast: 1 },
    { title: "absent", metric: rate("ours"), over: rate("nginx"), atMost: 1 },
  ]);
  expect(rowsOf(table).slice(1)).toEqual([
    "| puts | 3 | ≥ 3 | met |",
    "| memory | 1,235 | ≤ 150 | **missed** |",
    "| rate | 0.8 | ≥ 1 | **missed** |",
    "| absent | | ≤ 1 | not measured |",
  ]);
});

test("the floating-point error of a difference is shown as 0", () => {
  expect([0.3 - (0.1 + 0.2), 0.00123].map(formatValue)).toEqual(["0", "0.00123"]);
});
