/** Changes the values in a history file that no node has open. */
import { Database } from "bun:sqlite";
import { compress, decompress } from "./compress.ts";

interface Row {
  readonly revision: number;
  readonly isWhole: number;
  readonly value: Uint8Array | null;
}

type Convert = (key: string, value: Uint8Array) => Uint8Array;

/** `convert` returns its argument to keep it. Throws SQLiteError if the file is damaged, and then changes nothing. */
export function rewriteArchive(path: string, convert: Convert): void {
  using db = new Database(path);
  db.run("PRAGMA locking_mode = EXCLUSIVE");
  db.transaction(() => {
    for (const { id, key } of db.query<{ id: number; key: string }, []>("SELECT id, key FROM keys").all())
      rewriteKey(db, id, (value) => convert(key, value));
  })();
  db.run("PRAGMA wal_checkpoint(TRUNCATE)");
}

/** A version that is stored as a difference also changes when the next newer version does. */
function rewriteKey(db: Database, id: number, convert: (value: Uint8Array) => Uint8Array): void {
  const rows = [
    ...db.query<Row, [number]>("SELECT revision, 1 AS isWhole, value FROM keys WHERE id = ?").all(id),
    ...db.query<Row, [number]>("SELECT * FROM older WHERE key = ? ORDER BY revision DESC").all(id),
  ];
  let newer: { readonly before: Uint8Array; readonly after: Uint8Array } | undefined;
  for (const [index, { revision, isWhole, value }] of rows.entries()) {
    if (value === null) continue;
    const base = isWhole ? undefined : newer;
    const before = decompress(value, base?.before);
    const after = convert(before);
    newer = { before, after };
    if (after === before && base?.after === base?.before) continue;
    const table = index === 0 ? "keys SET value = ? WHERE id" : "older SET value = ? WHERE key";
    db.query(`UPDATE ${table} = ? AND revision = ?`).run(compress(after, base?.after), id, revision);
  }
}
