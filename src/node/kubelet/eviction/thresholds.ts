/** When a node is short of something: the thresholds of the `--eviction-…` flags. */
import { parseQuantity, quantityValue, tryParseQuantity } from "#api/index.ts";
import { parseDuration } from "#lib/base/index.ts";
import type { EvictionSignal, Supply } from "#node/runtime/index.ts";

/** `ThresholdValue` is an amount, or a part of the capacity. */
export type ThresholdValue =
  | { readonly type: "amount"; readonly amount: number }
  | {
      readonly type: "part";
      readonly part: number;
      /** A larger capacity counts as this one. */
      readonly capacityMax?: number;
    };

export interface Threshold {
  readonly signal: EvictionSignal;
  readonly value: ThresholdValue;
  /** `gracePeriodMs` says how long less must be available before pods are evicted. It is 0 for hard thresholds. */
  readonly gracePeriodMs: number;
  /** `minimumReclaim` says how much more than the threshold must be available before the shortage is over. */
  readonly minimumReclaim?: ThresholdValue;
}

/** `ThresholdSettings` has the thresholds by signal, as the flags give them. */
export interface ThresholdSettings {
  readonly hard: ReadonlyMap<EvictionSignal, ThresholdValue>;
  readonly soft: ReadonlyMap<EvictionSignal, ThresholdValue>;
  readonly softGracePeriodMs: ReadonlyMap<EvictionSignal, number>;
  readonly minimumReclaim: ReadonlyMap<EvictionSignal, ThresholdValue>;
}

/** Names what is wrong with a setting. */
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
/** On a disk of a terabyte, 15 % would be 150 GB. */
export const defaultDiskMax = 100 * 2 ** 30;
const partOfDisk = (part: number): ThresholdValue => ({ type: "part", part, capacityMax: defaultDiskMax });

/** Upstream's thresholds apply if no hard threshold is given. */
export const defaultHardThresholds: ThresholdSettings["hard"] = new Map<EvictionSignal, ThresholdValue>([
  ["memory.available", { type: "amount", amount: 100 * mebibyte }],
  ["nodefs.available", partOfDisk(0.1)],
  ["nodefs.inodesFree", { type: "part", part: 0.05 }],
  ["imagefs.available", partOfDisk(0.15)],
  ["imagefs.inodesFree", { type: "part", part: 0.05 }],
]);

/** Throws ThresholdError. */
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

/** A text looks like `memory.available<100Mi` or `nodefs.available<10%`. `0%` and `100%` switch a threshold off. */
export function parseThresholds(texts: readonly string[]): ReadonlyMap<EvictionSignal, ThresholdValue> {
  const values = parsePairs(texts, "<", "memory.available<100Mi", parseValue);
  for (const [signal, value] of values) if (value.type === "part" && value.part % 1 === 0) values.delete(signal);
  return values;
}

/** A text looks like `nodefs.available=500Mi`. */
export const parseMinimumReclaims = (texts: readonly string[]): ReadonlyMap<EvictionSignal, ThresholdValue> =>
  parsePairs(texts, "=", "nodefs.available=500Mi", parseValue);

/** A text looks like `memory.available=1m30s`. */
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
    // A map in the configuration file becomes pairs with an equals sign.
    const at = text.search(separator === "<" ? /[<=]/ : /=/);
    const value = at < 0 ? undefined : parse(text.slice(at + 1).trim());
    if (value === undefined) throw new ThresholdError(`${JSON.stringify(text)} is not of the form ${example}`);
    const signal = signals.find((each) => each === text.slice(0, at).trim());
    if (signal) return [signal, value];
    throw new ThresholdError(`${JSON.stringify(text)} has no known signal; there are ${signals.join(", ")}`);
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
export function amountOf(value: ThresholdValue, { capacity }: Supply): number {
  if (value.type === "amount") return value.amount;
  return Math.floor(value.part * Math.min(capacity, value.capacityMax ?? Number.POSITIVE_INFINITY));
}
