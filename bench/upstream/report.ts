/** Compares the systems' measurements, and formats them as tables. Pure. */
import { quantile } from "#lab/bench/statistics.ts";
import { markdownTable } from "#scripts/recording/sections.ts";
import {
  type BenchmarkMetric,
  type BenchmarkMetricName,
  benchmarkMetricsOf,
  type BenchmarkSizes,
  type ColdAndWarmResults,
} from "./rows.ts";

/** `baseline` is the ideal server in baseline.go. */
export const systemNames = ["kubun", "upstream", "baseline"] as const;
export type SystemName = (typeof systemNames)[number];

export interface UpstreamComparison {
  readonly sizes: BenchmarkSizes;
  /** Each system's measurements, in round order. */
  readonly turns: Readonly<Record<SystemName, readonly ColdAndWarmResults[]>>;
  /** Caption lines with the versions, machine and date. */
  readonly conditions: readonly string[];
}

export interface MedianAndRange {
  readonly median: number;
  readonly least: number;
  readonly most: number;
}

export interface ComparisonResult extends BenchmarkMetric {
  readonly name: BenchmarkMetricName;
  /** Measurements that need containers or a scheduler have no baseline. */
  readonly values: {
    readonly kubun: MedianAndRange;
    readonly upstream: MedianAndRange;
    readonly baseline: MedianAndRange | undefined;
  };
  /** How many times better kubun is than upstream in the same round. Below 1, kubun is worse. */
  readonly lead: MedianAndRange;
  /** kubun's speed as a fraction of the baseline's speed in the same round; the median over all rounds. */
  readonly share: number | undefined;
  readonly isMet: boolean;
}

export const speedupGoal = 5;
const shareGoal = 0.7;

/** Returns one result per measured row. */
export function comparisonResultsOf(
  { sizes, turns }: UpstreamComparison,
  state: keyof ColdAndWarmResults = "cold",
): readonly ComparisonResult[] {
  return (Object.entries(benchmarkMetricsOf(sizes)) as [BenchmarkMetricName, BenchmarkMetric][]).flatMap(
    ([name, row]) => {
      const [kubun = [], upstream = [], baseline = []] = systemNames.map((system) =>
        turns[system].flatMap((results) => results[state]?.[name] ?? []),
      );
      if (kubun.length === 0) return [];
      const over = (others: readonly number[]) =>
        spreadOf(kubun.map((own, round) => (row.unit === "/s" ? own / others[round]! : others[round]! / own)));
      const lead = over(upstream);
      const share = baseline.length > 0 ? over(baseline).median : undefined;
      const isMet = lead.least >= 1 && (lead.median >= speedupGoal || (share ?? 0) >= shareGoal);
      const values = {
        kubun: spreadOf(kubun),
        upstream: spreadOf(upstream),
        baseline: share ? spreadOf(baseline) : undefined,
      };
      return { name, ...row, values, lead, share, isMet };
    },
  );
}

const spreadOf = (values: readonly number[]): MedianAndRange => ({
  median: quantile(values, 0.5),
  least: Math.min(...values),
  most: Math.max(...values),
});

/** Formats numbers below 10 with two significant digits, and larger ones as integers. */
export function formatNumber(value: number): string {
  return (value < 10 ? Number(value.toPrecision(2)) : Math.round(value)).toLocaleString("en");
}

export const formatWithUnit = (value: number, unit: string): string =>
  `${formatNumber(value)}${unit === "/s" ? "" : " "}${unit}`;

function formatSpread({ median, least, most }: MedianAndRange, unit: string): string {
  return formatWithUnit(median, unit) + (least === most ? "" : ` (${formatNumber(least)}–${formatNumber(most)})`);
}

/** The part of a comparison that is stored in bench/results.json. */
export interface ComparisonReport {
  /** Measured on freshly started processes. */
  readonly cold: readonly ComparisonResult[];
  /** Measured again after the warm-up requests. */
  readonly warm: readonly ComparisonResult[];
}

export const comparisonReportOf = (comparison: UpstreamComparison): ComparisonReport => ({
  cold: comparisonResultsOf(comparison),
  warm: comparisonResultsOf(comparison, "warm"),
});

export function formatComparisonTables({ cold, warm }: ComparisonReport): string {
  return [
    ...formatTable(cold),
    ...(warm.length > 0 ? ["After a warm-up of 20,000 requests:", ...formatTable(warm)] : []),
  ].join("\n\n");
}

function formatTable(results: readonly ComparisonResult[]): readonly string[] {
  const rows = results.map(({ title, unit, values, lead, share, isMet }) => [
    title,
    ...systemNames.map((system) => (values[system] ? formatSpread(values[system], unit) : "")),
    formatSpread(lead, "×"),
    share === undefined ? "" : `${Math.round(share * 100)} %`,
    isMet ? "met" : "**missed**",
  ]);
  const met = results.filter(({ isMet }) => isMet).length;
  const behind = results.filter(({ lead }) => lead.least < 1).length;
  const outcome =
    behind === 0
      ? "It matched or beat upstream in every round."
      : `In ${behind} of the ${results.length}, upstream won at least one round.`;
  return [
    markdownTable([["measurement", ...systemNames, "kubun's lead", "share of baseline", "goal"], ...rows]),
    `kubun met the goal in ${met} of ${results.length} measurements. ${outcome}`,
  ];
}
