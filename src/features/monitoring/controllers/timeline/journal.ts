/** The timeline's entries, and the rules that merge and bound them. Pure. */
import { formatTime, parseTime } from "#api/index.ts";
import { effectRankOf, type Problem } from "#api/problems/index.ts";
import { equalJson, fairOrder } from "#lib/base/index.ts";
import { isFlapping } from "../../api/flapping.ts";
import { entryEndMs, type TimelineRecord } from "../../api/timeline-record.ts";
import type { TimelineEntry } from "../../api/timeline.ts";

export interface ProblemObservation {
  readonly nowMs: number;
  /** A new problem cannot have begun before this, whatever its object claims. */
  readonly earliestMs: number;
  /** Returns whether a problem that is no longer reported might still exist. */
  readonly isUnknown: (problem: Problem) => boolean;
  readonly isRestricted: (problem: Problem) => boolean;
}

const minuteMs = 60_000;
export const retentionMs = 8 * 24 * 60 * minuteMs;
export const journalBytesMax = 1_500_000;
/** Every record is charged at least this much, which limits their number to 3,000. */
const recordBytesMin = 500;
/** Ongoing problems are never evicted, so they have their own limits. The namespaces together are one scope. */
const ongoingMax = { perOwner: 50, perScope: 300 } as const;
/** A problem that returns this soon continues its entry. After a restart, nodes need time to report again. */
const continuationMs = 90_000;
/** Longer than the kubelet's longest restart backoff. */
const crashLoopMs = 15 * minuteMs;
/** A little more than the time between two scans. */
const transientMs = 15_000;
/** Further occurrences of a flapping problem are merged into its last entry. */
const flappingEntriesMax = 3;
/** The end of a discarded range is rounded up to this, so that an overflow does not cause a write per scan. */
const discardStepMs = 10 * minuteMs;
const discardedRangesMax = 100;
const textLengthMax = 300;

export class Journal {
  readonly #namespaceUidOf: (name: string) => string | undefined;
  /** By `keyOf`, oldest first. A changed record is replaced, never mutated. */
  #records = new Map<string, TimelineRecord[]>();
  #lastId: number;
  #bytes = 0;
  #discardedRanges = 0;

  constructor(records: readonly TimelineRecord[], namespaceUidOf: (name: string) => string | undefined) {
    this.#namespaceUidOf = namespaceUidOf;
    this.#lastId = Math.max(0, ...records.map(({ id }) => id));
    this.#keep(records);
  }

