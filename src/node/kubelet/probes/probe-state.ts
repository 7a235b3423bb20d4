/** The state of one probe for one container instance, derived from its outcomes and thresholds. */
import type { Probe } from "#api/types/core.v1.ts";
import { timerMsMax } from "#lib/base/index.ts";

export type ProbeKind = "startup" | "liveness" | "readiness";

export interface ProbeState {
  readonly passing: boolean;
  /** Number of consecutive equal outcomes. */
  readonly streak: number;
  readonly lastOk: boolean | undefined;
  /** Whether `failureThreshold` has been reached. For a startup or liveness probe, that restarts the container. */
  readonly failed: boolean;
}

/**
 * A new container counts as live, but not as started or ready, unless a previous kubelet reported it as started or
 * ready.
 */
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

export const probePeriodMsOf = (probe: Probe): number => (probe.periodSeconds ?? 10) * 1000;
export const probeTimeoutMsOf = (probe: Probe): number => Math.min((probe.timeoutSeconds ?? 1) * 1000, timerMsMax);
export const probeInitialDelayMsOf = (probe: Probe): number => (probe.initialDelaySeconds ?? 0) * 1000;
