/** Parses flags that hold lists and pairs. */
import { canonicalQuantity, tryParseQuantity } from "#api/index.ts";
import { UsageError } from "../errors.ts";

/** Flattens a repeatable flag whose values may be comma-separated, and removes duplicates. */
export function parseList(values: readonly string[]): string[] {
  return [...new Set(values.flatMap((value) => value.split(",")).filter((each) => each !== ""))];
}

/** Splits `NAME=VALUE` at the first `=`. */
export function parseKeyValueFlag(flag: string, text: string): readonly [name: string, value: string] {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`${flag} takes NAME=VALUE, not ${JSON.stringify(text)}`);
  return [name, value!];
}

/** Parses labels such as `app=web,tier=front`. */
export function parseLabels(flag: string, text: string): Record<string, string> {
  return Object.fromEntries(parseList([text]).map((pair) => parseKeyValueFlag(flag, pair)));
}

/** Parses quantities such as `cpu=0.5,memory=1Gi`, and returns them in canonical form. */
export function parseResourceList(flag: string, text: string): Record<string, string> {
  const pairs = Object.entries(parseLabels(flag, text));
  return Object.fromEntries(pairs.map(([name, value]) => [name, parseQuantityFlag(flag, value)]));
}

export function parseQuantityFlag(flag: string, text: string): string {
  if (tryParseQuantity(text)) return canonicalQuantity(text);
  throw new UsageError(`${flag} takes quantities such as 500m or 128Mi, not ${JSON.stringify(text)}`);
}
