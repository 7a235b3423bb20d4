/**
 * The queue of pending pods. Pure; the caller passes in the time.
 *
 * ```
 * active         ready to schedule, by priority and then by arrival
 * backoff        recently rejected but may fit after an event, or the last attempt failed with an error
 * unschedulable  rejected; waits for an event in the `Plugin.events` of a plugin that rejected it
 * ```
 *
 * If no pod is active, pods in backoff are tried immediately, because an idle scheduler has no reason to wait. Backoff
 * after an error is always honored.
 */
import TinyQueue from "tinyqueue";
import { type Backoff, exactBackoffMs } from "#lib/base/index.ts";
import type { ClusterEvent, ClusterEventType } from "../state/cluster-state.ts";
import type { Plugin } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo, PodTemplate } from "../state/pod-template.ts";

export const defaultBackoff: Backoff = { initialMs: 1_000, maxMs: 10_000 };
/** Unschedulable pods are retried after this time even without an event. */
export const unschedulableMaxMs = 5 * 60_000;

interface QueueEntry {
  readonly info: PodInfo;
  readonly priority: number;
  /** Orders pods of the same priority by arrival. */
  readonly sequence: number;
  readonly attempts: number;
  readonly firstAttemptAtMs: number | undefined;
}

interface UnschedulableEntry extends QueueEntry {
  readonly sinceMs: number;
  readonly group: RefusedGroup;
}

/** Unschedulable pods that share a template and were rejected by the same plugins. Events requeue them together. */
interface RefusedGroup {
  readonly template: PodTemplate;
  readonly refusedBy: ReadonlySet<PluginName>;
  readonly members: Set<string>;
}

interface BackoffEntry extends QueueEntry {
  readonly untilMs: number;
  readonly isError: boolean;
}

const always = (): boolean => true;

export class SchedulingQueue {
  readonly #events: ReadonlyMap<PluginName, readonly ClusterEventType[]>;
  readonly #pauses: Backoff;
  readonly #active = new TinyQueue<QueueEntry>([], compareEntries);
  readonly #backoff = new Map<string, BackoffEntry>();
  readonly #unschedulable = new Map<string, UnschedulableEntry>();
  readonly #groups = new Map<PodTemplate, Map<string, RefusedGroup>>();
  /** Groups, by the events that requeue them. */
  readonly #groupsByEvent = new Map<ClusterEventType, Set<RefusedGroup>>();
  /** The valid entries of `#active`, by UID. Other heap entries are stale and are skipped. */
  readonly #activeByUid = new Map<string, QueueEntry>();
  #sequence = 0;
  /** Pods in backoff after a rejection, in the order in which an idle scheduler takes them. */
  readonly #early = new TinyQueue<BackoffEntry>([], compareEntries);
  /** Pods in backoff, by expiry time. */
  readonly #byDue = new TinyQueue<BackoffEntry>([], (a, b) => a.untilMs - b.untilMs);

  constructor(plugins: readonly Plugin[], backoff = defaultBackoff) {
    this.#pauses = backoff;
    this.#events = new Map(plugins.map((each) => [each.name, each.events]));
  }

  get size(): number {
    return this.#activeByUid.size + this.#backoff.size + this.#unschedulable.size;
  }

