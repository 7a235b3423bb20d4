/** cel-go's extended string functions in the version that Kubernetes uses. Positions are counted in code points. */
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import type { CostBudget, CelValue } from "../values.ts";
import { formatText, quote } from "./format-text.ts";
import { codePointCount } from "./standard.ts";

const surrogate = /[\ud800-\udfff]/;
/** Result characters per budget step. */
const charactersPerStep = 10;

/** Returns the UTF-16 offset of a position in code points. Both are the same if the text has no surrogates. */
function offsetOf(text: string, position: number): number {
  if (!surrogate.test(text)) return position;
  let offset = 0;
  for (let count = 0; count < position; count++) offset += text.codePointAt(offset)! > 0xffff ? 2 : 1;
  return offset;
}

const positionOf = (text: string, offset: number): bigint =>
  offset < 0 ? -1n : BigInt(surrogate.test(text) ? codePointCount(text.slice(0, offset)) : offset);

function checkRange(position: bigint, max: number): number {
  if (position < 0n || position > max) throw new EvaluationError(`index out of range: ${position}`);
  return Number(position);
}

function substring(text: string, start: bigint, end: bigint): string {
  if (start > end) throw new EvaluationError(`invalid substring range. start: ${start}, end: ${end}`);
  const length = codePointCount(text);
  const from = checkRange(start, length);
  const to = checkRange(end, length);
  return text.slice(offsetOf(text, from), offsetOf(text, to));
}

function indexOf(text: string, part: string, start: bigint): bigint {
  if (part === "") return start;
  const from = checkRange(start, Math.max(0, codePointCount(text) - 1));
  return positionOf(text, text.indexOf(part, offsetOf(text, from)));
}

function lastIndexOf(text: string, part: string, start: bigint): bigint {
  if (part === "") return start;
  const from = checkRange(start, Math.max(0, codePointCount(text) - 1));
  return positionOf(text, text.lastIndexOf(part, offsetOf(text, from)));
}

/** Returns at most `limit` pieces. The last one contains the rest of the text. A negative limit means no limit. */
function split(text: string, separator: string, limit: bigint): readonly string[] {
  const pieces = separator === "" ? [...text] : text.split(separator);
  if (limit < 0n || limit >= pieces.length) return pieces;
  const count = Number(limit);
  return count === 0 ? [] : [...pieces.slice(0, count - 1), pieces.slice(count - 1).join(separator)];
}

function replace(text: string, part: string, by: string, limit: bigint, budget: CostBudget): string {
  // An empty `part` matches before the first character, between characters and after the last one.
  const pieces = part === "" ? ["", ...text, ""] : text.split(part);
  const count = limit < 0n ? pieces.length - 1 : Math.min(Number(limit), pieces.length - 1);
  budget.spend((count * by.length) / charactersPerStep);
  if (count === pieces.length - 1) return pieces.join(by);
  return [...pieces.slice(0, count), pieces.slice(count).join(part)].join(by);
}

function join(list: readonly CelValue[], separator: string, budget: CostBudget): string {
  let length = list.length * separator.length;
  for (const each of list) {
    if (typeof each !== "string") throw new EvaluationError("no such overload");
    length += each.length;
  }
  budget.spend(length / charactersPerStep);
  return list.join(separator);
}

export const stringLibrary: readonly Overload[] = [
  memberOverload("string.charAt(int): string", (text: string, position: bigint) => {
    const offset = offsetOf(text, checkRange(position, codePointCount(text)));
    return offset === text.length ? "" : String.fromCodePoint(text.codePointAt(offset)!);
  }),
  memberOverload("string.indexOf(string): int", (text: string, part: string) => positionOf(text, text.indexOf(part))),
  memberOverload("string.indexOf(string, int): int", indexOf),
  memberOverload("string.lastIndexOf(string): int", (text: string, part: string) =>
    positionOf(text, text.lastIndexOf(part)),
  ),
  memberOverload("string.lastIndexOf(string, int): int", lastIndexOf),
  memberOverload("string.lowerAscii(): string", (text: string) =>
    text.replace(/[A-Z]+/g, (part) => part.toLowerCase()),
  ),
  memberOverload("string.upperAscii(): string", (text: string) =>
    text.replace(/[a-z]+/g, (part) => part.toUpperCase()),
  ),
  memberOverload(
    "string.replace(string, string): string",
    (text: string, part: string, by: string, budget: CostBudget) => replace(text, part, by, -1n, budget),
  ),
  memberOverload("string.replace(string, string, int): string", replace),
  memberOverload("string.split(string): list(string)", (text: string, separator: string) =>
    split(text, separator, -1n),
  ),
  memberOverload("string.split(string, int): list(string)", split),
  memberOverload("string.substring(int): string", (text: string, start: bigint) => {
    return text.slice(offsetOf(text, checkRange(start, codePointCount(text))));
  }),
  memberOverload("string.substring(int, int): string", substring),
  memberOverload("string.trim(): string", (text: string) =>
    text.replace(/^[\s\x85]+/, "").replace(/(?<![\s\x85])[\s\x85]+$/, ""),
  ),
  memberOverload("list(string).join(): string", (list: readonly CelValue[], budget: CostBudget) =>
    join(list, "", budget),
  ),
  memberOverload("list(string).join(string): string", join),
  memberOverload("string.format(list(dyn)): string", formatText),
  globalOverload("strings.quote(string): string", quote),
];
