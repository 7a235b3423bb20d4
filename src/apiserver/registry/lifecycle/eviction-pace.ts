/**
 * Implements `kubun.dev/evict-one-at-a-time`: an eviction waits while another replica is being replaced. Unlike a
 * PodDisruptionBudget, it waits only for a replacement that is making progress
 * (docs/internals/controllers.md#paced-evictions). Pure.
 */
import { findCondition, isConditionTrue, parseTime } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";

/** A replacement that is not ready after this time counts as unhealthy. */
const startMsMax = 120_000;
const startingReasons = new Set([undefined, "ContainerCreating", "PodInitializing"]);

/** `replicas` are the ReplicaSet's pods, including `pod`. */
export function awaitsReplacement(
  pod: Pod,
  { metadata, spec, status }: ReplicaSet,
  replicas: readonly Pod[],
  nowMs: number,
): boolean {
  const { replicas: desired = 1, minReadySeconds = 0 } = spec ?? {};
  const ageMsOf = (time: string | undefined) => nowMs - (parseTime(time) ?? 0);
  const isAvailable = (each: Pod): boolean => {
    const ready = findCondition(each.status?.conditions, "Ready");
    return (
      ready?.status === "True" && (minReadySeconds === 0 || ageMsOf(ready.lastTransitionTime) >= minReadySeconds * 1000)
    );
  };
  const active = replicas.filter(isActive);
  if (metadata.deletionTimestamp || active.some(isUnschedulable)) return false;
  if (active.length < desired && !isConditionTrue(status?.conditions, "ReplicaFailure")) return true;
  const isInFlight = (each: Pod): boolean =>
    each.spec?.nodeName !== pod.spec?.nodeName &&
    !isFailing(each) &&
    ageMsOf(each.metadata.creationTimestamp) < startMsMax;
  return active.some((each) => !isAvailable(each) && isInFlight(each));
}

const isActive = ({ metadata, status }: Pod): boolean =>
  !metadata.deletionTimestamp && status?.phase !== "Succeeded" && status?.phase !== "Failed";

const isUnschedulable = ({ status }: Pod): boolean =>
  findCondition(status?.conditions, "PodScheduled")?.status === "False";

const isFailing = ({ status }: Pod): boolean =>
  [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
    ({ restartCount, state }) => restartCount > 1 || !startingReasons.has(state?.waiting?.reason),
  );
