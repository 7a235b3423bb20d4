/** Turns the JSON of any benchmark into Markdown tables, and judges its goals. Pure. */
import { markdownTable } from "../recording/sections.ts";

/** Leads to a number in the JSON. A string selects a field; an object selects the first row of a list that has these values. */
export type Path = readonly (string | Readonly<Record<string, string | number>>)[];

export type Goal = {
  readonly title: string;
  readonly figure: Path;
  /** With it, the goal is about the ratio of `figure` to this one. */
  readonly over?: Path;
} & ({ readonly atLeast: number } | { readonly atMost: number });

type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isRows = (value: unknown): value is readonly Fields[] => Array.isArray(value) && value.some(isFields);

/** The JSON document at the end of a program's output. Throws if there is none. */
export function parseFigures(output: string): unknown {
  const lines = output.split("\n");
  const start = lines.findLastIndex((line) => /^[{[]/.test(line));
  if (start < 0) throw new Error("the benchmark has printed no JSON");
  return JSON.parse(lines.slice(start).join("\n"));
}

/**
 * Each list of objects becomes a table with a row for each. Nested objects become the columns of one table, and the
 * remaining fields the rows of another. Fields whose names are in `omitted` are left out.
 */
export function formatFigures(figures: unknown, omitted: readonly string[] = []): string {
  const namesOf = (objects: readonly Fields[]) =>
    [...new Set(objects.flatMap((each) => Object.keys(each)))].filter((name) => !omitted.includes(name));
  const fields = isFields(figures) ? figures : { rows: figures };
  const names = namesOf([fields]);

  const lists = names
    .map((name) => fields[name])
    .filter(isRows)
    .map((rows) => {
      const columns = namesOf(rows);
      return [columns, ...rows.map((row) => columns.map((column) => formatValue(row[column])))];
    });
  const groupNames = names.filter((name) => isFields(fields[name]));
  const groups = groupNames.map((name) => fields[name] as Fields);
  const sideBySide = namesOf(groups).map((name) => [name, ...groups.map((group) => formatValue(group[name]))]);
  const single = names
    .filter((name) => !isFields(fields[name]) && !isRows(fields[name]))
    .map((name) => [name, formatValue(fields[name])]);

  return [...lists, [["figure", ...groupNames], ...sideBySide], [["figure", "value"], ...single]]
    .filter((table) => table.length > 1)
    .map(markdownTable)
    .join("\n\n");
}

/** A goal whose figure is absent, for example because the program to compare with is not installed, is "not measured". */
export function formatGoals(figures: unknown, goals: readonly Goal[]): string {
  const rows = goals.map((goal) => {
    const value = numberAt(figures, goal.figure) / (goal.over ? numberAt(figures, goal.over) : 1);
    const limit = "atLeast" in goal ? `≥ ${formatValue(goal.atLeast)}` : `≤ ${formatValue(goal.atMost)}`;
    if (!Number.isFinite(value)) return [goal.title, limit, "", "not measured"];
    const isMet = "atLeast" in goal ? value >= goal.atLeast : value <= goal.atMost;
    return [goal.title, limit, formatValue(value), isMet ? "met" : "**missed**"];
  });
  return markdownTable([["goal", "limit", "measured", "result"], ...rows]);
}

/** NaN if the path leads to no number. */
function numberAt(figures: unknown, path: Path): number {
  let value = figures;
  for (const step of path) {
    if (typeof step === "string") value = isFields(value) ? value[step] : undefined;
    else
      value = isRows(value)
        ? value.find((row) => Object.keys(step).every((name) => row[name] === step[name]))
        : undefined;
  }
  return typeof value === "number" ? value : Number.NaN;
}

/** A number keeps three significant digits, but all digits before its point. */
function formatValue(value: unknown): string {
  if (typeof value === "number") {
    return value.toLocaleString(
      "en",
      Math.abs(value) < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 },
    );
  }
  if (Array.isArray(value)) return value.map(formatValue).join("; ");
  if (value === undefined || value === null) return "";
  return typeof value === "string" ? value : JSON.stringify(value);
}
