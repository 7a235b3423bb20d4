/**
 * Runs operations that record their progress in `status.phase`, such as restores and volume moves. Each phase is
 * idempotent, so a new leader resumes where the previous one stopped.
 */
import type { Informer, ReconcileResult, ResourceReference } from "#api/client/index.ts";
import { formatTime, type LiveObject, parseTime, semanticallyEqual } from "#api/index.ts";
import { errorMessage, pollDelayMs } from "#lib/base/index.ts";
import { type ControllerContext, type KindControllerImplementation, type Watch, watchChanges } from "../controller.ts";
import { addFinalizer, deleteObject, removeFinalizer, writeStatus } from "./writes.ts";

interface Operation extends LiveObject {
  /** The final phases are `Succeeded` and `Failed`. */
  readonly status?: { readonly phase: string; readonly lastTransitionTime?: string };
}

type StatusOf<T extends Operation> = NonNullable<T["status"]>;

interface Phases<T extends Operation> {
  readonly resource: ResourceReference<T>;
  /** Keeps a deleted operation until it has finished. Without a finalizer, deletion aborts `advance`. */
  readonly finalizer?: string;
  /** Does the remaining work of the current phase, and returns the next status. */
  advance(operation: T, signal: AbortSignal): Promise<StatusOf<T>>;
  /** Returns the status after `advance` has failed. */
  afterError(operation: T, failure: PhaseFailure): StatusOf<T>;
  /** Records the Events for a new status. */
  report(operation: T, next: StatusOf<T>): void;
  pollMs?(next: StatusOf<T>): number;
  /** Returns how long to pause after an error, even if the operation changes meanwhile. */
  backoffMs?(failingMs: number): number;
  /** Returns true to keep an operation that has succeeded and expired. */
  isKept?(operation: T): boolean;
}

export interface PhaseFailure {
  readonly message: string;
  readonly isPermanent: boolean;
  /** Time since the first consecutive error. */
  readonly failingMs: number;
}

/** A failure that no retry can fix. */
export class PermanentError extends Error {
  override readonly name = "PermanentError";
}

const defaultPollMs = 1_000;
/** How long a successful operation is kept. A failed one is kept until the user deletes it. */
const succeededMs = 60 * 60_000;

export function runPhases<T extends Operation>(
  { client, world: { clock } }: Pick<ControllerContext, "client" | "world">,
  informer: Informer<T>,
  phases: Phases<T>,
): KindControllerImplementation<T> {
  const { resource, finalizer } = phases;
  const runs = new LongRunningReconciles();
  /** Monotonic times of the first consecutive error and of the next attempt, by name. */
  const failures = new Map<string, { readonly sinceMs: number; readonly retryAtMs: number }>();

  async function reconcile(_cached: T, name: string): Promise<ReconcileResult> {
    const pauseMs = (failures.get(name)?.retryAtMs ?? 0) - clock.monotonicMs();
    if (pauseMs > 0) return { requeueAfterMs: pauseMs };

    // Bypass the informer, because a completed phase must never run again.
    const operation = await client.get(resource, { name });
    const { metadata, status } = operation;
    if (status?.phase === "Succeeded" || status?.phase === "Failed") return expire(operation);
    if (finalizer && !metadata.deletionTimestamp && !metadata.finalizers?.includes(finalizer)) {
      await addFinalizer(client, resource, operation, finalizer);
      return undefined;
    }

    const next = await runs.run(operation, (signal) => attempt(operation, name, signal));
    const lastTransitionTime = next.phase === status?.phase ? status.lastTransitionTime : formatTime(clock.now());
    // A label that changed during a long phase must not cause a conflict, which would repeat the work.
    const latest = await client.get(resource, { name });
    if (semanticallyEqual(progressOf(latest), progressOf(operation))) {
      await writeStatus(client, resource, latest, { ...next, lastTransitionTime });
      phases.report(operation, next);
    }

    const pollMs = phases.pollMs && !failures.has(name) ? phases.pollMs(next) : defaultPollMs;
    return { requeueAfterMs: pollDelayMs(pollMs, clock.now() - (parseTime(lastTransitionTime) ?? Infinity)) };
  }

  async function attempt(operation: T, name: string, signal: AbortSignal): Promise<StatusOf<T>> {
    try {
      const next = await phases.advance(operation, signal);
      failures.delete(name);
      return next;
    } catch (error) {
      signal.throwIfAborted();
      const nowMs = clock.monotonicMs();
      const sinceMs = failures.get(name)?.sinceMs ?? nowMs;
      const failingMs = nowMs - sinceMs;
      failures.set(name, { sinceMs, retryAtMs: nowMs + (phases.backoffMs?.(failingMs) ?? 0) });
      const isPermanent = error instanceof PermanentError;
      return phases.afterError(operation, { message: errorMessage(error), isPermanent, failingMs });
    }
  }

  async function expire(operation: T): Promise<ReconcileResult> {
    const { metadata, status } = operation;
    if (finalizer) await removeFinalizer(client, resource, operation, finalizer);
    if (status?.phase !== "Succeeded" || metadata.deletionTimestamp) return undefined;
    const leftMs = (parseTime(status.lastTransitionTime) ?? 0) + succeededMs - clock.now();
    if (leftMs > 0) return { requeueAfterMs: leftMs };
    if (phases.isKept?.(operation)) return { requeueAfterMs: succeededMs };
    await deleteObject(client, resource, operation);
    return undefined;
  }

  const forget = (name: string) => void failures.delete(name);
  return { reconcile, watches: [runs.watch(informer)], memories: [{ forget }], stop: () => runs.stop() };
}

/** A phase's result is void if the operation was replaced, canceled or advanced by another leader meanwhile. */
const progressOf = ({ metadata: { uid, deletionTimestamp }, status }: Operation) => ({
  uid,
  deletionTimestamp,
  status,
});

/**
 * Tracks reconciliations that may run for hours, and aborts them when their object is deleted or the controller stops.
 */
export class LongRunningReconciles {
  readonly #stopped = new AbortController();
  /** Keyed by object UID. */
  readonly #runs = new Map<string, AbortController>();

  /** Aborts when the controller stops. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  async run<T>({ metadata }: LiveObject, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const abort = new AbortController();
    this.#runs.set(metadata.uid, abort);
    try {
      return await work(AbortSignal.any([abort.signal, this.stopped]));
    } finally {
      this.#runs.delete(metadata.uid);
    }
  }

  /** Aborts a run when its object is deleted or `isUnwanted` returns true for it. */
  watch<T extends LiveObject>(informer: Informer<T>, isUnwanted: (object: T) => boolean = () => false): Watch {
    return watchChanges(informer, ({ type, object }) => {
      if (type === "deleted" || isUnwanted(object))
        this.#runs.get(object.metadata.uid)?.abort(new Error("the operation was canceled"));
    });
  }

  stop(): void {
    this.#stopped.abort(new Error("the server is no longer the leader"));
  }
}
