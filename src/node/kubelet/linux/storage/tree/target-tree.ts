/**
 * The destination of a multi-pass volume copy. Each pass offers all source entries, and only changed ones are read
 * again. A SQLite file next to the copy records its contents, so memory use does not grow with the volume.
 *
 * The entries may come from a hostile node. Nothing is ever written through a symlink, because each entry's parent must
 * be a directory from the same pass, and no path is accepted twice in one pass.
 */
import { Database } from "bun:sqlite";
import { chmodSync, constants, lchownSync, linkSync, mkdirSync, openSync, symlinkSync } from "node:fs";
import { AT_FDCWD } from "#lib/linux/index.ts";
import { formatVersions } from "#lib/base/index.ts";
import { Arena, removeUnmountedSync, syncFileSystem, systemCall } from "#lib/linux/io.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { withDirectoryFd } from "../directory-calls.ts";
import { writeXattrs } from "./attributes.ts";
import {
  pathToBytes,
  type TreeEntryDetails,
  type TreeEntry,
  type EntryType,
  isSafeRelativePath,
  parentPathOf,
  entryTypeOf,
} from "./entry.ts";

interface Row {
  readonly type: EntryType | "hardLink";
  /** Null until the entry is installed. */
  readonly stamp: string | null;
  readonly isSettled: 0 | 1;
  readonly pass: number;
}

export interface CopyPassResult {
  /** Number of entries that were new, changed, removed or not settled. */
  readonly changes: number;
  /** Number of entries that could not be read because they changed concurrently. */
  readonly misses: number;
}

const schema = `
  PRAGMA journal_mode = OFF;
  PRAGMA synchronous = OFF;
  PRAGMA temp_store = MEMORY;
  CREATE TABLE IF NOT EXISTS entries (
    path TEXT PRIMARY KEY, type TEXT, stamp TEXT, isSettled INTEGER, pass INTEGER, sharedInode TEXT, metadata BLOB
  ) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS byInode ON entries (sharedInode) WHERE sharedInode IS NOT NULL AND type != 'hardLink';`;

const metadataFormat = new PackedFormat<readonly [TreeEntry, TreeEntryDetails]>(
  "metadata of a directory",
  formatVersions.volumeTransfer,
);
const AT_SYMLINK_NOFOLLOW = 0x100;
const nsPerSecond = 1_000_000_000n;

export class TargetTree implements Disposable {
  readonly #root: string;
  readonly #records: Database;
  #pass: number;
  #changes = 0;
  #misses = 0;
  /** Caches the last parent check. Entries arrive directory by directory, so most share the previous entry's parent. */
  #checkedParent: string | undefined;

