/**
 * Writes pod statuses to the API: one write per pod at a time, always with the newest status. The writer re-reads the
 * pod after a conflict. A status that only reports container creation is delayed briefly, in case a newer status
 * replaces it.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/status
 */
import { type Client, isOffline, resourceReferences } from "#api/client/index.ts";
import { ApiError, isReason, keyOf, restartPredicateOf, semanticallyEqual } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { backoffMs, type Cancel, type World } from "#lib/base/index.ts";
import { reportedStatus } from "./plan.ts";
import { transientConditions } from "./pod-status.ts";

export interface StatusWriter {
  /** Sets the pod's desired status. Cheap if it is unchanged. */
  set(pod: Pod, status: PodStatus): void;
  /** Resolves when the last status is written, or when the pod is gone. */
  written(podUid: string): Promise<void>;
  forget(podUid: string): void;
  /** Reports the statuses that the API server keeps rejecting. */
  problems(): readonly ComponentProblem[];
  /** Resolves once the writes in flight have finished. */
  stop(): Promise<void>;
}

interface PodEntry {
  /** The newest known object, from the informer or from a write response. */
  pod: Pod;
  wanted: PodStatus;
  /** The last status written, and the status in the response. See `isSent`. */
  sent: { readonly status: PodStatus; readonly answer: PodStatus | undefined } | undefined;
  running: Promise<void> | undefined;
  dirty: boolean;
  attempts: number;
  /** The message with which the API server rejected the last write. */
  refusal?: string | undefined;
  /** Set while a retry is scheduled. */
  cancelRetry: Cancel | undefined;
  /** Set while `wanted` is being delayed. */
  cancelDelay: Cancel | undefined;
}

/**
 * Most pods are running within this time. Skipping a write saves work in the API server, the scheduler and several
 * controllers.
 */
const creationDelayMs = 500;

const backoff = { initialMs: 100, maxMs: 10_000 };
/** Rejections are reported as a problem after this many attempts, which take up to six seconds. */
const quietAttemptsMax = 6;

export function createStatusWriter(options: {
  readonly world: World;
  readonly client: Client;
  /** Called with the object that the server returned. */
  readonly onWritten: (pod: Pod) => void;
}): StatusWriter {
  const { world, client } = options;
  const entries = new Map<string, PodEntry>();
  let stopped = false;

  function pump(uid: string, entry: PodEntry): void {
    if (entry.running || stopped) return;
    cancelTimers(entry);
    entry.running = write(uid, entry).finally(() => {
      entry.running = undefined;
      if (entry.dirty && entries.get(uid) === entry && !entry.cancelRetry) schedule(uid, entry);
    });
  }

  function schedule(uid: string, entry: PodEntry): void {
    if (!canWait(entry.wanted, entry.pod.status)) return pump(uid, entry);
    if (entry.running || stopped) return;
    entry.cancelDelay ??= world.clock.after(creationDelayMs, () => pump(uid, entry));
  }

  async function write(uid: string, entry: PodEntry): Promise<void> {
    entry.dirty = false;
    const wanted = keepFinalStates(entry.wanted, entry.pod);
    const status = { ...mergeConditions(wanted, entry.pod.status), ...fieldsOfOthers(entry.pod.status) };
    if (semanticallyEqual(entry.pod.status ?? {}, status) || isSent(entry, status)) {
      entry.refusal = undefined;
      return;
    }
    try {
      const answer = await client.update(resourceReferences.pods, { ...entry.pod, status }, { subresource: "status" });
      keepNewest(entry, answer);
      entry.sent = { status, answer: answer.status };
      entry.attempts = 0;
      entry.refusal = undefined;
      options.onWritten(answer);
    } catch (error) {
      if (isReason(error, "NotFound")) return void entries.delete(uid);
      entry.dirty = true;
      if (isReason(error, "Conflict")) return reread(uid, entry);
      entry.refusal = isStatusRejected(error) ? error.message : undefined;
      world.log[isOffline(client) ? "debug" : "warn"]("failed to write a pod status", {
        pod: entry.pod.metadata.name,
        error,
      });
      retryLater(uid, entry);
    }
  }

  async function reread(uid: string, entry: PodEntry): Promise<void> {
    const { name, namespace } = entry.pod.metadata;
    try {
      const fresh = await client.get(resourceReferences.pods, { name, namespace });
      // A different UID means that the pod is gone and a new one has its name.
      if (fresh.metadata.uid === uid) keepNewest(entry, fresh);
      else entries.delete(uid);
    } catch (error) {
      if (isReason(error, "NotFound")) entries.delete(uid);
      else retryLater(uid, entry);
    }
  }

  function retryLater(uid: string, entry: PodEntry): void {
    const delayMs = backoffMs(backoff, entry.attempts++, world.random);
    entry.cancelRetry = world.clock.after(delayMs, () => {
      entry.cancelRetry = undefined;
      entry.attempts = Math.min(entry.attempts, 10);
      if (entries.get(uid) === entry) pump(uid, entry);
    });
  }

  return {
    set(pod, status) {
      const uid = pod.metadata.uid;
      let entry = entries.get(uid);
      if (!entry) {
        entry = {
          pod,
          wanted: status,
          sent: undefined,
          running: undefined,
          dirty: false,
          attempts: 0,
          cancelRetry: undefined,
          cancelDelay: undefined,
        };
        entries.set(uid, entry);
      }
      keepNewest(entry, pod);
      entry.wanted = status;
      entry.dirty = true;
      schedule(uid, entry);
    },
    async written(podUid) {
      const isOpen = (entry: PodEntry | undefined) => entry && (entry.running || entry.dirty);
      for (let entry = entries.get(podUid); isOpen(entry) && !stopped; entry = entries.get(podUid)) {
        if (entry!.running) await entry!.running;
        else await new Promise<void>((resolve) => void world.clock.after(backoff.initialMs, resolve));
      }
    },
    forget(podUid) {
      const entry = entries.get(podUid);
      if (entry) cancelTimers(entry);
      entries.delete(podUid);
    },
    problems: () =>
      [...entries.values()]
        .filter(({ refusal, attempts }) => refusal !== undefined && attempts > quietAttemptsMax)
        .map(({ pod, refusal }) => ({
          code: "NodeAgentDegraded",
          detail: `The API shows an old status of the pod ${keyOf(pod)}, because it rejects the new one: ${refusal}`,
          remedy: "If the message names an admission policy or a webhook, exempt pods/status from it, or remove it.",
        })),
    async stop() {
      stopped = true;
      const writing = [...entries.values()].map(({ running }) => running);
      for (const entry of entries.values()) cancelTimers(entry);
      entries.clear();
      await Promise.all(writing);
    },
  };
}

