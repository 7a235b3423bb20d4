/** Entry point of the thread that owns the history file. Started by thread.ts. */
import { existsSync, rmSync } from "node:fs";
import { setPriority } from "node:os";
import { collectGarbageWhenIdle, renameDurablySync } from "#lib/base/io.ts";
import { serveThread } from "#lib/rpc/io.ts";
import { HistoryArchive } from "./archive.ts";
import { type ArchiveFunctions, type ArchiveSetup, withCopiedValue } from "./thread.ts";

let archive: HistoryArchive;

// Lowers only this thread's priority, so that the agent's other threads run first.
setPriority(10);
collectGarbageWhenIdle();

serveThread<ArchiveFunctions>({
  open,
  newest: () => archive.newest,
  changedAfter: (request) => archive.changedAfter(request),
  append: (changes, moments) => archive.append(changes, moments),
  addListed: (listed) => archive.addListed(listed),
  endListing: (moment) => archive.endListing(moment),
  resolve: (at) => archive.resolve(at),
  range(request) {
    const response = archive.range(request);
    return { ...response, kvs: response.kvs.map(withCopiedValue) };
  },
  versions: (request) => archive.versions(request).map(withCopiedValue),
  maintain: (nowMs) => archive.maintain(nowMs),
  close: () => archive.close(),
});

function open({ path, cluster, limits, knownDamage }: ArchiveSetup): string | undefined {
  let damage = knownDamage;
  try {
    if (damage === undefined) archive = new HistoryArchive(path, cluster, limits);
  } catch (error) {
    if (!isDamage(error)) throw error;
    damage = (error as Error).message;
  }
  if (damage === undefined) return undefined;

  for (const suffix of ["-wal", "-shm"]) rmSync(`${path}${suffix}`, { force: true });
  if (existsSync(path)) renameDurablySync(path, `${path}.damaged`);
  archive = new HistoryArchive(path, cluster, limits);
  return damage;
}

function isDamage(error: unknown): boolean {
  const { code = "" } = error as { readonly code?: string };
  return code.startsWith("SQLITE_CORRUPT") || code === "SQLITE_NOTADB";
}
