import { UsageError } from "../errors.ts";

/** Parses an integer flag. Throws UsageError if it is invalid or out of range. */
export function parseIntegerFlag(flag: string, text: string, { min = 0, max = Number.MAX_SAFE_INTEGER } = {}): number {
  const value = Number(text);
  if (text.trim() !== "" && Number.isInteger(value) && value >= min && value <= max) return value;
  const limits = max === Number.MAX_SAFE_INTEGER ? `of ${min} or more` : `from ${min} to ${max}`;
  throw new UsageError(`${flag} takes a whole number ${limits}, not ${JSON.stringify(text)}`);
}

export const parsePort = (flag: string, text: string): number => parseIntegerFlag(flag, text, { min: 1, max: 65_535 });

/** Parses the value for a field that takes a number, or else a name or percentage. */
export const parseIntOrString = (text: string): number | string => (/^\d+$/.test(text) ? Number(text) : text);
