/**
 * The log in memory:
 *
 *     … dropped │ entries ……………………………………………………
 *               ▲first        ▲applied ▲committed  ▲stable     ▲last
 *
 * Entries up to `stable` are durable on this member. Later ones are handed out for writing and become stable when the
 * caller reports that. The caller drops a prefix that it no longer needs; `dropped` is the last entry of that prefix.
 *
 * Invariants: dropped ≤ applied ≤ committed ≤ last; dropped ≤ stable ≤ last. A committed entry is never replaced. The
 * latest configuration entry determines the current configuration, so truncating the log rolls a change back.
 */
import { assert } from "#lib/base/index.ts";
import type { Configuration, Entry } from "./messages.ts";

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/** Returns whether a log that ends at `left` is at least as up-to-date as one that ends at `right` (§5.4.1). */
export function isAsUpToDate(left: LogPosition, right: LogPosition): boolean {
  return left.term > right.term || (left.term === right.term && left.index >= right.index);
}

interface Change {
  readonly index: number;
  readonly configuration: Configuration;
}

export class RaftLog {
  #dropped: LogPosition;
  #entries: Entry[];
  /** Configuration changes in index order. The first is the configuration at `dropped`. */
  #changes: Change[];
  #committed: number;
  #applied: number;
  #stable: number;

  /** `dropped` is the snapshot that the log continues, with the configuration at that point. `entries` are durable. */
  constructor(dropped: LogPosition, configuration: Configuration, entries: readonly Entry[], committed: number) {
    this.#dropped = dropped;
    this.#changes = [{ index: dropped.index, configuration }];
    this.#entries = [];
    this.#applied = dropped.index;
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, "raft log: entries do not continue each other");
      this.#push(entry);
    }
    this.#stable = this.lastIndex;
    this.#committed = Math.max(dropped.index, committed);
    assert(this.#committed <= this.lastIndex, "raft log: committed entries are missing");
  }

  get firstIndex(): number {
    return this.#dropped.index + 1;
  }
  get lastIndex(): number {
    return this.#dropped.index + this.#entries.length;
  }
  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#dropped.term;
  }
  get committed(): number {
    return this.#committed;
  }
  get applied(): number {
    return this.#applied;
  }
  get stable(): number {
    return this.#stable;
  }

  /** The latest configuration in the log, committed or not. */
  get configuration(): Configuration {
    return this.#changes.at(-1)!.configuration;
  }

  /** Index of the entry that holds the latest configuration. At most `firstIndex - 1` if that entry was dropped. */
  get configurationIndex(): number {
    return this.#changes.at(-1)!.index;
  }

  /** Returns the configuration in effect at `index`, which must not have been dropped. */
  configurationAt(index: number): Configuration {
    const change = this.#changes.findLast((each) => each.index <= index);
    assert(change !== undefined, "raft log: the configuration at a dropped index is unknown");
    return change.configuration;
  }

  /** Returns undefined when the index is dropped or beyond the end. */
  term(index: number): number | undefined {
    if (index === this.#dropped.index) return this.#dropped.term;
    return this.#entry(index)?.term;
  }

  matches(position: LogPosition): boolean {
    return this.term(position.index) === position.term;
  }

  get end(): LogPosition {
    return { index: this.lastIndex, term: this.lastTerm };
  }

  /** Returns entries starting at `index`, up to about `sizeMaxBytes`, but at least one if any exist. */
  slice(index: number, sizeMaxBytes: number, endIndex = this.lastIndex): readonly Entry[] {
    assert(index >= this.firstIndex, "raft log: entries are dropped");
    let end = index;
    for (let size = 0; end <= endIndex; end++) {
      size += this.#entry(end)!.data.length;
      if (size > sizeMaxBytes && end > index) break;
    }
    return this.#entries.slice(index - this.firstIndex, end - this.firstIndex);
  }

  /** Appends entries as leader. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm, "raft log: append out of order");
      this.#push(entry);
    }
  }

  /**
   * Appends the entries that a leader sent after `previous`. Returns false if this log does not contain `previous`.
   * Only a conflicting entry truncates the log, because a delayed message must not remove newer entries.
   */
  accept(previous: LogPosition, entries: readonly Entry[]): boolean {
    if (!this.matches(previous)) return false;
    for (const [i, entry] of entries.entries()) {
      if (entry.index <= this.#dropped.index || this.matches(entry)) continue;
      if (entry.index <= this.lastIndex) this.#truncate(entry.index);
      this.append(entries.slice(i));
      break;
    }
    return true;
  }

  /**
   * Returns the largest index ≤ `index` whose term is ≤ `term`. The arguments describe an entry in another member's
   * log. Above the returned index, the two logs cannot agree.
   */
  agreement(index: number, term: number): LogPosition {
    let at = Math.min(index, this.lastIndex);
    while (at > this.#dropped.index && this.term(at)! > term) at--;
    return { index: at, term: this.term(at) ?? 0 };
  }

  commitTo(index: number): boolean {
    if (index <= this.#committed) return false;
    assert(index <= this.lastIndex, "raft log: committing entries that are missing");
    this.#committed = index;
    return true;
  }

  /** Returns the committed entries up to `endIndex` that have not been returned yet, and marks them applied. */
  takeCommitted(endIndex: number, sizeMaxBytes: number): readonly Entry[] {
    if (this.#applied >= endIndex) return [];
    assert(endIndex <= this.#committed, "raft log: applying what is not committed");
    const entries = this.slice(this.#applied + 1, sizeMaxBytes, endIndex);
    this.#applied = entries.at(-1)!.index;
    return entries;
  }

  unstable(sizeMaxBytes: number): readonly Entry[] {
    return this.#stable === this.lastIndex ? [] : this.slice(this.#stable + 1, sizeMaxBytes);
  }

  /**
   * Marks entries up to `position` as durable. Returns false if they already are, or were replaced during the write.
   */
  stableTo(position: LogPosition): boolean {
    if (position.index <= this.#stable || !this.matches(position)) return false;
    this.#stable = position.index;
    return true;
  }

  /** Drops entries up to `index`, which must have been applied. */
  drop(index: number): void {
    if (index <= this.#dropped.index) return;
    assert(index <= this.#applied && index <= this.#stable, "raft log: dropping entries still needed");
    const dropped = { index, term: this.term(index)! };
    this.#entries.splice(0, index - this.#dropped.index);
    this.#dropped = dropped;
    while (this.#changes.length > 1 && this.#changes[1]!.index <= index) this.#changes.shift();
  }

  /** Replaces the whole log by a snapshot. */
  reset(position: LogPosition, configuration: Configuration): void {
    this.#dropped = { index: position.index, term: position.term };
    this.#entries = [];
    this.#changes = [{ index: position.index, configuration }];
    this.#committed = this.#applied = this.#stable = position.index;
  }

  #push(entry: Entry): void {
    this.#entries.push(entry);
    if (entry.configuration === undefined) return;
    this.#changes.push({ index: entry.index, configuration: entry.configuration });
  }

  #entry(index: number): Entry | undefined {
    return this.#entries[index - this.firstIndex];
  }

  #truncate(from: number): void {
    assert(from > this.#committed, "raft log: replacing a committed entry");
    this.#entries.length = from - this.firstIndex;
    this.#stable = Math.min(this.#stable, from - 1);
    while (this.#changes.at(-1)!.index >= from) this.#changes.pop();
  }
}
