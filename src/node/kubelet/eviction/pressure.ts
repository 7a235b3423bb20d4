/**
 * Decides whether the node is under pressure, and which thresholds are due for action.
 *
 * ```
 * available < threshold ──► condition True, new pods are rejected
 *   │ for the grace period (0 if hard) ──► reclaim resources or evict a pod
 *   └ until available ≥ threshold + minimum reclaim ──► condition False after the transition period
 * ```
 */
import type { EvictionSignal, NodeStats, SignalObservation } from "#node/runtime/index.ts";
import { thresholdQuantityOf, isMemorySignal, type Threshold } from "./thresholds.ts";

export type PressureCondition = "MemoryPressure" | "DiskPressure" | "PIDPressure";

export interface PressurePolicy {
  readonly thresholds: readonly Threshold[];
  /** How long a condition stays true after the last shortage, so that it does not flap. */
  readonly transitionPeriodMs: number;
}

export interface NodePressureState {
  /** When each currently crossed threshold was first crossed. */
  readonly since: ReadonlyMap<Threshold, number>;
  /** When each condition was last observed. */
  readonly observedAtMs: ReadonlyMap<PressureCondition, number>;
  readonly conditions: ReadonlySet<PressureCondition>;
  /** Crossed thresholds whose grace period has elapsed, most urgent first. */
  readonly due: readonly Threshold[];
}

export const noPressure: NodePressureState = {
  since: new Map(),
  observedAtMs: new Map(),
  conditions: new Set(),
  due: [],
};

export type SignalObservations = NodeStats["supplies"];

export function nextPressureState(
  { thresholds, transitionPeriodMs }: PressurePolicy,
  before: NodePressureState,
  supplies: SignalObservations,
  nowMs: number,
): NodePressureState {
  const short = thresholds.filter(
    (each) => isShort(each, supplies) || (before.due.includes(each) && isShort(each, supplies, "withReclaim")),
  );
  const since = new Map(short.map((each) => [each, before.since.get(each) ?? nowMs]));
  const observedAtMs = new Map([
    ...before.observedAtMs,
    ...short.map(({ signal }) => [pressureConditionOf(signal), nowMs] as const),
  ]);
  const isRecent = (atMs: number) => atMs === nowMs || nowMs - atMs < transitionPeriodMs;
  return {
    since,
    observedAtMs,
    conditions: new Set([...observedAtMs].flatMap(([type, atMs]) => (isRecent(atMs) ? [type] : []))),
    due: short.filter((each) => nowMs - since.get(each)! >= each.gracePeriodMs).sort((a, b) => urgency(b) - urgency(a)),
  };
}

/** Returns whether all thresholds are satisfied again, including their minimum reclaim. */
export const isPressureRelieved = ({ thresholds }: PressurePolicy, supplies: SignalObservations): boolean =>
  !thresholds.some((each) => isShort(each, supplies, "withReclaim"));

const isShort = (threshold: Threshold, supplies: SignalObservations, how?: "withReclaim"): boolean =>
  thresholdDeficitOf(threshold, supplies, how) > 0;

/** Returns how far the supply is below the threshold, in the unit of its signal. */
export function thresholdDeficitOf(
  { signal, value, minimumReclaim }: Threshold,
  supplies: SignalObservations,
  how?: "withReclaim",
): number {
  const supply: SignalObservation | undefined = supplies[signal];
  if (!supply) return 0;
  const reclaim = how && minimumReclaim ? thresholdQuantityOf(minimumReclaim, supply) : 0;
  return thresholdQuantityOf(value, supply) + reclaim - supply.available;
}

/** Memory comes first, because the OOM killer is about to act. Hard thresholds come before soft ones. */
const urgency = ({ signal, gracePeriodMs }: Threshold): number =>
  (isMemorySignal(signal) ? 2 : 0) + (gracePeriodMs === 0 ? 1 : 0);

export function pressureConditionOf(signal: EvictionSignal): PressureCondition {
  if (isMemorySignal(signal)) return "MemoryPressure";
  return signal === "pid.available" ? "PIDPressure" : "DiskPressure";
}
