/**
 * Simulates pods that start slowly, crash or never become ready. The behavior is derived from the pod's UID, so every
 * caller gets the same result.
 */
import type { Pod } from "#api/types/core.v1.ts";
import { fnv1aOfCodeUnits } from "#lib/base/index.ts";
import type { HollowPodLifecycle } from "./pod.ts";

export interface PodFailures {
  /** Average time from binding to running. No pod takes more than twice as long. */
  readonly startMs: number;
  /** Fraction of pods (0 to 1) that crash soon after their first start and run normally after the restart. */
  readonly crashing: number;
  /** Fraction of pods that run but never become ready. */
  readonly unready: number;
}

/** How long the containers of a crashing pod run. */
const crashMs = 100;
/** Shorter than the kubelet's backoff, so that benchmarks finish quickly. */
const restartMs = 1_000;

export function podLifecyclesWithFailures({
  startMs,
  crashing,
  unready,
}: PodFailures): (pod: Pod) => HollowPodLifecycle {
  const immediate: HollowPodLifecycle = { startMs: 0, stopMs: 0 };
  if (startMs === 0 && crashing === 0 && unready === 0) return () => immediate;
  return ({ metadata: { uid = "" }, status }) => {
    const life = { startMs: 2 * startMs * chanceOf(uid, "start"), restartMs, stopMs: 0 };
    const fate = chanceOf(uid, "fate");
    if (fate < unready) return { ...life, readyMs: Number.POSITIVE_INFINITY };
    const hasCrashed = status?.containerStatuses?.some(({ restartCount }) => restartCount > 0);
    if (fate >= unready + crashing || hasCrashed) return life;
    return { ...life, readyMs: 2 * crashMs, runMs: crashMs, exitCode: 1 };
  };
}

/** Hashes the strings to a number in [0, 1) with FNV-1a. */
function chanceOf(...words: readonly string[]): number {
  let hash = fnv1aOfCodeUnits(words.join());
  // Mixes the last characters into the upper bits.
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return ((hash ^ (hash >>> 13)) >>> 0) / 2 ** 32;
}