  get records(): readonly TimelineRecord[] {
    return [...this.#records.values()].flat();
  }

  /** Infinity if no entry has ended. */
  get oldestEndMs(): number {
    return Math.min(...this.records.map(({ entry }) => entryEndMs(entry)));
  }

  latest(subject: string, namespace: string | undefined): TimelineEntry | undefined {
    return this.#about(subject, namespace).at(-1)?.entry;
  }

  /** Adds or replaces the only entry about `subject`. */
  set(subject: string, entry: TimelineEntry): void {
    const last = this.#about(subject, entry.object.namespace).at(-1);
    if (last) this.#replace(last, entry);
    else this.#append(subject, entry);
  }

  /** Records something that can happen repeatedly. An occurrence that is already covered is ignored. */
  addOccurrence(subject: string, entry: TimelineEntry): void {
    const earlier = this.#about(subject, entry.object.namespace);
    const timeMs = Date.parse(entry.time);
    if (earlier.some((each) => Date.parse(each.entry.time) <= timeMs && timeMs <= entryEndMs(each.entry))) return;
    const last = earlier.at(-1);
    if (
      last &&
      timeMs > entryEndMs(last.entry) &&
      isRepetition(earlier, timeMs, entry.type === "crash" ? crashLoopMs : 0)
    )
      this.#replace(last, { ...last.entry, endTime: entry.time, count: (last.entry.count ?? 1) + 1 });
    else this.#append(subject, entry);
  }

  /** Opens, updates and ends problems. `problems` must have the most severe first. */
  observe(problems: readonly Problem[], observation: ProblemObservation): void {
    const { nowMs, isUnknown } = observation;
    const now = formatTime(nowMs);
    const unseen = new Map(problems.map((problem) => [shorten(problem.id), problem]));
    const ongoing = new Map<string, number>();
    const count = (problem: Problem) => {
      for (const key of [ownerOf(problem), scopeOf(problem)]) ongoing.set(key, (ongoing.get(key) ?? 0) + 1);
    };
    for (const record of this.records) {
      const { entry, subject } = record;
      if (entry.type !== "problem" || entry.endTime !== undefined) continue;
      const problem = unseen.get(subject);
      unseen.delete(subject);
      if (problem) this.#replace(record, withLatest(entry, problem, now));
      if (problem || isUnknown(entry.problem)) count(entry.problem);
      else if (isTransient(entry, nowMs)) this.#keep(this.records.filter((each) => each !== record));
      else this.#replace(record, { ...entry, endTime: now > entry.time ? now : entry.time });
    }
    for (const [subject, problem] of unseen) {
      const free = ongoingMax.perScope - (ongoing.get(scopeOf(problem)) ?? 0);
      // An owner gets no more than a third of what remains, which leaves room for the owners that come later.
      const isFull = (ongoing.get(ownerOf(problem)) ?? 0) >= Math.min(ongoingMax.perOwner, free / 3);
      if (isFull) this.#markDiscarded(problem.object.namespace, nowMs, nowMs);
      else {
        count(problem);
        this.#open(subject, problem, observation);
      }
    }
  }

  /** Deletes the entries that ended by `cutoffMs`, and the entries of deleted namespaces. */
  prune(cutoffMs: number): void {
    const { records } = this;
    const kept = records.filter(
      ({ entry, namespaceUid }) => entryEndMs(entry) > cutoffMs && namespaceUid === this.#uidOf(entry.object.namespace),
    );
    if (kept.length < records.length) this.#keep(kept);
  }

  #open(subject: string, problem: Problem, { nowMs, earliestMs, isRestricted }: ProblemObservation): void {
    const { object, since } = problem;
    const earlier = this.#about(subject, object.namespace);
    const last = earlier.at(-1);
    const startMs = Math.min(nowMs, Math.max(parseTime(since) ?? nowMs, earliestMs));
    if (last?.entry.type === "problem" && isRepetition(earlier, startMs, continuationMs)) {
      const isSame =
        since === undefined ? nowMs - entryEndMs(last.entry) < continuationMs : startMs < entryEndMs(last.entry);
      const count = isSame ? last.entry.count : (last.entry.count ?? 1) + 1;
      return this.#replace(last, { ...withLatest(last.entry, problem, formatTime(nowMs)), endTime: undefined, count });
    }
    // The advice is about the present, and names pods that will be gone.
    const past = { ...problem, command: undefined, remedy: undefined };
    this.#append(subject, { type: "problem", time: formatTime(startMs), object, problem: past }, isRestricted(problem));
  }

  #uidOf(namespace: string | undefined): string | undefined {
    return namespace === undefined ? undefined : this.#namespaceUidOf(namespace);
  }

  #about(subject: string, namespace: string | undefined): readonly TimelineRecord[] {
    const namespaceUid = this.#uidOf(namespace);
    if (namespace !== undefined && namespaceUid === undefined) return [];
    return this.#records.get(keyOf({ subject: shorten(subject), namespaceUid })) ?? [];
  }

  #append(subject: string, entry: TimelineEntry, isRestricted?: boolean): void {
    const { namespace } = entry.object;
    const namespaceUid = this.#uidOf(namespace);
    if (namespace !== undefined && namespaceUid === undefined) return;
    const record = bounded({ id: ++this.#lastId, subject, namespaceUid, isRestricted, entry });
    this.#records.set(keyOf(record), [...this.#about(subject, namespace), record]);
    this.#bytes += bytesOf(record);
    if (this.#bytes > journalBytesMax && entry.type !== "gap") this.#evict();
  }

  #replace(old: TimelineRecord, entry: TimelineEntry): void {
    const record = bounded({ ...old, entry });
    if (equalJson(old, record)) return;
    const records = this.#records.get(keyOf(old))!;
    records[records.indexOf(old)] = record;
    this.#bytes += bytesOf(record) - bytesOf(old);
  }

  #keep(records: readonly TimelineRecord[]): void {
    this.#records = Map.groupBy(
      records.toSorted((a, b) => a.id - b.id),
      keyOf,
    );
    this.#discardedRanges = records.filter(({ subject }) => subject === "discarded").length;
    this.#bytes = records.reduce((sum, record) => sum + bytesOf(record), 0);
  }

  /** Frees a fifth of the space. The largest owner loses first, and of its entries, the oldest about its noisiest object. */
  #evict(): void {
    const { pinned = [], others = [] } = Object.groupBy(this.records, ({ entry, subject }) =>
      entryEndMs(entry) === Infinity || subject === "discarded" ? "pinned" : "others",
    );
    const newestFirst = others.sort((a, b) => entryEndMs(b.entry) - entryEndMs(a.entry));
    const byObject = fairOrder(newestFirst, ({ entry }) => `${ownerOf(entry)}/${entry.object.name}`, bytesOf);
    const byOwner = fairOrder(byObject, ({ entry }) => ownerOf(entry), bytesOf);
    let bytes = pinned.reduce((sum, record) => sum + bytesOf(record), 0);
    const { kept = [], evicted = [] } = Object.groupBy(byOwner, (record) =>
      (bytes += bytesOf(record)) <= journalBytesMax * 0.8 ? "kept" : "evicted",
    );
    this.#keep([...pinned, ...kept]);
    for (const { entry } of evicted)
      this.#markDiscarded(entry.object.namespace, Date.parse(entry.time), entryEndMs(entry));
  }

  /** If too many namespaces have a discarded range of their own, the range is reported for the whole cluster. */
  #markDiscarded(owner: string | undefined, startMs: number, endMs: number): void {
    const subject = "discarded";
    const isSeparate = this.latest(subject, owner) !== undefined || this.#discardedRanges < discardedRangesMax;
    const namespace = isSeparate ? owner : undefined;
    const known = this.latest(subject, namespace);
    if (known === undefined) this.#discardedRanges++;
    else if (Date.parse(known.time) <= startMs && endMs <= entryEndMs(known)) return;
    this.set(subject, {
      type: "gap",
      reason: "discarded",
      object: namespace === undefined ? timelineObject : { kind: "Namespace", name: namespace, namespace },
      time: formatTime(Math.min(startMs, parseTime(known?.time) ?? startMs)),
      endTime: formatTime(Math.ceil(Math.max(endMs, parseTime(known?.endTime) ?? 0) / discardStepMs) * discardStepMs),
    });
  }
}

