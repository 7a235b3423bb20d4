/** Decides whether a service works: its containers are healthy and stay up, and its routes answer. */
import { isReason, parseTime } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Rollout } from "#features/releases/controllers/index.ts";
import { imageInfoOf } from "../api/convert/anonymous-volumes.ts";
import { serviceTemplateOf } from "../api/convert/pod-template.ts";
import { hasHealthcheck, type Workload } from "../api/convert/workload.ts";
import { ComposeError } from "../api/diagnostics.ts";
import { composeServiceOf } from "../api/names.ts";
import { type ConditionResult, desiredPodCount, evaluateWaitCondition } from "../api/run/conditions.ts";
import { closedPortOf } from "../api/run/container-state.ts";
import { podContainerState, type ProjectHandle, type ProjectSnapshot, servicePodsOf } from "../api/run/observer.ts";
import { waitForService } from "../api/run/wait.ts";
import { type ComposeOperation, workloadsOf } from "../api/run/workloads.ts";

export interface RolloutOperation extends ComposeOperation {
  readonly rollout: Rollout;
  readonly nodePatienceMs: number;
}

/** A container without a health check is ready even if it is about to exit. */
const uncheckedMs = 1000;
/** If no client waits, there is time to watch for as long as Docker Swarm does. */
const monitorMs = 5000;

const livePodsOf = (snapshot: ProjectSnapshot, name: string): readonly Pod[] =>
  servicePodsOf(snapshot, name).filter(
    (pod) => !pod.metadata.deletionTimestamp && podContainerState(snapshot, pod).type !== "exited",
  );

/** The time has whole seconds, so this is the latest that it can have been. */
const startMsOf = ({ status }: Pod): number =>
  (parseTime(status?.containerStatuses?.[0]?.state?.running?.startedAt) ?? Infinity) + 1000;

const runOf = ({ metadata, status }: Pod): string => `${metadata.uid}/${status?.containerStatuses?.[0]?.restartCount}`;

/** The probe for a routed port tolerates many failures, so a wrong port would look like a slow start for minutes. */
export function explainClosedPort({ warn }: ProjectHandle, snapshot: ProjectSnapshot, name: string): void {
  const port = servicePodsOf(snapshot, name)
    .map((pod) => closedPortOf(pod, snapshot.nowMs))
    .find(Boolean);
  if (port) warn(`${name} is not listening on port ${port} yet; if it uses another port, set x-kubun.port`);
}

/** @param steadyMs how long each container must have run */
export function verifyService(
  operation: RolloutOperation,
  name: string,
  applied: Workload | undefined,
  steadyMs = 0,
): Promise<ProjectSnapshot> {
  const firstSeenMs = new Map<string, number>();
  const evaluate = (snapshot: ProjectSnapshot): ConditionResult => {
    const pods = livePodsOf(snapshot, name);
    explainClosedPort(operation.handle, snapshot, name);
    const result = evaluateWaitCondition(snapshot, name, "settled");
    const [workload] = workloadsOf(snapshot, [name]);
    const crashed = pods.map((pod) => podContainerState(snapshot, pod)).find((state) => state.type === "restarting");
    // Several crashes take a minute, which the fix should not have to wait for.
    if (result === undefined && crashed?.restarts && !operation.rollout.waits && operation.rollout.isAwaited())
      return { failure: `it keeps exiting with code ${crashed.exitCode}` };
    if (result !== "met" || workload!.kind === "CronJob") return result;
    // A stopped service proves nothing.
    if (applied && desiredPodCount(applied) && servicePodsOf(snapshot, name).length === 0) return undefined;
    const neededMs = Math.max(
      steadyMs,
      hasHealthcheck(serviceTemplateOf(workload!), imageInfoOf(workload!)) ? 0 : uncheckedMs,
    );
    const sinceMs = pods.map((pod) => Math.min(startMsOf(pod), firstSeenMs.getOrInsert(runOf(pod), snapshot.nowMs)));
    return sinceMs.every((each) => snapshot.nowMs - each >= neededMs) ? "met" : undefined;
  };
  return waitForService(operation, name, evaluate, applied);
}

export async function verifyRoutes({ rollout }: RolloutOperation, name: string): Promise<void> {
  const silence = await rollout.awaitRoutes((object) => composeServiceOf(object) === name);
  if (silence === undefined) return;
  const hint = silence.includes("authentication service")
    ? '"agent status" shows what is wrong with the login service.'
    : "If it listens on another port, set x-kubun.port.";
  throw new ComposeError(`${name}: ${silence}\n${hint}`);
}

/**
 * Watches verified services a little longer, and returns those that have crashed. A newer release, a cancellation or the
 * author's loss of access only ends the watch, because the services did run.
 */
export async function findCrashedServices(
  { handle, observer, rollout }: RolloutOperation,
  names: readonly string[],
): Promise<readonly string[]> {
  let first: ProjectSnapshot | undefined;
  const check = (snapshot: ProjectSnapshot): readonly string[] | undefined => {
    const { pods, nowMs } = (first ??= snapshot);
    const hasCrashed = (pod: Pod): boolean => {
      const state = podContainerState(snapshot, pod);
      const hasRestarted = pods.some((each) => each.metadata.uid === pod.metadata.uid && runOf(each) !== runOf(pod));
      return !pod.metadata.deletionTimestamp && (hasRestarted || ("exitCode" in state && state.exitCode !== 0));
    };
    const crashed = names.filter((name) => servicePodsOf(snapshot, name).some(hasCrashed));
    return crashed.length > 0 || names.length === 0 || rollout.isAwaited() || snapshot.nowMs - nowMs >= monitorMs
      ? crashed
      : undefined;
  };
  return observer
    .until(check)
    .catch((error: unknown) =>
      handle.signal.aborted || isReason(error, "Unauthorized", "Forbidden") ? [] : Promise.reject(error),
    );
}

export const verifyAfterCrash = (operation: RolloutOperation, name: string): Promise<ProjectSnapshot> =>
  verifyService(operation, name, undefined, monitorMs);
