/** Atomic writes of small JSON files. */
import { renameSync, writeFileSync } from "node:fs";
import { discardMirror, writeMirror } from "#lib/base/io.ts";

/**
 * Writes without fsync, so that pods start quickly. Use it only for process state, which does not outlive a power
 * failure anyway. The file gets a mirror, because a container whose record is lost would be started a second time.
 */
export function writeJson(path: string, value: unknown): void {
  const temporary = `${path}.tmp`;
  const text = JSON.stringify(value);
  writeFileSync(temporary, text, { mode: 0o600 });
  discardMirror(path);
  renameSync(temporary, path);
  writeMirror(path, text);
}

const retryMs = 5_000;

/**
 * Records things that have already happened, which a full disk must not undo or block. A value that cannot be written
 * stays in memory, and the write is retried. Until the write succeeds, only this process has the value.
 */
export class StateFiles {
  readonly #waiting = new Map<string, unknown>();
  readonly #warn: (message: string) => void;
  #isRetryPlanned = false;

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  write(path: string, value: unknown): void {
    this.#waiting.delete(path);
    this.#try(path, value);
  }

  #try(path: string, value: unknown): void {
    try {
      writeJson(path, value);
      this.#waiting.delete(path);
    } catch (error) {
      // The directory is missing, so the container or sandbox has been removed along with its state.
      if (isMissing(error)) return void this.#waiting.delete(path);
      if (!this.#waiting.has(path)) this.#warn(`failed to write ${path}, will retry: ${String(error)}`);
      this.#waiting.set(path, value);
      if (!this.#isRetryPlanned) setTimeout(() => this.#retry(), retryMs).unref();
      this.#isRetryPlanned = true;
    }
  }

  #retry(): void {
    this.#isRetryPlanned = false;
    for (const [path, value] of [...this.#waiting]) this.#try(path, value);
  }
}

const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === "ENOENT";
