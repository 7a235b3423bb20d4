/** Changes an object only if it is still what the user saw, and reports the outcome once it is observed. */
import { objectApiPath } from "../../model/resources.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { equalJson, sleep } from "#lib/base/index.ts";
import { type Patch, withoutServerMetadata, withPrecondition } from "../../model/changes.ts";
import { isNonRetryableError } from "../../model/live-list.ts";
import { workloadSummary } from "../../model/summaries.ts";
import { patch, requestJson } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { showToast } from "../state/messages.ts";
import { describeError, t } from "../state/preferences.ts";
import type { KindViewProps } from "./view.ts";

export const readCurrent = <T extends KubeObject>({ resource, object }: KindViewProps<T>): Promise<T | undefined> =>
  requestJson<T>(objectApiPath(resource, object)).catch((error: unknown) => {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  });

export const contentOf = (object: KubeObject): KubeObject => withoutServerMetadata(object, "without status");

interface ChangeOptions<T> {
  /** Returns the part of the object that the user's decision rests on. Others may change the rest. */
  readonly reviewed?: (object: T) => unknown;
  readonly subresource?: string;
}

const attemptsMax = 5;

export async function changeObject<T extends KubeObject>(
  props: KindViewProps<T>,
  change: Patch,
  { reviewed = () => undefined, subresource }: ChangeOptions<T> = {},
): Promise<T> {
  const { resource, object } = props;
  for (let attempt = 1; ; attempt++) {
    const current = await readCurrent(props);
    if (current?.metadata.uid !== object.metadata.uid || !equalJson(reviewed(current!), reviewed(object)))
      throw new Error(t.changedSinceReview);
    try {
      const body = withPrecondition(change, current!.metadata.resourceVersion);
      return await patch<T>(objectApiPath(resource, object, subresource), body);
    } catch (error) {
      if (!isReason(error, "Conflict") || attempt === attemptsMax) throw error;
    }
  }
}

const waitMsMax = 10 * 60_000;

/** Polls until `isReached` says yes or throws. It outlasts a lost connection, but rejects with a TimeoutError. */
export async function awaitObserved(isReached: () => Promise<boolean>): Promise<void> {
  const retry = (error: Error) => {
    if (error instanceof TypeError || ("status" in error && !isNonRetryableError(error))) return false;
    throw error;
  };
  for (const endMs = clock.monotonicMs() + waitMsMax; clock.monotonicMs() < endMs; await sleep(clock, 500))
    if (await isReached().catch(retry)) return;
  throw new DOMException(t.notObserved, "TimeoutError");
}

/** Resolves when the old pods are gone, and the new ones are ready. `object` is the workload as it was written. */
export const awaitRollout = (props: KindViewProps<Deployment>): Promise<void> =>
  awaitObserved(async () => {
    const current = await readCurrent(props);
    if (!current || (current.spec?.replicas === 0) !== (props.object.spec?.replicas === 0))
      throw new Error(t.operationSuperseded);
    const { metadata, spec, status = {} } = current;
    if ((status.observedGeneration ?? 0) < (metadata.generation ?? 0)) return false;
    const { state } = workloadSummary(props.resource.kind, { ...current, spec: { ...spec, paused: false } });
    if (state === "stuck") throw new Error(t.rolloutStalled);
    const hasCount = spec.replicas === undefined || (status.replicas ?? 0) === spec.replicas;
    return hasCount && (state === "ready" || (state === "stopped" && !status.terminatingReplicas));
  });

/** Shows a toast with the outcome of work that continues after its dialog has closed. */
export function reportOutcome(name: string, work: Promise<unknown>, success: string): void {
  work.then(
    () => showToast(success),
    (error: unknown) => showToast(`${name}: ${describeError(error)}`, "bad"),
  );
}

/** Returns the message that the rollout has started. */
export function followRollout(props: KindViewProps<Deployment>): string {
  const name = props.object.metadata.name;
  reportOutcome(name, awaitRollout(props), t.rolloutDone(name));
  return t.rolloutStarted(name);
}
