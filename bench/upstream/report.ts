/** The figures of both systems side by side. Pure. */
import { quantile } from "#lab/bench/figures.ts";
import { type Figures, type Row, type RowName, rowsOf, type Sizes } from "./rows.ts";

export const systemNames = ["kubun", "upstream"] as const;
export type SystemName = (typeof systemNames)[number];

export interface Comparison {
  readonly sizes: Sizes;
  readonly turns: Readonly<Record<SystemName, readonly Figures[]>>;
  /** Lines about versions, machine and date. */
  readonly conditions: readonly string[];
}

export interface Result extends Row {
  /** Medians over the turns, with their unit. */
  readonly values: Readonly<Record<SystemName, string>>;
  /** How many times better kubun is. Below 1 it is worse. */
  readonly lead: number;
}

export function resultsOf({ sizes, turns }: Comparison): readonly Result[] {
  return (Object.entries(rowsOf(sizes)) as [RowName, Row][]).map(([name, row]) => {
    const median = (system: SystemName) =>
      quantile(
        turns[system].flatMap((figures) => figures[name] ?? []),
        0.5,
      );
    const kubun = median("kubun");
    const upstream = median("upstream");
    const format = (value: number) => `${formatNumber(value)}${row.unit === "/s" ? "" : " "}${row.unit}`;
    const lead = row.unit === "/s" ? kubun / upstream : upstream / kubun;
    return { ...row, values: { kubun: format(kubun), upstream: format(upstream) }, lead };
  });
}

/** Two significant digits, but no whole number is rounded. */
export function formatNumber(value: number): string {
  return (value < 10 ? Number(value.toPrecision(2)) : Math.round(value)).toLocaleString("en");
}

/** Markdown. */
export function formatTable(comparison: Comparison): string {
  const rows = resultsOf(comparison).map(({ title, values, lead }) => [
    title,
    values.kubun,
    values.upstream,
    `${formatNumber(lead)} ×`,
  ]);
  const head = ["", ...systemNames, "kubun's lead"];
  const widths = head.map((name, column) => Math.max(name.length, ...rows.map((cells) => cells[column]!.length)));
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, column) => (column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!))).join(" | ")} |`;
  const rule = widths.map((width, column) => (column === 0 ? "" : ":").padStart(width, "-"));
  return [...[head, rule, ...rows].map(line), "", ...comparison.conditions.map((text) => `${text}.`)].join("\n");
}

const begin = "<!-- written by bench/upstream.ts -->";
const end = "<!-- end -->";

/** Replaces what is between the two marks of a Markdown document. */
export function replaceSection(document: string, text: string): string {
  const from = document.indexOf(begin);
  const to = document.indexOf(end, from);
  if (from < 0 || to < 0) throw new Error(`the document lacks the lines ${begin} and ${end}`);
  return `${document.slice(0, from)}${begin}\n\n${text}\n\n${document.slice(to)}`;
}
