/** Finds the matching lines in CRI log records, which have the form `TIME stdout F text`. This is a search's hot path. */
import { compileLogPattern } from "../../api/index.ts";

export interface Line {
  readonly time: string;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}

/** Returns a record's time in the format of `logTimeOf`. containerd omits trailing zeros, and writes local times. */
export function timeOfRecord(record: string): string | undefined {
  const [, seconds, fraction = "", zone] =
    /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.?(\d{0,9})(Z|[+-]\d\d:\d\d) std/.exec(record) ?? [];
  const utc = zone === "Z" ? seconds : new Date(`${seconds}${zone}`).toJSON()?.slice(0, 19);
  return utc && `${utc}.${fraction.padEnd(9, "0")}Z`;
}

/** Returns a function from records to their matching lines. */
export function createLineFilter(grep: string): (records: Buffer) => Line[] {
  const pattern = compileLogPattern(grep);
  const literal = /^[^\\^$.*+?()[\]{}|]+$/.test(grep) ? Buffer.from(grep) : undefined;
  // Such a pattern cannot match a line feed, and does not depend on where the line starts.
  const canScan = /^(?:[^\\^[(]|\\[dwbS./[\]()]|\((?!\?)|\[[\w.-]+\])+$/.test(pattern.source);
  const scanner = canScan ? new RegExp(pattern, `${pattern.flags}gm`) : undefined;
  return (records) => {
    if (hasPartialRecord(records)) return matchingLines(joinPartialRecords(records), pattern);
    if (literal) return matchingLines(recordsContaining(records, literal), pattern);
    return matchingLines(records.toString(), pattern, scanner);
  };
}

const partialTag = Buffer.from("P ");
const tagOffset = " stdout ".length;

function hasPartialRecord(records: Buffer): boolean {
  for (let at = records.indexOf(partialTag); at >= 0; at = records.indexOf(partialTag, at + 1)) {
    if (records[at - 1] === 0x20 && records[at - tagOffset] === 0x20) return true;
  }
  return false;
}

function recordsContaining(records: Buffer, literal: Buffer): string {
  let found = "";
  for (let at = records.indexOf(literal); at >= 0;) {
    const end = records.indexOf(0x0a, at) + 1 || records.length;
    found += records.toString("utf8", records.lastIndexOf(0x0a, at) + 1, end);
    at = records.indexOf(literal, end);
  }
  return found;
}

/** Joins bytes before it decodes them, because a record may end in the middle of a character. */
function joinPartialRecords(records: Buffer): string {
  const lines: string[] = [];
  const unfinished = new Map<string, number>();
  for (const [record, stream = "", tag, text = ""] of records
    .toString("latin1")
    .matchAll(/(?<![^\n])\S+ (\w+) ([FP]) ?([^\n]*)/g)) {
    const index = unfinished.get(stream) ?? lines.length;
    lines[index] = index < lines.length ? lines[index] + text : record;
    if (tag === "P") unfinished.set(stream, index);
    else unfinished.delete(stream);
  }
  return Buffer.from(`${lines.join("\n")}\n`, "latin1").toString();
}

/** `scanner` skips to the next record that may match. Torn records are ignored, as in `kubectl logs`. */
function matchingLines(records: string, pattern: RegExp, scanner?: RegExp): Line[] {
  const lines: Line[] = [];
  for (let start = 0; start < records.length;) {
    if (scanner) {
      scanner.lastIndex = start;
      const match = scanner.exec(records);
      if (match === null) break;
      start = records.lastIndexOf("\n", match.index - 1) + 1;
    }
    const end = records.indexOf("\n", start);
    if (end < 0) break;
    const timeEnd = records.indexOf(" ", start);
    const text = records.slice(timeEnd + " stdout F ".length, end);
    const time = pattern.test(text) && timeOfRecord(records.slice(start, end));
    if (time) lines.push({ time, stream: records.startsWith(" stderr", timeEnd) ? "stderr" : "stdout", text });
    start = end + 1;
  }
  return lines;
}
