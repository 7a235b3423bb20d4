/**
 * Decides when to compact the store's history. The compaction itself goes through the log like any write.
 *
 * The `age` policy keeps every version that was current within the last `keepMs`. It samples the revision periodically
 * and compacts to the newest sample that is old enough. No timer runs while the store is idle. Under any policy, half
 * of the history is compacted when it uses too much memory.
 */
import type { Cancel, Clock } from "#lib/base/index.ts";

export type CompactionPolicy =
  | { readonly type: "age"; readonly keepMs: number }
  | { readonly type: "revisions"; readonly keep: number }
  | { readonly type: "never" };

/** kube-apiserver compacts etcd in the same way. */
export const compactionPolicyDefault: CompactionPolicy = { type: "age", keepMs: 5 * 60_000 };

/** Samples per `keepMs`. History is kept up to one sampling interval longer than required. */
const recordsPerAge = 5;
/** Slack for the `revisions` policy, as a fraction of `keep`, so that not every write triggers a compaction. */
const revisionSlackShare = 0.1;
/** The history is in memory, so half of it is compacted when its values exceed this many bytes. */
const historyBytesMax = 128 * 1024 * 1024;
/** Minimum revisions between memory-triggered compactions, which take time to apply. */
const revisionsBetweenRequests = 64;

export class Compactor {
  readonly #clock: Clock;
  readonly #policy: CompactionPolicy;
  readonly #compact: (revision: number) => void;
  readonly #records: { readonly revision: number; readonly atMs: number }[] = [];
  #revision = 0;
  #compactRevision = 0;
  #askedAt = 0;
  #timer: Cancel | undefined;

  /** `compact` may fail. It is called again later with a newer revision. */
  constructor(clock: Clock, policy: CompactionPolicy, compact: (revision: number) => void) {
    this.#clock = clock;
    this.#policy = policy;
    this.#compact = compact;
  }

  /** Call after applying entries. See `Store` for `historyBytes`. */
  applied(revision: number, compactRevision: number, historyBytes = 0): void {
    this.#revision = revision;
    this.#compactRevision = compactRevision;
    if (historyBytes > historyBytesMax) this.#halve();
    if (this.#policy.type === "age") this.#arm(this.#policy.keepMs);
    if (this.#policy.type !== "revisions") return;
    const { keep } = this.#policy;
    if (revision - Math.max(1, compactRevision) > keep * (1 + revisionSlackShare)) this.#request(revision - keep);
  }

  close(): void {
    this.#timer?.();
    this.#timer = undefined;
  }

  #arm(keepMs: number): void {
    if (this.#timer !== undefined || this.#revision <= Math.max(1, this.#compactRevision)) return;
    // Follows the wall clock, to share a file system journal commit with other periodic writes.
    const intervalMs = keepMs / recordsPerAge;
    this.#timer = this.#clock.after(intervalMs - (this.#clock.now() % intervalMs), () => {
      this.#timer = undefined;
      this.#record(keepMs);
      this.#arm(keepMs);
    });
  }

  #record(keepMs: number): void {
    const now = this.#clock.monotonicMs();
    this.#records.push({ revision: this.#revision, atMs: now });
    const old = this.#records.findLastIndex(({ atMs }) => atMs <= now - keepMs);
    if (old < 0) return;
    const [newest] = this.#records.splice(0, old + 1).slice(-1);
    this.#request(newest!.revision);
  }

  #halve(): void {
    if (this.#revision < this.#askedAt + revisionsBetweenRequests && this.#askedAt > 0) return;
    this.#askedAt = this.#revision;
    this.#request(Math.ceil((Math.max(1, this.#compactRevision) + this.#revision) / 2));
  }

  #request(revision: number): void {
    if (revision > this.#compactRevision) {
      // Set optimistically to avoid duplicate requests. `applied` corrects the value if the compaction fails.
      this.#compactRevision = revision;
      this.#compact(revision);
    }
  }
}
