/**
 * Decides when history is compacted. The compaction itself is a command in the log, like any write.
 *
 * The policy `age` keeps everything that was current during the last `keepMs`. It records the revision in intervals and
 * compacts to the newest record that is old enough. While nothing is written, no timer runs. With every policy, half of
 * the history is compacted when it needs too much memory.
 */
import type { Cancel, Clock } from "#lib/base/index.ts";

export type CompactionPolicy =
  | { readonly type: "age"; readonly keepMs: number }
  | { readonly type: "revisions"; readonly keep: number }
  | { readonly type: "never" };

/** kube-apiserver compacts etcd in the same way. */
export const compactionPolicyDefault: CompactionPolicy = { type: "age", keepMs: 5 * 60_000 };

/** This many records are made per `keepMs`. History is kept for up to one interval longer than required. */
const recordsPerAge = 5;
/** With `revisions`, compaction waits for this share more, so that it does not follow every write. */
const revisionSlackShare = 0.1;
/** The history is in memory, so half of it is compacted when its values exceed this many bytes. */
const historyBytesMax = 128 * 1024 * 1024;
/** A compaction takes some time. It is not requested again before this many revisions. */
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

  /** `applied` is called after entries were applied. Store explains `historyBytes`. */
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
    this.#timer = this.#clock.after(keepMs / recordsPerAge, () => {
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
      // The compaction is not requested again meanwhile. `applied` corrects the value if the compaction fails.
      this.#compactRevision = revision;
      this.#compact(revision);
    }
  }
}
