/** Decides in which order pods stop during a node shutdown, and how long they get (KEP-2000, KEP-2712). */
import { findCondition } from "#api/index.ts";
import { shutdownReason, terminatedReason } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { specOf } from "../pod/pod-spec.ts";

/** The shutdown grace period for pods from this priority up to the next one in the list. */
export interface ShutdownPeriod {
  readonly priority: number;
  readonly periodMs: number;
}

export type ShutdownProgress = "stopping" | "done";

/** A pod's stages, in order. No container starts in any of them. */
export type PodShutdown =
  /** The pod keeps serving, even if it is deleted. */
  | { readonly stage: "announced" }
  /** The pod still serves, but is reported as unready. */
  | { readonly stage: "withdrawn" }
  /** Containers still running at `deadlineMs` are killed. */
  | { readonly stage: "stopping"; readonly deadlineMs: number };

export const shutdownFailure = {
  reason: terminatedReason,
  message: "Pod was terminated in response to imminent node shutdown.",
  isDisruption: true,
} as const;

/** Reports whether the node shutdown controller wants the pod to fail, so that it is replaced once it has stopped. */
export function isMarkedForRescheduling({ metadata, status }: Pod): boolean {
  const condition = findCondition(status?.conditions, "DisruptionTarget");
  return condition?.status === "True" && condition.reason === shutdownReason && !metadata.deletionTimestamp;
}

/** Returns the non-empty groups, lowest priority first. Pods below the lowest listed priority join the lowest group. */
export function shutdownGroups<T extends { readonly pod: Pod }>(
  periods: readonly ShutdownPeriod[],
  members: readonly T[],
): readonly { readonly periodMs: number; readonly members: readonly T[] }[] {
  const sorted = periods.toSorted((a, b) => a.priority - b.priority);
  const groupOf = ({ pod }: T) =>
    sorted.findLast(({ priority }) => priority <= (specOf(pod).priority ?? 0)) ?? sorted[0];
  const byPeriod = Map.groupBy(members, groupOf);
  return sorted
    .filter((each) => byPeriod.has(each))
    .map((each) => ({ periodMs: each.periodMs, members: byPeriod.get(each)! }));
}
