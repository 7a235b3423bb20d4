/** The output flags and formats of the commands that list things. */
import { defineFlags, type OptionsOf } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat, oneLine } from "#cli/output/index.ts";

export const listingFlags = defineFlags()
  .choice("--format <format>", "table or json", ["table", "json"])
  .outputs("table", "json", "yaml");

/** @param columns maps each heading of the table to a field of the rows */
export function formatListing<Row extends object>(
  rows: readonly Row[],
  columns: Readonly<Record<string, keyof Row>>,
  options: OptionsOf<typeof listingFlags>,
): string {
  const format = options.output ?? options.format;
  if (isDataFormat(format)) return formatData(rows, format);
  const cells = rows.map((row) => Object.values(columns).map((field) => oneLine(String(row[field]))));
  return formatTable(Object.keys(columns), cells);
}

export const formatLines = (texts: Iterable<string>): string => Array.from(texts, (text) => `${text}\n`).join("");
