/**
 * Keeps repeated header lines apart. `Headers` joins them with commas, and a value may contain commas too, so splitting
 * the result would turn one group name into several.
 */
import type { Header } from "./message.ts";

const repeated = new WeakMap<Headers, ReadonlyMap<string, readonly Header[]>>();

/** Records the lines, with lowercase names, that `headers` was built from. A copy of `headers` does not have them. */
export function preserveRawHeaders(headers: Headers, lines: readonly Header[]): void {
  // This runs for every request, and few have a repeated name, so the common case allocates nothing.
  if (lines.length <= searchedLinesMax && !hasRepeatedName(lines)) return;
  repeated.set(
    headers,
    Map.groupBy(lines, ([name]) => name),
  );
}

/** The search takes quadratic time. */
const searchedLinesMax = 16;

function hasRepeatedName(lines: readonly Header[]): boolean {
  for (let later = 1; later < lines.length; later++) {
    for (let earlier = 0; earlier < later; earlier++) if (lines[earlier]![0] === lines[later]![0]) return true;
  }
  return false;
}

/** Returns one value per line. If the lines are unknown, or the header was changed since, it counts as one line. */
export function headerValues(headers: Headers, name: string): readonly string[] {
  const joined = headers.get(name);
  if (joined === null) return [];
  const lines = repeated.get(headers)?.get(name);
  const values = lines?.map(([, value]) => value);
  return values?.join(", ") === joined ? values : [joined];
}

/** Encodes text as UTF-8, with one character per byte, which is how header values are held. */
export const encodeHeaderText = (text: string): string =>
  text.replace(/[^\0-\x7f]/gu, (character) => String.fromCharCode(...new TextEncoder().encode(character)));

/** Reverses `encodeHeaderText`. */
export const decodeHeaderText = (value: string): string =>
  /^[\0-\x7f]*$/.test(value)
    ? value
    : new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(value, (byte) => byte.charCodeAt(0)));
