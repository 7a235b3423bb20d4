/**
 * Escapes for field names that are not valid in CEL (KEP-2876): `a__dash__b` for `a-b`, `__namespace__` for the keyword
 * `namespace`.
 */
import { lookupTable } from "#lib/base/index.ts";

const signs = lookupTable<string>({ underscores: "__", dot: ".", dash: "-", slash: "/" });

const words: ReadonlySet<string> = new Set(
  (
    "true false null in as break const continue else for function if import let loop package namespace return var void " +
    "while"
  ).split(" "),
);

export const isKeyword = (name: string): boolean => words.has(name);

export function unescapeName(name: string): string {
  if (!name.includes("__")) return name;
  const word = /^__(\w+)__$/.exec(name)?.[1];
  if (word !== undefined && words.has(word)) return word;
  return name.replace(/__(underscores|dot|dash|slash)__/g, (_, sign: string) => signs[sign]!);
}
