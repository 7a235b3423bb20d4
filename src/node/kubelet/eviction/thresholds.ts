/** Parses and represents the eviction thresholds of the `--eviction-…` flags. */
import { parseQuantity, quantityValue, tryParseQuantity } from "#api/index.ts";
import { parseDuration } from "#lib/base/index.ts";
import type { EvictionSignal, SignalObservation } from "#node/runtime/index.ts";

/** An absolute amount, or a fraction of the capacity. */
export type ThresholdValue =
  | { readonly type: "amount"; readonly amount: number }
  | {
      readonly type: "part";
      readonly part: number;
      /** Caps the capacity to which the fraction applies. */
      readonly capacityMax?: number;
    };

export interface Threshold {
  readonly signal: EvictionSignal;
  readonly value: ThresholdValue;
  /** How long the threshold must stay crossed before pods are evicted. 0 for hard thresholds. */
  readonly gracePeriodMs: number;
  /** How much more than the threshold must be available before the pressure ends. */
  readonly minimumReclaim?: ThresholdValue;
}

/** The flag values, by eviction signal. */
export interface ThresholdSettings {
  readonly hard: ReadonlyMap<EvictionSignal, ThresholdValue>;
  readonly soft: ReadonlyMap<EvictionSignal, ThresholdValue>;
  readonly softGracePeriodMs: ReadonlyMap<EvictionSignal, number>;
  readonly minimumReclaim: ReadonlyMap<EvictionSignal, ThresholdValue>;
}

/** An invalid threshold setting. */
export class ThresholdError extends Error {
  override readonly name = "ThresholdError";
}

const signals: readonly EvictionSignal[] = [
  "memory.available",
  "nodefs.available",
  "nodefs.inodesFree",
  "imagefs.available",
  "imagefs.inodesFree",
  "pid.available",
];

const mebibyte = 2 ** 20;
/** Caps the default disk thresholds. Otherwise 15% of a 1 TB disk would reserve 150 GB. */
export const diskThresholdBytesMax = 100 * 2 ** 30;
const partOfDisk = (part: number): ThresholdValue => ({ type: "part", part, capacityMax: diskThresholdBytesMax });

/** Upstream's defaults, which apply if no hard threshold is configured. */
export const defaultHardThresholds: ThresholdSettings["hard"] = new Map<EvictionSignal, ThresholdValue>([
  ["memory.available", { type: "amount", amount: 100 * mebibyte }],
  ["nodefs.available", partOfDisk(0.1)],
  ["nodefs.inodesFree", { type: "part", part: 0.05 }],
  ["imagefs.available", partOfDisk(0.15)],
  ["imagefs.inodesFree", { type: "part", part: 0.05 }],
]);

/** @throws ThresholdError if a soft threshold has no grace period */
export function thresholdsOf({
  hard,
  soft,
  softGracePeriodMs,
  minimumReclaim,
}: ThresholdSettings): readonly Threshold[] {
  const withReclaim = (threshold: Omit<Threshold, "minimumReclaim">): Threshold => {
    const reclaim = minimumReclaim.get(threshold.signal);
    return reclaim ? { ...threshold, minimumReclaim: reclaim } : threshold;
  };
  const softThresholds = [...soft].map(([signal, value]) => {
    const gracePeriodMs = softGracePeriodMs.get(signal);
    if (gracePeriodMs !== undefined) return withReclaim({ signal, value, gracePeriodMs });
    throw new ThresholdError(`the soft threshold of ${signal} has no grace period`);
  });
  return [...[...hard].map(([signal, value]) => withReclaim({ signal, value, gracePeriodMs: 0 })), ...softThresholds];
}

/** The hard memory threshold also applies to the memory that the reservations leave for pods. */
export const withAllocatableMemory = (thresholds: readonly Threshold[]): readonly Threshold[] =>
  thresholds.flatMap((each) =>
    each.signal === "memory.available" && each.gracePeriodMs === 0
      ? [each, { ...each, signal: "allocatableMemory.available" }]
      : [each],
  );

export const isMemorySignal = (signal: EvictionSignal): boolean =>
  signal === "memory.available" || signal === "allocatableMemory.available";

/** Parses strings such as `memory.available<100Mi` or `nodefs.available<10%`. `0%` and `100%` disable a threshold. */
export function parseThresholds(texts: readonly string[]): ReadonlyMap<EvictionSignal, ThresholdValue> {
  const values = parsePairs(texts, "<", "memory.available<100Mi", parseValue);
  for (const [signal, value] of values) if (value.type === "part" && value.part % 1 === 0) values.delete(signal);
  return values;
}

/** Parses strings such as `nodefs.available=500Mi`. */
export const parseMinimumReclaims = (texts: readonly string[]): ReadonlyMap<EvictionSignal, ThresholdValue> =>
  parsePairs(texts, "=", "nodefs.available=500Mi", parseValue);

/** Parses strings such as `memory.available=1m30s`. */
export const parseGracePeriods = (texts: readonly string[]): ReadonlyMap<EvictionSignal, number> =>
  parsePairs(texts, "=", "memory.available=1m30s", (text) => {
    const ms = parseDuration(text);
    return ms !== undefined && ms >= 0 ? ms : undefined;
  });

function parsePairs<T>(
  texts: readonly string[],
  separator: "<" | "=",
  example: string,
  parse: (text: string) => T | undefined,
): Map<EvictionSignal, T> {
  const pairs = texts.map((text): [EvictionSignal, T] => {
    // A map in the configuration file arrives as `key=value` pairs, so accept `=` too.
    const at = text.search(separator === "<" ? /[<=]/ : /=/);
    const value = at < 0 ? undefined : parse(text.slice(at + 1).trim());
    if (value === undefined) throw new ThresholdError(`${JSON.stringify(text)} is not of the form ${example}`);
    const signal = signals.find((each) => each === text.slice(0, at).trim());
    if (signal) return [signal, value];
    throw new ThresholdError(`${JSON.stringify(text)} has no known signal; valid signals are ${signals.join(", ")}`);
  });
  return new Map(pairs);
}

function parseValue(text: string): ThresholdValue | undefined {
  const percentage = /^(\d+(?:\.\d+)?)%$/.exec(text)?.[1];
  if (percentage !== undefined) {
    return Number(percentage) <= 100 ? { type: "part", part: Number(percentage) / 100 } : undefined;
  }
  if (tryParseQuantity(text) === undefined) return undefined;
  const amount = Number(quantityValue(parseQuantity(text)));
  return amount > 0 ? { type: "amount", amount } : undefined;
}

/** Returns the amount in bytes, inodes or processes. */
export function thresholdQuantityOf(value: ThresholdValue, { capacity }: SignalObservation): number {
  if (value.type === "amount") return value.amount;
  return Math.floor(value.part * Math.min(capacity, value.capacityMax ?? Number.POSITIVE_INFINITY));
}
