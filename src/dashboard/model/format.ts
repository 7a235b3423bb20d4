/** Formats numbers and durations for display. */
import { tryParseQuantity } from "#api/index.ts";

/** Parses a quantity to cores or bytes. Returns 0 if it is missing or invalid. */
export const quantityToNumber = (quantity: string | number | undefined): number =>
  Number(tryParseQuantity(quantity ?? 0)?.nanos ?? 0) / 1e9;

/** Returns a string such as `250m` or `1.5`. */
export function formatCores(cores: number): string {
  if (cores === 0) return "0";
  return cores >= 1 ? String(Number(cores.toFixed(2))) : `${Number((cores * 1000).toFixed(cores < 0.01 ? 1 : 0))}m`;
}

export type TimeUnit = "second" | "minute" | "hour" | "day";

/** Uses the largest unit that gives a count of at least two. */
export function approximateDuration(ms: number): readonly [count: number, unit: TimeUnit] {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return [seconds, "second"];
  if (seconds < 2 * 3600) return [Math.floor(seconds / 60), "minute"];
  return seconds < 2 * 86_400 ? [Math.floor(seconds / 3600), "hour"] : [Math.floor(seconds / 86_400), "day"];
}