/** A failing webhook causes a 500. Other codes mean that the servers are busy or down, which is reported separately. */
export const isStatusRejected = (error: unknown): error is ApiError =>
  error instanceof ApiError && [400, 403, 422, 500].includes(error.code);

/**
 * Init containers rerun in a new sandbox, but under `OnFailure` the API server rejects a status that shows the rerun.
 * Such a container reports its last termination instead, so that the rest of the status is accepted.
 */
function keepFinalStates(wanted: PodStatus, pod: Pod): PodStatus {
  if (wanted.initContainerStatuses === undefined) return wanted;
  const mayRestart = restartPredicateOf(pod);
  const initContainerStatuses = wanted.initContainerStatuses.map((status) => {
    const stored = reportedStatus(pod, status.name);
    if (status.state?.terminated || !stored?.state?.terminated || mayRestart(stored)) return status;
    return { ...status, started: false, state: status.lastState?.terminated ? status.lastState : stored.state };
  });
  return { ...wanted, initContainerStatuses };
}

/**
 * Write responses and watch events can arrive out of order. An older copy would hide a change that the kubelet must
 * correct.
 */
function keepNewest(entry: PodEntry, pod: Pod): void {
  if (podResourceVersion(pod) >= podResourceVersion(entry.pod)) entry.pod = pod;
}

function cancelTimers(entry: PodEntry): void {
  entry.cancelRetry?.();
  entry.cancelDelay?.();
  entry.cancelRetry = entry.cancelDelay = undefined;
}

const creationReasons: ReadonlySet<string | undefined> = new Set(["ContainerCreating", "PodInitializing"]);

/**
 * A new pod IP is never delayed, because other nodes' NetworkPolicies need the address before the pod sends its first
 * packet.
 */
function canWait(wanted: PodStatus, current: PodStatus | undefined): boolean {
  const { phase, podIP, initContainerStatuses = [], containerStatuses = [] } = wanted;
  const containers = [...initContainerStatuses, ...containerStatuses];
  return (
    phase === "Pending" &&
    podIP === current?.podIP &&
    containers.length > 0 &&
    containers.every(({ state }) => creationReasons.has(state?.waiting?.reason))
  );
}

/**
 * The server may normalize or mutate a status. Returns true if this status was already sent and the stored form is
 * unchanged, so that it is not resent forever.
 */
function isSent({ pod, sent }: PodEntry, status: PodStatus): boolean {
  return (
    sent !== undefined &&
    semanticallyEqual(sent.status, status) &&
    semanticallyEqual(sent.answer ?? {}, pod.status ?? {})
  );
}

/** The scheduler and controllers own these fields, and the pod copy from which a status was computed may lack them. */
function fieldsOfOthers(current: PodStatus = {}): PodStatus {
  const { nominatedNodeName, resourceClaimStatuses, extendedResourceClaimStatus } = current;
  return { nominatedNodeName, resourceClaimStatuses, extendedResourceClaimStatus };
}

/** Resource versions of one resource can be compared as numbers (KEP-5504). */
export const podResourceVersion = (pod: Pod): bigint => BigInt(pod.metadata.resourceVersion || "0");

/**
 * Preserves other clients' conditions, and the transition times of unchanged conditions. `wanted` may be based on a
 * stale copy of the pod. Without this merge, two copies with different times would overwrite each other forever.
 */
export function mergeConditions(wanted: PodStatus, current: PodStatus | undefined): PodStatus {
  const before = new Map((current?.conditions ?? []).map((condition) => [condition.type, condition]));
  const own = (wanted.conditions ?? []).map((condition) => {
    const { status, lastTransitionTime } = before.get(condition.type) ?? {};
    before.delete(condition.type);
    return status === condition.status ? { ...condition, lastTransitionTime } : condition;
  });
  for (const type of transientConditions) before.delete(type);
  return { ...wanted, conditions: [...own, ...before.values()] };
}
