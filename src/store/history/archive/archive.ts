/**
 * The history file: a SQLite database with every retained version of every key. All calls are synchronous, so it runs
 * on a dedicated thread (worker.ts).
 *
 * The newest version of a key is stored in full, and each older version as a delta from the next newer one. A small
 * change therefore costs a few dozen bytes, and the oldest versions can be pruned without rewriting the rest.
 */
import { Database } from "bun:sqlite";
import { checkFormat, formatVersions, Retention } from "#lib/base/index.ts";
import type {
  TimestampedRevision,
  HistoryKeyValue,
  HistoryRangeRequest,
  HistoryRangeResponse,
  HistoryVersion,
  VersionsRequest,
  PointInTime,
} from "#store/mvcc/index.ts";
import { compress, decompress } from "./compress.ts";

/** A version list is truncated once it exceeds this size. */
const versionsBytesMax = 16 * 1024 * 1024;

export interface ArchivedChange {
  readonly key: string;
  readonly revision: number;
  /** The value is undefined if the key was deleted. */
  readonly value: Uint8Array | undefined;
}

/**
 * Followed by the SHA-256 of a key. Writing this ConfigMap purges the key's history. It stays in the store, so that a
 * server that was down obeys it too.
 */
const purgePrefix = "/registry/configmaps/kube-system/history-purge.";

type PurgeRequest = Pick<ArchivedChange, "key" | "revision">;

export interface ArchiveLimits {
  readonly ageMsMax: number;
  readonly bytesMax: number;
}

export type ResolvedRevision =
  | { readonly type: "moment"; readonly moment: TimestampedRevision }
  /** `oldest` is the first readable moment after the requested one. */
  | { readonly type: "tooOld" | "gap"; readonly oldest: TimestampedRevision | undefined };

/** Maximum length of a delta chain, after which a version is stored in full. */
const stepsMax = 32;
/** Keys pruned per `maintain` step. */
const sweepKeys = 500;
/** Fraction of revisions pruned when the file is too large. */
const shareDeleted = 0.1;
const pagesFreedAtOnce = 1_000;

const schema = `
  CREATE TABLE owner (cluster TEXT NOT NULL);
  -- Every key with its newest version, whole. value: NULL for a deletion. steps: differences in a row before this version.
  CREATE TABLE keys (
    id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, revision INTEGER NOT NULL, steps INTEGER NOT NULL, value BLOB
  );
  CREATE TABLE older (
    key INTEGER NOT NULL, revision INTEGER NOT NULL, isWhole INTEGER NOT NULL, value BLOB, PRIMARY KEY (key, revision)
  ) WITHOUT ROWID;
  -- The last revision of each millisecond in which something changed.
  CREATE TABLE moments (timeMs INTEGER PRIMARY KEY, revision INTEGER NOT NULL UNIQUE);
  -- Between these moments the changes are unknown.
  CREATE TABLE gaps (fromRevision INTEGER, fromMs INTEGER, toRevision INTEGER, toMs INTEGER);
`;

/** `HistoryVersion.lastKnownRevision` of a row in `older`. Everything before the oldest moment counts as a gap. */
const lastKnownRevisionSql = `(
  SELECT max(older.revision, CASE WHEN next <= (SELECT min(revision) FROM moments) THEN 0 ELSE coalesce(
    (SELECT fromRevision FROM gaps WHERE fromRevision < next AND next <= toRevision), next - 1
  ) END)
  FROM (SELECT coalesce(
    (SELECT min(revision) FROM older n WHERE n.key = older.key AND n.revision > older.revision),
    (SELECT revision FROM keys WHERE id = older.key)
  ) AS next)
)`;

interface KeyRow {
  readonly id: number;
  readonly key: string;
  readonly revision: number;
  readonly steps: number;
  readonly value: Uint8Array | null;
}

interface OlderRow {
  readonly revision: number;
  readonly isWhole: number;
  readonly value: Uint8Array | null;
}

