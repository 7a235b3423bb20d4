/**
 * Runs the history file on a thread of its own: SQLite is synchronous and would block every other task of this thread.
 */
import { startThread } from "#lib/base/io.ts";
import type { ArchiveLimits } from "./archive.ts";
import type { ArchiveClient } from "../archive-client.ts";

export interface ArchiveSetup {
  readonly path: string;
  /** Id of the cluster. A file of another cluster is emptied. */
  readonly cluster: string;
  readonly limits: ArchiveLimits;
}

export interface ArchiveCall {
  readonly id: number;
  readonly method: keyof ArchiveClient | "open";
  readonly parameters: readonly unknown[];
}

export type ArchiveReply =
  { readonly id: number; readonly result: unknown } | { readonly id: number; readonly error: string };

const closingMsMax = 2_000;

/** Rejects when the file cannot be opened or made. `onDamage`: a damaged file was replaced by a new one. */
export async function openArchive(setup: ArchiveSetup, onDamage: (why: string) => void): Promise<ArchiveClient> {
  const worker = startThread("src/store/history/archive/worker.ts");
  const waiting = new Map<number, PromiseWithResolvers<unknown>>();
  let nextId = 1;
  let failure: Error | undefined;
  const fail = (error: Error): void => {
    failure ??= error;
    for (const caller of waiting.values()) caller.reject(error);
    waiting.clear();
  };
  worker.addEventListener("error", (event) => {
    event.preventDefault();
    fail(new Error(`the thread of the history failed: ${event.message}`));
  });
  worker.addEventListener("close", () => fail(new Error("the thread of the history ended")));
  worker.addEventListener("message", ({ data }: MessageEvent<ArchiveReply>) => {
    const caller = waiting.get(data.id);
    waiting.delete(data.id);
    if ("error" in data) caller?.reject(new Error(data.error));
    else caller?.resolve(data.result);
  });
  const call = <T>(method: ArchiveCall["method"], ...parameters: readonly unknown[]): Promise<T> => {
    if (failure) return Promise.reject(failure);
    const caller = Promise.withResolvers<unknown>();
    const message: ArchiveCall = { id: nextId++, method, parameters };
    waiting.set(message.id, caller);
    worker.postMessage(message);
    return caller.promise as Promise<T>;
  };
  try {
    const damage = await call<string | undefined>("open", setup);
    if (damage !== undefined) onDamage(damage);
  } catch (error) {
    worker.terminate();
    throw error;
  }
  return {
    newest: () => call("newest"),
    clear: () => call("clear"),
    append: (changes, moments) => call("append", changes.map(withOwnBytes), moments),
    addListed: (listed) => call("addListed", listed.map(withOwnBytes)),
    endListing: (moment) => call("endListing", moment),
    resolve: (at) => call("resolve", at),
    range: (request) => call("range", request),
    versions: (request) => call("versions", request),
    maintain: (nowMs) => call("maintain", nowMs),
    async close() {
      await Promise.race([call("close"), Bun.sleep(closingMsMax)]).finally(() => worker.terminate());
    },
  };
}

/** `postMessage` copies the whole buffer behind a view. A value of its own keeps the message small. */
export function withOwnBytes<T extends { readonly value?: Uint8Array | undefined }>(item: T): T {
  const { value } = item;
  return value === undefined || value.length === value.buffer.byteLength ? item : { ...item, value: value.slice() };
}
