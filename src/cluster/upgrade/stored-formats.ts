/**
 * Remembers the newest version of each stored format that an upgrade has changed. A downgrade does not convert data, so
 * a second downgrade could otherwise install a binary that rejects or discards it.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { type FormatTable, isTransientFormat } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { decodeJson, dictionary } from "#lib/base/schema/index.ts";

/** Call it before the next binary starts, because even a failed probation writes data. */
export function recordFormatChanges(directory: string, { old, next }: Record<"old" | "next", FormatTable>): void {
  const stored = readStoredFormats(directory);
  const changes = Object.entries(old).flatMap(([name, { writes: before }]) => {
    const after = next[name]?.writes ?? before;
    return after === before || isTransientFormat(name) ? [] : [[name, Math.max(before, after, stored[name] ?? 0)]];
  });
  if (changes.length > 0)
    replaceFileSync(storedFormatsPath(directory), JSON.stringify({ ...stored, ...Object.fromEntries(changes) }));
}

const storedFormatsPath = (directory: string): string => join(directory, "formats.json");

export function readStoredFormats(directory: string): Readonly<Record<string, number>> {
  const path = storedFormatsPath(directory);
  return existsSync(path) ? decodeJson(dictionary(v.number()), readFileSync(path), path) : {};
}