type VersionRow = OlderRow & Pick<HistoryVersion, "lastKnownRevision">;

interface MomentRow {
  readonly revision: number;
  readonly timeMs: number;
}

export class HistoryArchive {
  readonly #db: Database;
  readonly #cluster: string;
  readonly #limits: ArchiveLimits;
  readonly #retention: Retention;
  /** ID of the last key that `maintain` has pruned. Undefined once the sweep is complete. */
  #sweptKey: number | undefined = 0;

  /**
   * `path` may be `:memory:`. A file from another cluster is emptied. Throws if the file is corrupt, or has a format
   * that this binary cannot read, in which case it is left as it is.
   */
  constructor(path: string, cluster: string, limits: ArchiveLimits) {
    this.#cluster = cluster;
    this.#limits = limits;
    this.#retention = new Retention({ monotonicMs: () => performance.now() }, limits.ageMsMax);
    this.#db = new Database(path);
    try {
      this.#prepare(path);
    } catch (error) {
      // An open handle would keep the file locked.
      this.#db.close();
      throw error;
    }
  }

  #prepare(path: string): void {
    // Otherwise SQLite memory-maps a file, and the kernel kills the process when the disk is full.
    this.#db.run("PRAGMA locking_mode = EXCLUSIVE");
    const version = this.#number("PRAGMA user_version");
    if (version !== 0) checkFormat("history", path, version);
    this.#db.run("PRAGMA auto_vacuum = INCREMENTAL");
    this.#db.run("PRAGMA journal_mode = WAL");
    // Only checkpoints are synced. Transactions lost in a power failure are reread from the store.
    this.#db.run("PRAGMA synchronous = NORMAL");
    this.#db.run("PRAGMA wal_autocheckpoint = 4000");
    if (version === 0) this.#begin();
    else if (!this.#isOwn(this.#cluster)) this.clear();
    this.#db.run("CREATE TEMP TABLE listed (key INTEGER PRIMARY KEY)");
  }

  get newest(): TimestampedRevision | undefined {
    return this.#moment("SELECT * FROM moments ORDER BY revision DESC LIMIT 1");
  }

  get oldest(): TimestampedRevision | undefined {
    return this.#moment("SELECT * FROM moments ORDER BY revision LIMIT 1");
  }

  /** Returns the size of the file without its free pages. */
  get bytes(): number {
    const pages = this.#number("PRAGMA page_count") - this.#number("PRAGMA freelist_count");
    return pages * this.#number("PRAGMA page_size");
  }

  /** Returns the objects changed after `revision`, such as `configmaps/default/a`. Excludes Events. */
  changedAfter({ revision, limit }: { readonly revision: number; readonly limit: number }): readonly string[] {
    return this.#db
      .query<{ key: string }, [number, number]>(
        "SELECT key FROM keys WHERE revision > ? AND key NOT LIKE '%/events/%' ORDER BY revision LIMIT ?",
      )
      .all(revision, limit)
      .map(({ key }) => key.replace(/^\/registry\//, ""));
  }

  /** Deletes everything. */
  clear(): void {
    const tables = this.#db
      .query<{ name: string }, []>("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'")
      .all();
    for (const { name } of tables) this.#db.run(`DROP TABLE ${name}`);
    this.#begin();
  }

  close(): void {
    this.#db.close();
  }

  /** `changes` must be sorted by revision. Changes that are already recorded are ignored. */
  append(changes: readonly ArchivedChange[], moments: readonly TimestampedRevision[]): void {
    this.#db.transaction(() => {
      for (const change of changes) this.#add(change);
      for (const moment of moments) this.#note(moment);
      this.#purge(changes.filter(({ key, value }) => value && key.startsWith(purgePrefix)));
    })();
  }

