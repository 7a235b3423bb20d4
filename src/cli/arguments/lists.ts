/** Parses flags that hold lists and pairs. */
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
