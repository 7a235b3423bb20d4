/** The layout of `agent describe`: aligned names and values, indented blocks and tables. */
import { formatAge, formatHumanDuration, parseTime } from "#api/index.ts";
import { formatTable } from "../output/table.ts";

/** A name and its value. Lines without a value are not printed. */
export type DescribeLine = readonly [name: string, value: DescribeValue | undefined];

export type DescribeValue =
  /** A string is printed on the same line as the name. */
  | string
  /** Each element gets a line, the first on the same line as the name. An empty list is printed as `<none>`. */
  | readonly string[]
  /** A block is printed below the name, indented. */
  | DescribeBlock;

export type DescribeBlock =
  | { readonly type: "fields"; readonly lines: readonly DescribeLine[] }
  | { readonly type: "table"; readonly head: readonly string[]; readonly rows: readonly (readonly string[])[] }
  | { readonly type: "text"; readonly text: string };

const none = "<none>";

export function renderDescription(lines: readonly DescribeLine[], indent = ""): string {
  const shown = lines.filter((line): line is readonly [string, DescribeValue] => line[1] !== undefined);
  const inline = shown.filter(([, value]) => !isBlock(value) || isEmpty(value));
  const width = Math.max(0, ...inline.map(([name]) => name.length)) + 3;
  return shown
    .map(([name, value]) => {
      if (isBlock(value) && !isEmpty(value)) return `${indent}${name}:\n${renderBlock(value, `${indent}  `)}`;
      const values = isBlock(value) ? [none] : typeof value === "string" ? [value] : value.length > 0 ? value : [none];
      return values
        .map((each, index) => `${indent}${(index === 0 ? `${name}:` : "").padEnd(width)}${each}`.trimEnd() + "\n")
        .join("");
    })
    .join("");
}

function isBlock(value: DescribeValue): value is DescribeBlock {
  return typeof value === "object" && "type" in value;
}

function isEmpty(block: DescribeValue): boolean {
  if (!isBlock(block)) return false;
  if (block.type === "fields") return block.lines.every(([, value]) => value === undefined);
  return block.type === "table" ? block.rows.length === 0 : block.text === "";
}

function renderBlock(block: DescribeBlock, indent: string): string {
  switch (block.type) {
    case "fields":
      return renderDescription(block.lines, indent);
    case "table":
      return formatTable(block.head, block.rows, { indent });
    case "text":
      return block.text
        .replace(/\n$/, "")
        .split("\n")
        .map((line) => `${indent}${line}`.trimEnd() + "\n")
        .join("");
  }
}

export function fieldsBlock(...lines: readonly DescribeLine[]): DescribeBlock {
  return { type: "fields", lines };
}

/** Returns sorted lines of the form `key=value`. */
export function keyValueLines(map: Readonly<Record<string, string>> | undefined, separator = "="): readonly string[] {
  return Object.entries(map ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}${separator}${value}`);
}

const annotationLengthMax = 140;
/** Annotations meant only for machines, which are not printed. */
const hiddenAnnotations: ReadonlySet<string> = new Set(["kubectl.kubernetes.io/last-applied-configuration"]);

export function annotationLines(annotations: Readonly<Record<string, string>> | undefined): readonly string[] {
  const shown = Object.entries(annotations ?? {}).filter(([key]) => !hiddenAnnotations.has(key));
  return keyValueLines(Object.fromEntries(shown), ": ").map((line) => {
    const flat = line.replaceAll(/\s*\n\s*/g, " ");
    return flat.length > annotationLengthMax ? `${flat.slice(0, annotationLengthMax - 1)}…` : flat;
  });
}

/** Returns a text such as `2026-11-22T10:00:00Z (5m ago)`, or undefined if there is no such time. */
export function formatTimeWithAge(time: string | undefined, nowMs: number): string | undefined {
  const ms = parseTime(time);
  return ms === undefined ? undefined : `${time} (${formatHumanDuration(nowMs - ms)} ago)`;
}

/** `minReadySeconds` → `Min Ready Seconds` */
export function fieldNameToTitle(field: string): string {
  const words = field.replaceAll(/([a-z0-9])([A-Z])/g, "$1 $2").replace(/^os /, "OS ");
  return words.charAt(0).toUpperCase() + words.slice(1);
}

interface ConditionLike {
  readonly type?: string;
  readonly status?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly lastTransitionTime?: string;
}

export function conditionTable(conditions: readonly ConditionLike[] | undefined, nowMs: number): DescribeBlock {
  const rows = (conditions ?? []).map((each) => [
    each.type ?? "",
    each.status ?? "",
    each.lastTransitionTime ? formatAge(each.lastTransitionTime, nowMs) : "",
    each.reason ?? "",
    each.message ?? "",
  ]);
  return { type: "table", head: ["TYPE", "STATUS", "SINCE", "REASON", "MESSAGE"], rows };
}

export function textValue(text: string): DescribeValue {
  return text.includes("\n") ? { type: "text", text } : text;
}
