/**
 * The metrics history on disk. Each row holds all objects of a namespace for one interval, compressed. A batch
 * therefore appends a few pages, where a table ordered by series would rewrite one page for each series.
 */
import { Database } from "bun:sqlite";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { checkFormat, type Clock, formatVersions, Retention } from "#lib/base/index.ts";
import { renameDurablySync } from "#lib/base/io.ts";
import { type MeasurementQuery, type MeasurementRow, resolutions } from "../../api/measurement.ts";
import { limitCardinality, RowBuilder } from "./rows.ts";

const schema = (): string => `
  BEGIN;
  CREATE TABLE intervals (stepMs INTEGER, startMs INTEGER, namespaceUid TEXT, objects BLOB);
  CREATE UNIQUE INDEX by_time ON intervals (stepMs, startMs, namespaceUid);
  PRAGMA user_version = ${formatVersions.metricsHistory.writes};
  COMMIT;`;

/** The file could not be read, and has been set aside. The next call starts a new one. */
export class DamagedHistoryError extends Error {
  override readonly name = "DamagedHistoryError";
}

/** The file is opened on first use, and again after each error. */
export class MetricsDatabase {
  readonly #directory: string;
  readonly #bytesMax: number;
  readonly #resolutions: readonly { readonly stepMs: number; readonly retention: Retention }[];
  #db: Database | undefined;

  /** Beyond `bytesMax`, the largest namespace loses its oldest intervals, starting with the fine ones. */
  constructor(clock: Pick<Clock, "monotonicMs">, directory: string, bytesMax = 64 * 1024 * 1024) {
    this.#directory = directory;
    this.#bytesMax = bytesMax;
    this.#resolutions = Object.values(resolutions).map(({ stepMs, retentionMs }) => ({
      stepMs,
      retention: new Retention(clock, retentionMs),
    }));
  }

  get path(): string {
    return join(this.#directory, "metrics.db");
  }

  /** `stepMs` must be one of `resolutions`. */
  read({ stepMs, sinceMs, untilMs, namespaceUid }: Omit<MeasurementQuery, "objects">): readonly MeasurementRow[] {
    type Stored = Omit<MeasurementRow, "objects"> & { readonly objects: Uint8Array<ArrayBuffer> };
    return this.#use((db) =>
      db
        .query<Stored, [number, number, number, string | null]>(
          `SELECT startMs, namespaceUid, objects FROM intervals
           WHERE stepMs = ? AND startMs >= ? AND startMs < ? AND namespaceUid = coalesce(?, namespaceUid)`,
        )
        .all(stepMs, sinceMs, untilMs, namespaceUid ?? null)
        .map((row) => ({ ...row, objects: decode(row.objects) })),
    );
  }

  /** Adds rows at both resolutions in one transaction, and deletes expired rows and those of other namespaces. */
  append(rows: readonly MeasurementRow[], namespaceUids: ReadonlySet<string> | undefined): void {
    // SQLite would keep writing to a deleted file.
    if (!existsSync(this.path) || !existsSync(`${this.path}-wal`)) this.close();
    this.#use((db) => {
      // After an error, closing the connection rolls back.
      db.run("BEGIN");
      for (const { stepMs, retention } of this.#resolutions) {
        const builder = new RowBuilder(stepMs);
        for (const row of rows) builder.add(row);
        for (const row of builder.rows) this.#merge(db, stepMs, row);
        expire(db, stepMs, retention, rows.at(-1)?.startMs ?? 0);
      }
      if (namespaceUids !== undefined) {
        db.query(
          `DELETE FROM intervals WHERE rowid IN (SELECT rowid FROM intervals INDEXED BY by_time
           WHERE stepMs > 0 AND namespaceUid NOT IN (SELECT value FROM json_each(?)))`,
        ).run(JSON.stringify(["", ...namespaceUids]));
      }
      shrink(db, this.#bytesMax);
      db.run("COMMIT");
    });
  }

  /** Makes the last `append` durable. SQLite would block the kubelet's thread while it waits for the disk. */
  async sync(): Promise<void> {
    await using log = await open(`${this.path}-wal`, "r");
    await log.datasync();
  }

  close(): void {
    this.#db?.close();
    this.#db = undefined;
  }

  #merge(db: Database, stepMs: number, row: MeasurementRow): void {
    const { startMs, namespaceUid } = row;
    const [stored] = this.read({ stepMs, sinceMs: startMs, untilMs: startMs + 1, namespaceUid });
    const { objects } = limitCardinality(stored ? new RowBuilder(stepMs).add(stored).add(row).rows[0]! : row);
    db.query("REPLACE INTO intervals VALUES (?, ?, ?, ?)").run(
      stepMs,
      startMs,
      namespaceUid,
      Bun.gzipSync(JSON.stringify(objects)),
    );
  }

  #use<T>(work: (db: Database) => T): T {
    try {
      return work(this.#db ?? this.#open());
    } catch (error) {
      this.close();
      const { code = "", message } = error as NodeJS.ErrnoException;
      if (!(error instanceof DamagedHistoryError) && !/^SQLITE_(CORRUPT|NOTADB|ERROR)/.test(code)) throw error;
      rmSync(`${this.path}-wal`, { force: true });
      if (existsSync(this.path)) renameDurablySync(this.path, `${this.path}.damaged`);
      throw new DamagedHistoryError(message, { cause: error });
    }
  }

  #open(): Database {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    const db = (this.#db = new Database(this.path));
    // Without exclusive locking, SQLite memory-maps a file, and the kernel kills the process when the disk is full.
    db.run("PRAGMA locking_mode = EXCLUSIVE");
    const version = pragma(db, "user_version");
    if (version !== 0) checkFormat("metricsHistory", this.path, version);
    db.run("PRAGMA journal_mode = WAL");
    db.run("PRAGMA synchronous = NORMAL");
    db.run("PRAGMA wal_autocheckpoint = 256");
    db.run("PRAGMA cache_size = 64");
    if (version === 0) db.run(schema());
    return db;
  }
}

