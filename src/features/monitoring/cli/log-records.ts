/** Describes the records of a log history that are not lines. */
import type { LogRecord } from "../api/index.ts";

export const describeExit = ({ exitCode, reason, node }: Extract<LogRecord, { type: "exit" }>): string =>
  reason === "Unknown"
    ? `stopped on ${node} without an exit status, as happens in a reboot`
    : `exited with code ${exitCode}${reason && ` (${reason})`} on ${node}`;

export function describeMissingLogs(record: Extract<LogRecord, { type: "gap" | "unavailable" }>): string {
  if (record.type === "unavailable")
    return `the logs on node ${record.node} are missing or incomplete: ${record.reason}`;
  const { object, node, time, endTime, reason } = record;
  const range = `${Date.parse(time) > 0 ? `from ${formatLocalTime(time)} to` : "before"} ${formatLocalTime(endTime)}`;
  return `logs${object === "*" ? "" : ` of ${object}`} on node ${node} ${range} may be missing: ${reason}`;
}

/** Returns a time such as `2026-01-02 03:04:05`, which `--since` accepts. */
export function formatLocalTime(time: string): string {
  const date = new Date(time);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");
}