  /** Adds one page of a listing of all keys at one revision. A listing ends a gap, or begins the history. */
  addListed(listed: readonly HistoryKeyValue[]): void {
    this.#db.transaction(() => {
      for (const { key, value, modRevision } of listed) {
        const id = this.#add({ key, value, revision: modRevision });
        this.#db.query("INSERT OR IGNORE INTO listed VALUES (?)").run(id);
      }
    })();
  }

  /** Completes a listing taken at `moment`. Keys that were not listed are recorded as deleted. */
  endListing(moment: TimestampedRevision): void {
    this.#db.transaction(() => {
      const { newest } = this;
      const missing = this.#db
        .query<{ key: string }, []>("SELECT key FROM keys WHERE value IS NOT NULL AND id NOT IN listed")
        .all();
      for (const { key } of missing) this.#add({ key, revision: moment.revision, value: undefined });
      if (newest !== undefined && newest.revision < moment.revision) {
        const gap = [newest.revision, newest.timeMs, moment.revision, moment.timeMs] as const;
        this.#db.query("INSERT INTO gaps VALUES (?, ?, ?, ?)").run(...gap);
      }
      this.#note(moment);
      this.#db.run("DELETE FROM listed");
      const requests = "SELECT key, revision FROM keys WHERE key GLOB ? AND value IS NOT NULL";
      this.#purge(this.#db.query<PurgeRequest, [string]>(requests).all(`${purgePrefix}*`));
    })();
  }

  resolve(at: PointInTime): ResolvedRevision {
    const gap = this.#moment(
      "revision" in at
        ? "SELECT toRevision AS revision, toMs AS timeMs FROM gaps WHERE fromRevision < ?1 AND toRevision > ?1"
        : "SELECT toRevision AS revision, toMs AS timeMs FROM gaps WHERE fromMs < ?1 AND toMs > ?1",
      "revision" in at ? at.revision : at.timeMs,
    );
    if (gap) return { type: "gap", oldest: gap };
    const { oldest } = this;
    if ("timeMs" in at) {
      const moment = this.#moment("SELECT * FROM moments WHERE timeMs <= ? ORDER BY timeMs DESC LIMIT 1", at.timeMs);
      return moment ? { type: "moment", moment } : { type: "tooOld", oldest };
    }
    const { revision } = at;
    if (!oldest || revision < oldest.revision) return { type: "tooOld", oldest };
    return { type: "moment", moment: { revision, timeMs: this.#timeOf(revision) } };
  }

  range({ key, rangeEnd, revision = 0, limit = 0 }: HistoryRangeRequest): HistoryRangeResponse {
    const at = revision || (this.newest?.revision ?? 0);
    const rows = this.#db
      .query<{ id: number; key: string; revision: number; isThere: number }, [string, string]>(
        "SELECT id, key, revision, value IS NOT NULL AS isThere FROM keys WHERE key >= ? AND key < ? ORDER BY key",
      )
      .iterate(key, rangeEnd ?? `${key}\0`);
    const kvs: HistoryKeyValue[] = [];
    let count = 0;
    for (const row of rows) {
      const then = row.revision <= at ? row : this.#olderAt(row.id, at);
      if (!then?.isThere) continue;
      if (limit === 0 || count < limit) {
        kvs.push({ key: row.key, value: this.#valueAt(row.id, then.revision), modRevision: then.revision });
      }
      count++;
    }
    return { kvs, count, more: kvs.length < count, revision: at };
  }

  /** Returns a key's versions, newest first. */
  versions({ key, limit, until = Infinity }: VersionsRequest): readonly HistoryVersion[] {
    const newest = this.#find(key);
    if (newest === undefined) return [];
    const older = this.#db
      .query<VersionRow, [number]>(
        `SELECT *, ${lastKnownRevisionSql} AS lastKnownRevision FROM older WHERE key = ? ORDER BY revision DESC`,
      )
      .iterate(newest.id);
    const versions: HistoryVersion[] = [];
    let bytes = 0;
    let later: Uint8Array | undefined;
    const add = ({ revision, isWhole, value: stored, lastKnownRevision }: VersionRow): void => {
      const value = (later = stored === null ? undefined : decompress(stored, isWhole ? undefined : later));
      if (revision > until) return;
      versions.push({ revision, timeMs: this.#timeOf(revision), value, lastKnownRevision });
      bytes += value?.length ?? 0;
    };
    add({ ...newest, isWhole: 1, lastKnownRevision: Infinity });
    for (const row of older) {
      if (versions.length >= limit || bytes > versionsBytesMax) break;
      add(row);
    }
    return versions;
  }

  /**
   * Runs one pruning step, and returns true if there is more to do. Throws `ArchiveTooLargeError` if the current versions alone
   * exceed the size limit.
   */
  maintain(nowMs: number): boolean {
    if (this.#sweptKey === undefined) {
      const floor = this.#oldestToKeep(nowMs);
      if (floor === undefined) return this.#freePages();
      this.#db.query("DELETE FROM moments WHERE revision < ?").run(floor);
      this.#db.query("DELETE FROM gaps WHERE toRevision <= ?").run(floor);
      this.#sweptKey = 0;
    }
    this.#sweep(this.#sweptKey);
    return true;
  }

  // --- Writing

  #add({ key, revision, value }: ArchivedChange): number {
    const last = this.#find(key);
    const compressed = value ? compress(value) : null;
    if (last === undefined) {
      const insert = this.#db.query("INSERT INTO keys (key, revision, steps, value) VALUES (?, ?, 0, ?)");
      return Number(insert.run(key, revision, compressed).lastInsertRowid);
    }
    if (last.revision >= revision) return last.id;
    const isWhole = !last.value || !value || last.steps === stepsMax - 1;
    this.#db
      .query("INSERT INTO older (key, revision, isWhole, value) VALUES (?, ?, ?, ?)")
      .run(last.id, last.revision, Number(isWhole), isWhole ? last.value : compress(decompress(last.value), value));
    this.#db
      .query("UPDATE keys SET revision = ?, steps = ?, value = ? WHERE id = ?")
      .run(revision, isWhole ? 0 : last.steps + 1, compressed, last.id);
    return last.id;
  }

  #note({ timeMs, revision }: TimestampedRevision): void {
    this.#db.query("INSERT OR REPLACE INTO moments (timeMs, revision) VALUES (?, ?)").run(timeMs, revision);
  }

  // --- Reading

  #find(key: string): KeyRow | undefined {
    return this.#db.query<KeyRow, [string]>("SELECT * FROM keys WHERE key = ?").get(key) ?? undefined;
  }

  #olderAt(key: number, revision: number) {
    return this.#db
      .query<{ revision: number; isThere: number }, [number, number]>(
        `SELECT revision, value IS NOT NULL AS isThere FROM older WHERE key = ? AND revision <= ?
         ORDER BY revision DESC LIMIT 1`,
      )
      .get(key, revision);
  }

  /** Starts from the nearest newer full version, and applies the deltas back to `revision`. */
  #valueAt(key: number, revision: number): Uint8Array {
    const compressed: Uint8Array[] = [];
    const older = this.#db
      .query<OlderRow, [number, number]>("SELECT * FROM older WHERE key = ? AND revision >= ? ORDER BY revision")
      .iterate(key, revision);
    let isWhole = false;
    for (const each of older) {
      compressed.push(each.value!);
      isWhole = each.isWhole === 1;
      if (isWhole) break;
    }
    if (!isWhole) compressed.push(this.#db.query<KeyRow, [number]>("SELECT * FROM keys WHERE id = ?").get(key)!.value!);
    return compressed.reduceRight<Uint8Array | undefined>((newer, each) => decompress(each, newer), undefined)!;
  }

  #timeOf(revision: number): number {
    const next = this.#moment("SELECT * FROM moments WHERE revision >= ? ORDER BY revision LIMIT 1", revision);
    return (next ?? this.newest)?.timeMs ?? 0;
  }

  #moment(sql: string, ...values: readonly number[]): TimestampedRevision | undefined {
    const row = this.#db.query<MomentRow, number[]>(sql).get(...values);
    return row ? { revision: row.revision, timeMs: row.timeMs } : undefined;
  }

  #number(sql: string): number {
    return Number(Object.values(this.#db.query<Record<string, number>, []>(sql).get() ?? {})[0] ?? 0);
  }

  // --- Deleting old versions

  /** Returns the oldest revision to keep, or undefined if nothing has to be deleted. */
  #oldestToKeep(nowMs: number): number | undefined {
    const { oldest, newest } = this;
    if (!oldest || !newest) return undefined;
    const byAge = this.#moment(
      "SELECT * FROM moments WHERE timeMs <= ? ORDER BY timeMs DESC LIMIT 1",
      // A state ages from the time at which the next one replaced it.
      this.#retention.cutoffMs(nowMs, this.#timeOf(oldest.revision + 1)),
    );
    if (byAge && byAge.revision > oldest.revision) return byAge.revision;
    if (this.bytes <= this.#limits.bytesMax) return undefined;
    if (oldest.revision === newest.revision) throw new ArchiveTooLargeError();
    const share = Math.ceil((newest.revision - oldest.revision) * shareDeleted);
    const next = this.#moment(
      "SELECT * FROM moments WHERE revision >= ? ORDER BY revision LIMIT 1",
      oldest.revision + share,
    );
    return (next ?? newest).revision;
  }

  /** Deletes versions that were replaced before the oldest moment, and keys that were deleted before it. */
  #sweep(from: number): void {
    const floor = this.oldest?.revision ?? 0;
    const to = this.#number(
      `SELECT max(id) FROM (SELECT id FROM keys WHERE id > ${from} ORDER BY id LIMIT ${sweepKeys})`,
    );
    if (to === 0) {
      this.#sweptKey = undefined;
      return;
    }
    this.#db.transaction(() => this.#deleteReplaced(from, to, floor))();
    this.#sweptKey = to;
  }

  #deleteReplaced(from: number, to: number, floor: number): void {
    this.#db
      .query(
        `DELETE FROM older WHERE key > ?1 AND key <= ?2 AND revision <= ?3 AND (value IS NULL OR ${lastKnownRevisionSql} < ?3)`,
      )
      .run(from, to, floor);
    this.#db
      .query("DELETE FROM keys WHERE id > ? AND id <= ? AND value IS NULL AND revision <= ?")
      .run(from, to, floor);
  }

  /** Deletes the versions that were replaced before each request, or may have been. */
  #purge(requests: readonly PurgeRequest[]): void {
    if (requests.length === 0) return;
    const revisions = new Map(requests.map(({ key, revision }) => [key.slice(purgePrefix.length), revision]));
    for (const { id, key } of this.#db.query<{ id: number; key: string }, []>("SELECT id, key FROM keys").all()) {
      const floor = revisions.get(Bun.SHA256.hash(key, "hex"));
      if (floor !== undefined) this.#deleteReplaced(id - 1, id, floor);
    }
  }

  /** Returns free pages of the file to the file system. */
  #freePages(): boolean {
    if (this.#number("PRAGMA freelist_count") < pagesFreedAtOnce) return false;
    this.#db.run(`PRAGMA incremental_vacuum(${pagesFreedAtOnce})`);
    return true;
  }

  // --- A new file

  #isOwn(cluster: string): boolean {
    return this.#db.query<{ cluster: string }, []>("SELECT cluster FROM owner").get()?.cluster === cluster;
  }

  #begin(): void {
    this.#db.transaction(() => {
      this.#db.run(schema);
      this.#db.query("INSERT INTO owner VALUES (?)").run(this.#cluster);
      this.#db.run(`PRAGMA user_version = ${formatVersions.history.writes}`);
    })();
  }
}

/** The current versions alone exceed the file's size limit. */
export class ArchiveTooLargeError extends Error {
  override readonly name = "ArchiveTooLargeError";
  constructor() {
    super("the latest object versions alone exceed the history size limit");
  }
}
