/** Looks up figures in a benchmark's JSON output, checks them against goals, and renders Markdown tables. Pure. */
import { markdownTable } from "../recording/sections.ts";

/** Path into the JSON. A string selects a field; an object selects the first list element with those field values. */
export type ResultPath = readonly (string | Readonly<Record<string, string | number>>)[];

export type BenchmarkGoal = {
  readonly title: string;
  readonly metric: ResultPath;
  /** If set, the goal applies to the ratio `metric / over`. */
  readonly over?: ResultPath;
} & ({ readonly atLeast: number } | { readonly atMost: number });

/** Figures to display, by row title. A string is a top-level field. */
export type ResultPathsByTitle = Readonly<Record<string, string | ResultPath>>;

/** A list in the JSON, displayed with one row per element. */
export interface ResultTable {
  readonly list: ResultPath;
  /** Column headings, by field name. */
  readonly columns: Readonly<Record<string, string>>;
}

type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isRows = (value: unknown): value is readonly Fields[] => Array.isArray(value) && value.some(isFields);

/**
 * Parses the JSON document at the end of a benchmark's output, dropping the `omitted` fields at any depth.
 *
 * @throws if the output contains no JSON
 */
export function parseBenchmarkOutput(output: string, omitted: readonly string[] = []): unknown {
  const lines = output.split("\n");
  const start = lines.findLastIndex((line) => /^[{[]/.test(line));
  if (start < 0) throw new Error("the benchmark printed no JSON");
  return JSON.parse(lines.slice(start).join("\n"), (name, value) => (omitted.includes(name) ? undefined : value));
}

/** A goal is "not measured" if its figure is missing, for example because the system to compare with is not installed. */
export function formatGoals(results: unknown, goals: readonly BenchmarkGoal[]): string {
  const rows = goals.map((goal) => {
    const { value, target, result } = evaluateGoal(results, goal);
    return [goal.title, value, target, result === "missed" ? "**missed**" : result];
  });
  return markdownTable([["measurement", "value", "goal", "result"], ...rows]);
}

/** Returns the formatted value and target, and whether the goal is met. */
export function evaluateGoal(results: unknown, goal: BenchmarkGoal) {
  const value = numberAt(results, goal.metric) / (goal.over ? numberAt(results, goal.over) : 1);
  const target = "atLeast" in goal ? `≥ ${formatValue(goal.atLeast)}` : `≤ ${formatValue(goal.atMost)}`;
  if (!Number.isFinite(value)) return { value: "", target, result: "not measured" } as const;
  const isMet = "atLeast" in goal ? value >= goal.atLeast : value <= goal.atMost;
  return { value: formatValue(value), target, result: isMet ? "met" : "missed" } as const;
}

export function formatMeasurements(results: unknown, measurements: ResultPathsByTitle): string {
  const rows = Object.entries(measurements).map(([title, path]) => {
    const value = numberAt(results, typeof path === "string" ? [path] : path);
    return [title, Number.isFinite(value) ? formatValue(value) : "not measured"];
  });
  return markdownTable([["measurement", "value"], ...rows]);
}

export function formatTable(results: unknown, { list, columns }: ResultTable): string {
  const value = valueAt(results, list);
  const rows = (isRows(value) ? value : []).map((row) => Object.keys(columns).map((name) => formatValue(row[name])));
  return markdownTable([Object.values(columns), ...rows]);
}

/** Returns NaN if there is no number at `path`. */
export function numberAt(results: unknown, path: ResultPath): number {
  const value = valueAt(results, path);
  return typeof value === "number" ? value : Number.NaN;
}

function valueAt(results: unknown, path: ResultPath): unknown {
  let value = results;
  for (const step of path) {
    if (typeof step === "string") value = isFields(value) ? value[step] : undefined;
    else
      value = isRows(value)
        ? value.find((row) => Object.keys(step).every((name) => row[name] === step[name]))
        : undefined;
  }
  return value;
}

/** Rounds numbers below 100 to three significant digits, larger ones to integers, and floating-point noise to 0. */
export function formatValue(value: unknown): string {
  if (typeof value !== "number") return typeof value === "string" ? value : "";
  const digits = Math.abs(value) < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 };
  return (Math.abs(value) < 1e-9 ? 0 : value).toLocaleString("en", digits);
}
