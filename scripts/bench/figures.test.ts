import { expect, test } from "bun:test";
import { formatFigures, formatGoals, parseFigures } from "./figures.ts";

const rowsOf = (markdown: string) =>
  markdown
    .replace(/ +/g, " ")
    .split("\n")
    .filter((line) => !line.startsWith("| --"));

const figures = {
  idleMegabytes: 1234.56,
  servers: [
    { name: "ours", perSecond: 80, samples: [1, 2] },
    { name: "theirs", perSecond: 100, p99Ms: 0.012345 },
  ],
  kubun: { puts: 3 },
  etcd: { puts: 2, gets: 1 },
};

test("the figures are the JSON at the end of the output, on one line or on many", () => {
  expect(parseFigures(`[1/2] starting\n${JSON.stringify(figures)}\n`)).toEqual(figures);
  expect(parseFigures(JSON.stringify([figures], null, 2))).toEqual([figures]);
  expect(() => parseFigures("needs root\n")).toThrow("no JSON");
});

test("lists, nested objects and single figures each become a table", () => {
  expect(rowsOf(formatFigures(figures, ["samples"]))).toEqual([
    "| name | perSecond | p99Ms |",
    "| ours | 80 | |",
    "| theirs | 100 | 0.0123 |",
    "",
    "| figure | kubun | etcd |",
    "| puts | 3 | 2 |",
    "| gets | | 1 |",
    "",
    "| figure | value |",
    "| idleMegabytes | 1,235 |",
  ]);
  expect(rowsOf(formatFigures([{ tenths: [1, 2] }]))).toEqual(["| tenths |", "| 1; 2 |"]);
});

test("a goal is met, missed or not measured", () => {
  const rate = (name: string) => ["servers", { name }, "perSecond"];
  const table = formatGoals(figures, [
    { title: "puts", figure: ["kubun", "puts"], atLeast: 3 },
    { title: "memory", figure: ["idleMegabytes"], atMost: 150 },
    { title: "rate", figure: rate("ours"), over: rate("theirs"), atLeast: 1 },
    { title: "absent", figure: rate("ours"), over: rate("nginx"), atMost: 1 },
  ]);
  expect(rowsOf(table).slice(1)).toEqual([
    "| puts | ≥ 3 | 3 | met |",
    "| memory | ≤ 150 | 1,235 | **missed** |",
    "| rate | ≥ 1 | 0.8 | **missed** |",
    "| absent | ≤ 1 | | not measured |",
  ]);
});
