/** The figures of the systems side by side. Pure. */
import { quantile } from "#lab/bench/figures.ts";
import { markdownTable } from "#scripts/recording/sections.ts";
import { type Row, type RowName, rowsOf, type Sizes, type TurnFigures } from "./rows.ts";

/** `limit` is the server of limit.go. */
export const systemNames = ["kubun", "upstream", "limit"] as const;
export type SystemName = (typeof systemNames)[number];

export interface Comparison {
  readonly sizes: Sizes;
  /** The turns of each system are in the order of their rounds. */
  readonly turns: Readonly<Record<SystemName, readonly TurnFigures[]>>;
  /** Lines about versions, machine and date. */
  readonly conditions: readonly string[];
}

export interface Spread {
  readonly median: number;
  readonly least: number;
  readonly most: number;
}

export interface Result extends Row {
  /** The limit is absent in rows for which containers or a scheduler run. */
  readonly values: { readonly kubun: Spread; readonly upstream: Spread; readonly limit: Spread | undefined };
  /** This says how many times better kubun is than upstream in the same round. Below 1 it is worse. */
  readonly lead: Spread;
  /** This is the median of kubun's speed as a part of that of the limit in the same round. */
  readonly share: number | undefined;
  readonly isMet: boolean;
}

export const leadGoal = 5;
const shareGoal = 0.7;

/** Rows that were not measured are left out. */
export function resultsOf({ sizes, turns }: Comparison, state: keyof TurnFigures = "cold"): readonly Result[] {
  return (Object.entries(rowsOf(sizes)) as [RowName, Row][]).flatMap(([name, row]) => {
    const [kubun = [], upstream = [], limit = []] = systemNames.map((system) =>
      turns[system].flatMap((figures) => figures[state]?.[name] ?? []),
    );
    if (kubun.length === 0) return [];
    const over = (others: readonly number[]) =>
      spreadOf(kubun.map((own, round) => (row.unit === "/s" ? own / others[round]! : others[round]! / own)));
    const lead = over(upstream);
    const share = limit.length > 0 ? over(limit).median : undefined;
    const isMet = lead.least >= 1 && (lead.median >= leadGoal || (share ?? 0) >= shareGoal);
    const values = { kubun: spreadOf(kubun), upstream: spreadOf(upstream), limit: share ? spreadOf(limit) : undefined };
    return { ...row, values, lead, share, isMet };
  });
}

const spreadOf = (values: readonly number[]): Spread => ({
  median: quantile(values, 0.5),
  least: Math.min(...values),
  most: Math.max(...values),
});

/** Two significant digits, but no whole number is rounded. */
export function formatNumber(value: number): string {
  return (value < 10 ? Number(value.toPrecision(2)) : Math.round(value)).toLocaleString("en");
}

export const formatValue = (value: number, unit: string): string =>
  `${formatNumber(value)}${unit === "/s" ? "" : " "}${unit}`;

function formatSpread({ median, least, most }: Spread, unit: string): string {
  return formatValue(median, unit) + (least === most ? "" : ` (${formatNumber(least)}–${formatNumber(most)})`);
}

/** Returns Markdown with a table for new processes, and one for the rows that were measured again when they were warm. */
export function formatTables(comparison: Comparison): string {
  const warm = resultsOf(comparison, "warm");
  return [
    ...formatTable(resultsOf(comparison)),
    ...(warm.length > 0 ? ["These rows were measured again after 20,000 requests:", ...formatTable(warm)] : []),
    comparison.conditions.map((text) => `${text}.`).join("\n"),
  ].join("\n\n");
}

function formatTable(results: readonly Result[]): readonly string[] {
  const rows = results.map(({ title, unit, values, lead, share, isMet }) => [
    title,
    ...systemNames.map((system) => (values[system] ? formatSpread(values[system], unit) : "")),
    formatSpread(lead, "×"),
    share === undefined ? "" : `${Math.round(share * 100)} %`,
    isMet ? "met" : "**missed**",
  ]);
  const met = results.filter(({ isMet }) => isMet).length;
  const behind = results.filter(({ lead }) => lead.least < 1).length;
  return [
    markdownTable([["", ...systemNames, "kubun's lead", "of the limit", "goal"], ...rows]),
    `The goal is met in ${met} of ${results.length} rows. kubun is behind in some round in ${behind}.`,
  ];
}
