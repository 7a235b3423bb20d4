/** Caches of tables that have a row for each node. A table that has left is computed again when it is needed. */
import { Cache } from "#lib/cache/index.ts";

export interface TableCacheOptions {
  readonly name: string;
  readonly tablesMax: number;
  readonly bytesPerNode: number;
  /** Returns the number of nodes that a new table has room for. */
  readonly nodes: () => number;
}

export function tableCache<K extends {}, Table extends {}>(options: TableCacheOptions): Cache<K, Table> {
  const { name, tablesMax, bytesPerNode, nodes } = options;
  return new Cache({
    name,
    // A table grows with the cluster after it was counted, so the number of tables has a bound, too.
    bytesMax: 128 * 1024 * 1024,
    entriesMax: tablesMax,
    ageMs: 10 * 60_000,
    bytesOf: () => bytesPerNode * nodes(),
  });
}