function expire(db: Database, stepMs: number, retention: Retention, nowMs: number): void {
  const oldest = db.query<{ ms: number | null }, [number]>("SELECT min(startMs) AS ms FROM intervals WHERE stepMs = ?");
  const cutoffMs = retention.cutoffMs(nowMs, oldest.get(stepMs)?.ms ?? Infinity);
  db.query("DELETE FROM intervals WHERE stepMs = ? AND startMs <= ?").run(stepMs, cutoffMs);
}

function shrink(db: Database, bytesMax: number): void {
  if (usedBytes(db) <= bytesMax) return;
  const namespaces = db
    .query<{ uid: string; bytes: number }, []>(
      "SELECT namespaceUid AS uid, sum(length(objects)) AS bytes FROM intervals GROUP BY 1",
    )
    .all();
  const deleteOldest = db.query<{ bytes: number }, [string]>(
    `DELETE FROM intervals WHERE rowid IN
     (SELECT rowid FROM intervals WHERE namespaceUid = ? ORDER BY stepMs, startMs LIMIT 16)
     RETURNING length(objects) AS bytes`,
  );
  while (usedBytes(db) > bytesMax) {
    const [largest] = namespaces.sort((a, b) => b.bytes - a.bytes);
    const deleted = largest ? deleteOldest.all(largest.uid) : [];
    if (deleted.length === 0) return;
    for (const { bytes } of deleted) largest!.bytes -= bytes;
  }
}

const pragma = (db: Database, name: string): number => Number(db.query(`PRAGMA ${name}`).values()[0]![0]);

const usedBytes = (db: Database): number =>
  (pragma(db, "page_count") - pragma(db, "freelist_count")) * pragma(db, "page_size");

/** SQLite has no checksums, but gzip does. */
function decode(bytes: Uint8Array<ArrayBuffer>): MeasurementRow["objects"] {
  try {
    return JSON.parse(new TextDecoder().decode(Bun.gunzipSync(bytes))) as MeasurementRow["objects"];
  } catch (cause) {
    throw new DamagedHistoryError("a row has the wrong checksum", { cause });
  }
}
