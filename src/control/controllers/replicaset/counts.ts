/** Counts a ReplicaSet's pods by state. Pure. */
import type { Draft } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { availableInMs, isPodActive, isPodReady, isPodTerminating } from "../shared/pods.ts";

/** All counts except `terminating` include only active pods. */
export interface PodCounts {
  readonly active: number;
  readonly ready: number;
  readonly available: number;
  /** Pods that have all of the template's labels. */
  readonly fullyLabeled: number;
  readonly terminating: number;
  /**
   * Time until the next ready pod has been ready for `minReadySeconds` and becomes available. No watch event occurs at
   * that moment, so the controller needs a timer.
   */
  readonly nextAvailableInMs?: number;
}

/** `owned` lists the pods controlled by the ReplicaSet, including terminating pods. */
export function countPods({ spec }: Draft<ReplicaSet>, owned: readonly Pod[], nowMs: number): PodCounts {
  const active = owned.filter(isPodActive);
  const waits = active.map((pod) => availableInMs(pod, spec?.minReadySeconds ?? 0, nowMs));
  const soonest = Math.min(...(waits.filter((each) => each !== undefined && each > 0) as number[]));
  const wanted = spec?.template?.metadata?.labels;
  return {
    active: active.length,
    ready: active.filter(isPodReady).length,
    available: waits.filter((each) => each === 0).length,
    fullyLabeled: active.filter(({ metadata }) => hasLabels(metadata.labels, wanted)).length,
    terminating: owned.filter(isPodTerminating).length,
    ...(Number.isFinite(soonest) ? { nextAvailableInMs: soonest } : {}),
  };
}

type Labels = Readonly<Record<string, string>> | undefined;

export function hasLabels(labels: Labels, wanted: Labels): boolean {
  return Object.entries(wanted ?? {}).every(([key, value]) => labels?.[key] === value);
}
