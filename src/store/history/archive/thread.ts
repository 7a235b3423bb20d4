/** Runs the history file on a dedicated thread, because SQLite is synchronous and would block the event loop. */
import { openThread } from "#lib/rpc/io.ts";
import type { ArchiveLimits } from "./archive.ts";
import type { ArchiveClient } from "../archive-client.ts";

export interface ArchiveSetup {
  readonly path: string;
  /** Cluster ID. A file from another cluster is emptied. */
  readonly cluster: string;
  readonly limits: ArchiveLimits;
  /** If set, the file is replaced without being opened. */
  readonly knownDamage?: string | undefined;
}

export type ArchiveFunctions = {
  readonly [Name in keyof ArchiveClient]: (
    ...parameters: Parameters<ArchiveClient[Name]>
  ) => Awaited<ReturnType<ArchiveClient[Name]>>;
} & {
  /** Returns the error message if a corrupt file had to be replaced. */
  readonly open: (setup: ArchiveSetup) => string | undefined;
};

const closingMsMax = 2_000;

/** Rejects if the file cannot be opened or created. Calls `onDamage` if a corrupt file was replaced. */
export async function openArchive(setup: ArchiveSetup, onDamage: (why: string) => void): Promise<ArchiveClient> {
  const { call, terminate } = openThread<ArchiveFunctions>({
    entry: "src/store/history/archive/worker.ts",
    name: "the history thread",
  });
  const end = () => terminate(new Error("the history thread exited"));
  try {
    const damage = await call("open", setup);
    if (damage !== undefined) onDamage(damage);
  } catch (error) {
    end();
    throw error;
  }
  return {
    newest: () => call("newest"),
    changedAfter: (request) => call("changedAfter", request),
    append: (changes, moments) => call("append", changes.map(withCopiedValue), moments),
    addListed: (listed) => call("addListed", listed.map(withCopiedValue)),
    endListing: (moment) => call("endListing", moment),
    resolve: (at) => call("resolve", at),
    range: (request) => call("range", request),
    versions: (request) => call("versions", request),
    maintain: (nowMs) => call("maintain", nowMs),
    async close() {
      await Promise.race([call("close"), Bun.sleep(closingMsMax)]).finally(end);
    },
  };
}

/** Copies `value` into its own buffer, because `postMessage` would copy the whole buffer behind a view. */
export function withCopiedValue<T extends { readonly value?: Uint8Array | undefined }>(item: T): T {
  const { value } = item;
  return value === undefined || value.length === value.buffer.byteLength ? item : { ...item, value: value.slice() };
}
