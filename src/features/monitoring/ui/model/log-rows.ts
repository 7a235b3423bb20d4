/** The rows of a page of logs. */
import type { LogRecord } from "../../api/index.ts";

export type TimedRecord = Exclude<LogRecord, { type: "unavailable" }>;

interface LogRow {
  /** The first of `count` identical lines. */
  readonly record: TimedRecord;
  count: number;
  lastTime: string;
}

export const sourceOf = (record: TimedRecord): string =>
  record.type === "gap" ? record.object : `${record.pod}/${record.container}`;

/** Reduces each run of identical lines to one row per source, because replicas often print the same line in turn. */
export function collapseRepeats(records: readonly TimedRecord[]): readonly LogRow[] {
  const rows: LogRow[] = [];
  const run = new Map<string, LogRow>();
  for (const record of records) {
    const previous = rows.at(-1)?.record;
    if (record.type !== "line" || previous?.type !== "line" || record.text !== previous.text) run.clear();
    const row = run.get(sourceOf(record)) ?? { record, count: 0, lastTime: record.time };
    if (row.count === 0) rows.push(row);
    row.count++;
    row.lastTime = record.time;
    run.set(sourceOf(record), row);
  }
  return rows;
}
