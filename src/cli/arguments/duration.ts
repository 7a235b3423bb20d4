/** Durations in Go's notation, which kubectl uses too. */
import { parseDuration as parse } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

/** Converts `90s`, `1h30m`, `1.5s`, `500ms` or `0` to milliseconds. */
export function parseDuration(text: string): number {
  const ms = parse(text);
  if (ms === undefined) throw new UsageError(`${JSON.stringify(text)} is not a duration such as 90s, 5m or 1h30m`);
  return ms;
}
