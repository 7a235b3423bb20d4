/** Compares the output that a page shows with the real one. */

/** Patterns that vary between runs. They are replaced in both texts, in this order. */
const varying: readonly (readonly [pattern: RegExp, name: string])[] = [
  [/\b(\d{4}-\d\d-\d\d(T[\d:.]+Z)?|\d{8}T\d{6}Z|\d\d:\d\d:\d\d)\b/g, "<time>"],
  [/\b\d+\.\d+\.\d+\.\d+\b/g, "<address>"],
  // Thousands separators.
  [/(?<=\d),(?=\d{3}\b)/g, ""],
  // The alphabet of generated names has no vowels.
  [/(-[bcdfghj-np-tv-xz24-9]{2,10})?-[bcdfghj-np-tv-xz24-9]{5}\b/g, "-<suffix>"],
  [/\b[\da-f]{8,}(-[\da-f]{4,})*\b/g, "<number>"],
  [/\b(\d+(\.\d+)? ?(ms|[smhd]))+\b/g, "<duration>"],
  [/\b\d+(\.\d+)? ?([kKMG]i?B?|B)\b/g, "<size>"],
  [/\b\d+%/g, "<share>"],
  // Numbers below ten count things, such as ready pods, and must be equal.
  [/\b\d{2,}\b/g, "<number>"],
];

/** `…` matches any text, including several lines. Differences in whitespace are ignored. */
export function matchesDocumentedOutput(shown: string, real: string): boolean {
  const pieces = normalize(shown)
    .split("…")
    .map((piece) => RegExp.escape(piece.trim()));
  return new RegExp(`^${pieces.join(".*")}$`).test(normalize(real));
}

const normalize = (text: string): string =>
  varying.reduce((before, [pattern, name]) => before.replace(pattern, name), text.replace(/\s+/g, " ").trim());
