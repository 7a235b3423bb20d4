/** One probe of one container instance: the result that follows from its outcomes and thresholds. */
import type { Probe } from "#api/types/core.v1.ts";
import { timerMsMax } from "#lib/base/index.ts";

export type ProbeKind = "startup" | "liveness" | "readiness";

export interface ProbeState {
  readonly passing: boolean;
  /** `streak` counts the equal outcomes in a row. */
  readonly streak: number;
  readonly lastOk: boolean | undefined;
  /** `failureThreshold` is reached. A startup or liveness probe then restarts the container. */
  readonly failed: boolean;
}

/** A new container counts as alive, but neither as started nor as ready, unless a kubelet reported so before. */
export const initialProbeState = (kind: ProbeKind, wasPassing = false): ProbeState => ({
  passing: kind === "liveness" || wasPassing,
  streak: 0,
  lastOk: undefined,
  failed: false,
});

export function stepProbe(state: ProbeState, ok: boolean, probe: Probe): ProbeState {
  const streak = state.lastOk === ok ? state.streak + 1 : 1;
  const threshold = ok ? (probe.successThreshold ?? 1) : (probe.failureThreshold ?? 3);
  if (streak < threshold) return { ...state, streak, lastOk: ok };
  return { passing: ok, streak, lastOk: ok, failed: !ok };
}

export const periodMsOf = (probe: Probe): number => (probe.periodSeconds ?? 10) * 1000;
export const timeoutMsOf = (probe: Probe): number => Math.min((probe.timeoutSeconds ?? 1) * 1000, timerMsMax);
export const initialDelayMsOf = (probe: Probe): number => (probe.initialDelaySeconds ?? 0) * 1000;