  get sizes(): Readonly<Record<"active" | "backoff" | "unschedulable", number>> {
    return { active: this.#activeByUid.size, backoff: this.#backoff.size, unschedulable: this.#unschedulable.size };
  }

  /** Activates a pod that is new or has changed in a way that may make it fit. */
  add(info: PodInfo): void {
    const known = this.#take(info.uid);
    this.#activate({
      info,
      priority: info.template.priority,
      sequence: known?.sequence ?? this.#sequence++,
      attempts: known?.attempts ?? 0,
      firstAttemptAtMs: known?.firstAttemptAtMs,
    });
  }

  /** Applies an update that cannot make the pod schedulable, such as a status change. */
  refresh(info: PodInfo): void {
    const { uid } = info;
    const waiting = this.#unschedulable.get(uid);
    const backing = this.#backoff.get(uid);
    if (waiting?.info.template === info.template) this.#unschedulable.set(uid, { ...waiting, info });
    else if (waiting) this.#putWaiting({ ...waiting, info }, waiting.group.refusedBy);
    else if (backing) this.#backOff({ ...backing, info });
    else if (this.#activeByUid.has(uid)) this.add(info);
  }

  delete(uid: string): void {
    this.#take(uid);
  }

  has(uid: string): boolean {
    return this.#activeByUid.has(uid) || this.#backoff.has(uid) || this.#unschedulable.has(uid);
  }

  /** Dequeues a pod regardless of its state, to schedule it together with others. */
  take(uid: string, nowMs: number): QueuedPod | undefined {
    const entry = this.#take(uid);
    return entry && nextAttempt(entry, nowMs);
  }

  pop(nowMs: number): QueuedPod | undefined {
    this.#releaseDue(nowMs);
    const entry = this.#popActive() ?? this.#popEarly();
    return entry && nextAttempt(entry, nowMs);
  }

  /**
   * Call this after a rejection. Decisions are synchronous, so no event can be missed between the decision and this
   * call.
   */
  putUnschedulable(pod: QueuedPod, refusedBy: ReadonlySet<PluginName>, nowMs: number): void {
    this.#putWaiting({ ...this.#entryOf(pod), sinceMs: nowMs }, refusedBy);
  }

  /** Call this after an error. */
  putFailed(pod: QueuedPod, nowMs: number): void {
    const entry = this.#entryOf(pod);
    this.#backOff({ ...entry, untilMs: nowMs + this.#pauseAfter(entry.attempts), isError: true });
  }

  /** Requeues the pods that an event may help. `mayHelp` is called once per group. */
  onEvent(
    event: ClusterEvent,
    nowMs: number,
    mayHelp: (pod: PodInfo, refusedBy: ReadonlySet<PluginName>) => boolean = always,
  ): void {
    for (const group of this.#groupsByEvent.get(event.type) ?? []) {
      const [first] = group.members;
      if (!mayHelp(this.#unschedulable.get(first!)!.info, group.refusedBy)) continue;
      for (const uid of [...group.members]) {
        const entry = this.#unschedulable.get(uid)!;
        this.#removeWaiting(entry);
        this.#requeue(entry, nowMs);
      }
    }
  }

  /** When the next backoff or unschedulable timeout expires, or infinity if there is none. */
  get nextDueMs(): number {
    const [waiting] = this.#unschedulable.values();
    const waitingMs = waiting ? waiting.sinceMs + unschedulableMaxMs : Number.POSITIVE_INFINITY;
    return Math.min(waitingMs, this.#dueBackoff()?.untilMs ?? Number.POSITIVE_INFINITY);
  }

  #entryOf({ info, attempts, sequence, firstAttemptAtMs }: QueuedPod): QueueEntry {
    return { info, attempts, sequence, firstAttemptAtMs, priority: info.template.priority };
  }

  #putWaiting(entry: Omit<UnschedulableEntry, "group">, refusedBy: ReadonlySet<PluginName>): void {
    const { uid, template } = entry.info;
    const known = this.#unschedulable.get(uid);
    if (known) this.#removeWaiting(known);
    const groups = this.#groups.get(template) ?? new Map<string, RefusedGroup>();
    this.#groups.set(template, groups);
    const key = [...refusedBy].sort().join();
    let group = groups.get(key);
    if (!group) {
      groups.set(key, (group = { template, refusedBy, members: new Set() }));
      for (const type of this.#eventsFor(group))
        this.#groupsByEvent.set(type, (this.#groupsByEvent.get(type) ?? new Set()).add(group));
    }
    group.members.add(uid);
    this.#unschedulable.set(uid, { ...entry, group });
  }

  #removeWaiting({ info: { uid }, group }: UnschedulableEntry): void {
    this.#unschedulable.delete(uid);
    group.members.delete(uid);
    if (group.members.size > 0) return;
    const groups = this.#groups.get(group.template)!;
    groups.delete([...group.refusedBy].sort().join());
    if (groups.size === 0) this.#groups.delete(group.template);
    for (const type of this.#eventsFor(group)) this.#groupsByEvent.get(type)!.delete(group);
  }

  #eventsFor({ refusedBy }: RefusedGroup): ReadonlySet<ClusterEventType> {
    return new Set([...refusedBy].flatMap((plugin) => this.#events.get(plugin) ?? []));
  }

  #pauseAfter(attempts: number): number {
    return exactBackoffMs(this.#pauses, attempts - 1);
  }

  #requeue(entry: UnschedulableEntry, nowMs: number): void {
    const untilMs = entry.sinceMs + this.#pauseAfter(entry.attempts);
    if (untilMs > nowMs) this.#backOff({ ...entry, untilMs, isError: false });
    else this.#activate(entry);
  }

  #backOff(entry: BackoffEntry): void {
    this.#backoff.set(entry.info.uid, entry);
    this.#byDue.push(entry);
    if (!entry.isError) this.#early.push(entry);
  }

  #releaseDue(nowMs: number): void {
    for (let entry = this.#dueBackoff(); entry && entry.untilMs <= nowMs; entry = this.#dueBackoff()) {
      this.#backoff.delete(entry.info.uid);
      this.#activate(entry);
    }
    // The map is in the order in which pods became unschedulable.
    for (const entry of this.#unschedulable.values()) {
      if (entry.sinceMs + unschedulableMaxMs > nowMs) break;
      this.#removeWaiting(entry);
      this.#activate(entry);
    }
  }

  /** Returns the pod whose backoff expires first. */
  #dueBackoff(): BackoffEntry | undefined {
    let entry = this.#byDue.peek();
    while (entry && this.#backoff.get(entry.info.uid) !== entry) {
      this.#byDue.pop();
      entry = this.#byDue.peek();
    }
    return entry;
  }

  #activate({ info, priority, sequence, attempts, firstAttemptAtMs }: QueueEntry): void {
    const entry = { info, priority, sequence, attempts, firstAttemptAtMs };
    this.#activeByUid.set(info.uid, entry);
    this.#active.push(entry);
  }

  #popActive(): QueueEntry | undefined {
    for (let entry = this.#active.pop(); entry; entry = this.#active.pop()) {
      if (this.#activeByUid.get(entry.info.uid) !== entry) continue;
      this.#activeByUid.delete(entry.info.uid);
      return entry;
    }
    return undefined;
  }

  #popEarly(): QueueEntry | undefined {
    for (let entry = this.#early.pop(); entry; entry = this.#early.pop()) {
      if (this.#backoff.get(entry.info.uid) !== entry) continue;
      this.#backoff.delete(entry.info.uid);
      return entry;
    }
    return undefined;
  }

  #take(uid: string): QueueEntry | undefined {
    const waiting = this.#unschedulable.get(uid);
    if (waiting) this.#removeWaiting(waiting);
    const entry = this.#activeByUid.get(uid) ?? this.#backoff.get(uid) ?? waiting;
    this.#activeByUid.delete(uid);
    this.#backoff.delete(uid);
    return entry;
  }
}

export interface QueuedPod {
  readonly info: PodInfo;
  /** Includes the current attempt. */
  readonly attempts: number;
  readonly sequence: number;
  /** Start times of the current attempt and the first attempt. */
  readonly attemptAtMs: number;
  readonly firstAttemptAtMs: number;
}

function nextAttempt({ info, attempts, sequence, firstAttemptAtMs }: QueueEntry, nowMs: number): QueuedPod {
  return { info, attempts: attempts + 1, sequence, attemptAtMs: nowMs, firstAttemptAtMs: firstAttemptAtMs ?? nowMs };
}

function compareEntries(a: QueueEntry, b: QueueEntry): number {
  return b.priority - a.priority || a.sequence - b.sequence;
}