  /** `root` must be inaccessible to other processes, and either be empty or match the `records` database. */
  constructor({ root, records }: { readonly root: string; readonly records: string }) {
    this.#root = Buffer.from(root).toString("latin1");
    this.#records = new Database(records);
    this.#records.run(schema);
    this.#records.run("BEGIN");
    this.#pass =
      (this.#records.query<{ last: number | null }, []>("SELECT max(pass) AS last FROM entries").get()!.last ?? 0) + 1;
  }

  /** Commits the records, so that a later process can continue the copy. */
  [Symbol.dispose](): void {
    try {
      this.#records.run("COMMIT");
    } finally {
      this.#records.close();
    }
  }

  /** Returns true if the caller must `install` or `miss` the entry before the pass ends. */
  offer(entry: TreeEntry): boolean {
    const { path, stamp, isSettled } = entry;
    if (!isSafeRelativePath(path) || (path === "" && entryTypeOf(entry) !== "directory")) {
      throw new Error(`${JSON.stringify(path)} is not a valid path in a volume`);
    }
    const row = this.#rowOf(path);
    // A directory that changes while it is being read can list a name twice.
    if (row?.pass === this.#pass || !this.#hasParent(path)) {
      this.miss();
      return false;
    }
    const sharedInode = entryTypeOf(entry) === "directory" ? undefined : entry.sharedInode;
    const type =
      sharedInode !== undefined && this.#firstNameOf(sharedInode) !== undefined ? "hardLink" : entryTypeOf(entry);
    if (row?.type === type && row.stamp === stamp && row.isSettled) {
      this.#records.query("UPDATE entries SET pass = ? WHERE path = ?").run(this.#pass, path);
      return false;
    }
    this.#changes += 1;
    const isKept = row?.type === type && (type === "directory" || type === "file");
    if (row !== null && !isKept) this.#remove(path);
    if (type === "directory" && path !== "") mkdirSync(this.#pathOf(path), { recursive: true, mode: 0o700 });
    this.#records
      .query("REPLACE INTO entries (path, type, stamp, isSettled, pass, sharedInode) VALUES (?, ?, ?, ?, ?, ?)")
      .run(path, type, type === "hardLink" ? stamp : null, Number(isSettled), this.#pass, sharedInode ?? null);
    return type !== "hardLink";
  }

  /** Opens a regular file that `offer` accepted, with any contents from an earlier pass. The caller must close it. */
  openFile({ path }: TreeEntry): number {
    return openSync(this.#pathOf(path), constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  }

  /** Records that the entry is up to date. The content of a regular file must be complete. */
  install(entry: TreeEntry, details: TreeEntryDetails): void {
    const path = this.#pathOf(entry.path);
    const type = entryTypeOf(entry);
    if (type === "symlink") symlinkSync(Buffer.from(details.symlinkTarget!), path);
    if (type === "special") makeSpecialFile(path, entry);
    // Directory metadata is written in `finish`. If it were written now, later changes would alter the directory's
    // mtime, and new files would inherit the directory's default ACL.
    if (type !== "directory") writeMetadata(path, entry, details);
    const metadata = type === "directory" ? metadataFormat.pack([entry, details]) : null;
    this.#records
      .query("UPDATE entries SET stamp = ?, metadata = ? WHERE path = ?")
      .run(entry.stamp, metadata, entry.path);
  }

  miss(): void {
    this.#changes += 1;
    this.#misses += 1;
  }

  /** Removes the entries that this pass did not offer, and starts the next pass. */
  endPass(): CopyPassResult {
    const nextGone = this.#records.query<{ path: string }, [string, number]>(
      "SELECT path FROM entries WHERE path > ? AND pass < ? ORDER BY path LIMIT 1",
    );
    for (let gone = nextGone.get("", this.#pass); gone !== null; gone = nextGone.get(gone.path, this.#pass)) {
      this.#remove(gone.path);
      this.#changes += 1;
    }
    const outcome = { changes: this.#changes, misses: this.#misses };
    this.#pass += 1;
    this.#changes = 0;
    this.#misses = 0;
    this.#checkedParent = undefined;
    return outcome;
  }

  /** Returns true if these are exactly the entries of the last pass, with the same stamps. */
  matches(entries: Iterable<TreeEntry>): boolean {
    let count = 0;
    for (const { path, stamp } of entries) {
      if (this.#rowOf(path)?.stamp !== stamp) return false;
      count += 1;
    }
    return count === this.#records.query<{ count: number }, []>("SELECT count(*) AS count FROM entries").get()!.count;
  }

  /** Makes every regular file count as changed in the next pass. */
  distrustFiles(): void {
    this.#records.run("UPDATE entries SET isSettled = 0 WHERE type = 'file'");
  }

  /** Flushes the copy to disk, so that a later pass has few dirty pages to write. */
  sync(): void {
    withDirectoryFd(pathToBytes(this.#root).toString(), syncFileSystem);
  }

  /** Creates the hard links and applies directory metadata. The last pass must have had no misses. */
  finish(): void {
    const links = this.#records.query<{ path: string; first: string }, []>(
      `SELECT link.path, first.path AS first FROM entries AS link JOIN entries AS first USING (sharedInode)
       WHERE link.type = 'hardLink' AND first.sharedInode IS NOT NULL AND first.type != 'hardLink'`,
    );
    for (const { path, first } of links.iterate()) linkSync(this.#pathOf(first), this.#pathOf(path));
    const directories = this.#records.query<{ path: string; metadata: Uint8Array }, []>(
      "SELECT path, metadata FROM entries WHERE type = 'directory' ORDER BY path DESC",
    );
    for (const { path, metadata } of directories.iterate()) {
      writeMetadata(this.#pathOf(path), ...metadataFormat.unpack(metadata));
    }
    this.sync();
  }

  #rowOf(path: string): Row | null {
    return this.#records
      .query<Row, [string]>("SELECT type, stamp, isSettled, pass FROM entries WHERE path = ?")
      .get(path);
  }

  #hasParent(path: string): boolean {
    const parent = parentPathOf(path);
    if (path === "" || parent === this.#checkedParent) return true;
    const row = this.#rowOf(parent);
    if (row?.type !== "directory" || row.pass !== this.#pass) return false;
    this.#checkedParent = parent;
    return true;
  }

  #firstNameOf(sharedInode: string): string | undefined {
    return this.#records
      .query<{ path: string }, [string, number]>(
        "SELECT path FROM entries WHERE sharedInode = ? AND type != 'hardLink' AND pass = ?",
      )
      .get(sharedInode, this.#pass)?.path;
  }

  #remove(path: string): void {
    removeUnmountedSync(this.#pathOf(path));
    // "0" sorts right after "/", so the range covers all paths under the directory.
    this.#records.query("DELETE FROM entries WHERE path = ?1 OR (path > ?1 || '/' AND path < ?1 || '0')").run(path);
  }

  #pathOf(path: string): Buffer {
    return pathToBytes(`${this.#root}/${path}`);
  }
}

const terminated = (path: Buffer): Buffer => Buffer.concat([path, Buffer.of(0)]);

function makeSpecialFile(path: Buffer, { mode, device }: TreeEntry): void {
  const arena = new Arena();
  systemCall("mknodat", `mknod ${path.toString()}`, AT_FDCWD, arena.bytes(terminated(path)), mode, device);
  arena.release();
}

/** Changes the owner first, because chown clears setuid bits and capabilities. */
function writeMetadata(path: Buffer, entry: TreeEntry, { attributes }: TreeEntryDetails): void {
  try {
    lchownSync(path, entry.uid, entry.gid);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "EINVAL") throw cause;
    const owner = `${entry.uid}:${entry.gid}`;
    throw new Error(`${path.toString()} belongs to ${owner}, which this node's user namespace does not map`, { cause });
  }
  if (entryTypeOf(entry) !== "symlink") {
    writeXattrs(path, attributes);
    chmodSync(path, entry.mode & 0o7777);
  }
  const arena = new Arena();
  const times = arena.words([entry.atimeNs, entry.mtimeNs].flatMap(timespecOf));
  const what = `set the times of ${path.toString()}`;
  systemCall("utimensat", what, AT_FDCWD, arena.bytes(terminated(path)), times, AT_SYMLINK_NOFOLLOW);
  arena.release();
}

/** Keeps the nanoseconds non-negative, even for times before 1970. */
function timespecOf(timeNs: bigint): readonly bigint[] {
  const ns = ((BigInt(timeNs) % nsPerSecond) + nsPerSecond) % nsPerSecond;
  return [(BigInt(timeNs) - ns) / nsPerSecond, ns];
}
