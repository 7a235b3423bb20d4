import { formatTable } from "#cli/output/table.ts";
import { formatValue } from "#scripts/bench/result-tables.ts";
import { isJsonOutput } from "./flags.ts";

/** Prints each list as a table, or all of them as a line of JSON with `-o json`. A list's rows have the same fields. */
export function printTables(tables: Readonly<Record<string, readonly object[]>>): void {
  if (isJsonOutput) return console.log(JSON.stringify(tables));
  for (const rows of Object.values(tables).filter(({ length }) => length > 0)) {
    const cells = rows.map((row) => Object.values(row).map(formatValue));
    console.log(`\n${formatTable(Object.keys(rows[0]!), cells)}`);
  }
}
