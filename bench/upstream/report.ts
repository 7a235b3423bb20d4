/** The figures of both systems side by side. Pure. */
import { quantile } from "#lab/bench/figures.ts";
import { markdownTable } from "#scripts/recording/sections.ts";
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

const leadGoal = 5;

/** Markdown. */
export function formatTable(comparison: Comparison): string {
  const results = resultsOf(comparison);
  const rows = results.map(({ title, values, lead }) => [
    title,
    values.kubun,
    values.upstream,
    `${formatNumber(lead)} ×`,
  ]);
  const reached = results.filter(({ lead }) => lead >= leadGoal).length;
  const behind = results.filter(({ lead }) => lead < 1).length;
  const verdict = reached === results.length ? "met" : "**missed**";
  return [
    markdownTable([["", ...systemNames, "kubun's lead"], ...rows]),
    `The goal is ${verdict}: ${reached} of ${results.length} rows have a lead of ${leadGoal} ×, and kubun is behind in ${behind}.`,
    comparison.conditions.map((text) => `${text}.`).join("\n"),
  ].join("\n\n");
}
