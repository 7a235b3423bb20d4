/**
 * The pods that must never run again, even if the snapshot on disk still lists them. The snapshot lags behind the API,
 * whereas this small file is written immediately.
 */
import * as v from "valibot";
import pLimit from "p-limit";
import { decodeJson } from "#lib/base/schema/index.ts";
import type { CacheFiles } from "./types.ts";

export class TerminatedPods {
  readonly #files: CacheFiles;
  readonly #uids = new Set<string>();
  readonly #turn = pLimit(1);
  #isWritten = false;

  constructor(files: CacheFiles) {
    this.#files = files;
  }

  get uids(): ReadonlySet<string> {
    return this.#uids;
  }

  /** Throws if the file cannot be read. */
  async load(): Promise<void> {
    const text = await this.#files.read("ended");
    if (text === undefined) throw new Error("the list of ended pods is missing");
    for (const uid of decodeJson(v.array(v.string()), text, "the list of ended pods")) this.#uids.add(uid);
  }

  add(uid: string): void {
    this.#isWritten &&= this.#uids.has(uid);
    this.#uids.add(uid);
  }

  /** Forgets pods that are no longer in the snapshot on disk. The next write drops them from the file. */
  forget(uids: readonly string[]): void {
    for (const uid of uids) this.#uids.delete(uid);
  }

  /** Forces the next write, because the file is missing or has a different owner. */
  invalidate(): void {
    this.#isWritten = false;
  }

  /** Makes all pods added so far durable. Pods that are added during a write are all saved by the next write. */
  write(): Promise<void> {
    return this.#turn(async () => {
      if (this.#isWritten) return;
      this.#isWritten = true;
      await this.#files.write("ended", JSON.stringify([...this.#uids])).catch((error: unknown) => {
        this.invalidate();
        throw error;
      });
    });
  }
}
