/**
 * Writes core/v1 Events in the background. Recording an event never blocks or throws. Events that cannot be written are
 * logged and dropped.
 */
import { type Draft, isReason, type KubeObject } from "#api/index.ts";
import type { Event, ObjectReference } from "#api/types/core.v1.ts";
import { fairShare, type World } from "#lib/base/index.ts";
import { EventCorrelator, type EventDecision } from "./event-plan.ts";
import { resourceReferences } from "../resources.ts";
import type { Client } from "../types.ts";

export interface EventRecorder {
  event(about: EventSubject, report: EventReport): void;
  /** Resolves when all events reported so far are written or dropped. */
  flush(): Promise<void>;
  stop(): void;
}

/** An object (with kind and apiVersion) or an object reference, which can point to a container with `fieldPath`. */
export type EventSubject = KubeObject | ObjectReference;

export interface EventReport {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
  readonly action?: string;
}

export interface EventRecorderOptions {
  readonly client: Client;
  readonly world: World;
  readonly component: string;
  /** The node name, for components that run on every node. */
  readonly host?: string;
}

/** A longer queue drops a tenth of its events, from the namespaces that have the most. */
const queueSizeMax = 1000;
const attemptsMax = 3;
const retryDelayMs = 200;
const messageLengthMax = 1024;

export function createEventRecorder(options: EventRecorderOptions): EventRecorder {
  const { client, world, component, host } = options;
  const log = world.log.with({ recorder: component });
  const memory = new EventCorrelator();
  let waiting: { readonly reference: ObjectReference; readonly report: EventReport; readonly nowMs: number }[] = [];
  // Start at a random value to avoid name collisions when two recorders report on one object in the same millisecond.
  let sequence = Math.floor(options.world.random.float() * 1_000_000);
  let dropped = 0;
  let running: Promise<void> | undefined;
  let stopped = false;

  async function drain(): Promise<void> {
    for (let next = waiting.shift(); next && !stopped; next = waiting.shift()) {
      const { reference, report, nowMs } = next;
      await attempt(() => write(reference, report, nowMs));
    }
    running = undefined;
  }

  async function attempt(action: () => Promise<void>): Promise<void> {
    for (let count = 1; ; count++) {
      try {
        return await action();
      } catch (error) {
        const isFinal = isReason(error, "Forbidden", "Invalid", "NotFound", "BadRequest", "AlreadyExists");
        if (isFinal || count >= attemptsMax || stopped) {
          // These errors are expected while the namespace is being deleted.
          log[isReason(error, "Forbidden", "NotFound") ? "debug" : "warn"]("dropped an event", { error });
          return;
        }
        await new Promise<void>((resolve) => void world.clock.after(retryDelayMs * count, resolve));
      }
    }
  }

  async function write(reference: ObjectReference, report: EventReport, nowMs: number): Promise<void> {
    const subject = JSON.stringify([
      component,
      reference.kind,
      reference.namespace,
      reference.name,
      reference.uid,
      reference.fieldPath,
    ]);
    const decision = memory.decide({ subject, ...report }, nowMs);
    if (decision.type === "drop") return countDropped();
    if (decision.type === "count" && (await countUp(reference, decision, nowMs))) return;
    await createNew(reference, report, decision, nowMs);
  }

  async function countUp(reference: ObjectReference, decision: EventDecision & { type: "count" }, nowMs: number) {
    const { eventName, count, message, identity, firstTimestamp } = decision;
    const name = { namespace: namespaceOf(reference), name: eventName };
    const patch = { count, message, lastTimestamp: timestamp(nowMs) };
    try {
      await client.patch(resourceReferences.events, name, patch, { type: "merge" });
      memory.remember(identity, { eventName, count, firstTimestamp });
      return true;
    } catch (error) {
      if (!isReason(error, "NotFound")) throw error;
      memory.forget(identity);
      return false;
    }
  }

  async function createNew(
    reference: ObjectReference,
    report: EventReport,
    decision: { readonly identity: string; readonly message: string },
    nowMs: number,
  ): Promise<void> {
    const at = timestamp(nowMs);
    // Upstream names events by the nanoseconds since the epoch, in hex. The sequence number stands in for the
    // sub-millisecond digits.
    const suffix = (BigInt(Math.floor(nowMs)) * 1_000_000n + BigInt(sequence++ % 1_000_000)).toString(16);
    const eventName = `${reference.name}.${suffix}`;
    const event: Draft<Event> = {
      apiVersion: "v1",
      kind: "Event",
      metadata: { name: eventName, namespace: namespaceOf(reference) },
      involvedObject: reference,
      reason: report.reason,
      message: decision.message.slice(0, messageLengthMax),
      source: { component, ...(host ? { host } : {}) },
      firstTimestamp: at,
      lastTimestamp: at,
      count: 1,
      type: report.type,
      ...(report.action ? { action: report.action } : {}),
      reportingComponent: component,
      reportingInstance: host ?? "",
    };
    await client.create(resourceReferences.events, event);
    memory.remember(decision.identity, { eventName, count: 1, firstTimestamp: at });
  }

  function shed(): void {
    const kept = fairShare(waiting, queueSizeMax * 0.9, ({ reference }) => reference.namespace);
    for (let count = kept.length; count < waiting.length; count++) countDropped();
    waiting = kept;
  }

  function countDropped(): void {
    dropped += 1;
    if (dropped === 1 || dropped % 100 === 0) log.info("dropped events over the rate limit", { dropped });
  }

  return {
    event(about, report) {
      if (stopped) return;
      waiting.push({ reference: objectReferenceTo(about), report, nowMs: world.clock.now() });
      if (waiting.length > queueSizeMax) shed();
      running ??= drain();
    },
    async flush() {
      while (running) await running;
    },
    stop() {
      stopped = true;
      waiting.length = 0;
    },
  };
}

/** Returns the reference for `involvedObject`. */
export function objectReferenceTo(about: EventSubject): ObjectReference {
  if (!("metadata" in about)) return about;
  const { metadata, kind, apiVersion } = about;
  return {
    kind,
    apiVersion,
    name: metadata.name,
    ...(metadata.namespace ? { namespace: metadata.namespace } : {}),
    uid: metadata.uid,
    resourceVersion: metadata.resourceVersion,
  };
}

/** Events about cluster-scoped objects are in the namespace `default`. */
function namespaceOf(reference: ObjectReference): string {
  return reference.namespace || "default";
}

/** Formats a metav1.Time, which has whole seconds. */
function timestamp(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