export const timelineObject = { kind: "Cluster", name: "timeline" } as const;

type ProblemEntry = Extract<TimelineEntry, { type: "problem" }>;

/** Rules that know no start time have no grace period, so a scan can catch an ordinary change halfway. */
const isTransient = ({ time, problem }: ProblemEntry, nowMs: number): boolean =>
  problem.severity === "warning" && problem.since === undefined && Math.abs(nowMs - Date.parse(time)) < transientMs;

/** Keeps the first cause, and the worst severity and effect. */
function withLatest(entry: ProblemEntry, latest: Problem, now: string): ProblemEntry {
  const { problem: first, recoveryTime = now } = entry;
  const effect = effectRankOf(latest.effect) > effectRankOf(first.effect) ? latest.effect : first.effect;
  const severity = latest.severity === "critical" ? latest.severity : first.severity;
  return {
    ...entry,
    problem: { ...first, severity, effect, detail: first.detail ?? latest.detail },
    recoveryTime: effect && !latest.effect ? recoveryTime : undefined,
  };
}

/** Reports whether an occurrence belongs to the last entry, because it follows within `pauseMs` or its subject flaps. */
function isRepetition(earlier: readonly TimelineRecord[], timeMs: number, pauseMs: number): boolean {
  const episodes = earlier.map(({ entry }) => ({ endMs: entryEndMs(entry), count: entry.count }));
  return timeMs - (episodes.at(-1)?.endMs ?? -Infinity) < pauseMs || isFlapping(episodes, timeMs, flappingEntriesMax);
}

/** Returns the tenant or node that can cause entries about the object. */
const ownerOf = ({ object: { kind, name, namespace } }: Pick<Problem, "object">): string =>
  namespace === undefined ? `${kind}/${kind === "Node" ? name : ""}` : `in/${namespace}`;

const scopeOf = ({ object }: Problem): string => (object.namespace === undefined ? "cluster" : "namespaces");

const keyOf = ({ namespaceUid = "", subject }: Pick<TimelineRecord, "namespaceUid" | "subject">): string =>
  `${namespaceUid}/${subject}`;

const bytesOf = (record: TimelineRecord): number =>
  Math.max(recordBytesMin, new TextEncoder().encode(JSON.stringify(record)).length);

/** Shortens all texts, most of which tenants or nodes have written, and drops undefined fields. */
const bounded = (record: TimelineRecord): TimelineRecord =>
  JSON.parse(
    JSON.stringify(record, (_, value: unknown) => (typeof value === "string" ? shorten(value) : value)),
  ) as TimelineRecord;

/** Keeps both ends, because a traceback ends with its error. */
const shorten = (text: string): string =>
  text.length <= textLengthMax
    ? text
    : `${text.slice(0, textLengthMax / 2 - 1)}…${text.slice(-textLengthMax / 2)}`.toWellFormed();
