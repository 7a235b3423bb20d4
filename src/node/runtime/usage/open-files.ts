/**
 * Reads small files of the kernel again and again. They stay open, because opening takes ten times as long as reading.
 */
import { closeSync, openSync, readSync } from "node:fs";

/** No file of a control group is larger. */
const buffer = Buffer.alloc(64 * 1024);

export class OpenFiles {
  /** `undefined` means that the file does not exist. */
  #open = new Map<string, number | undefined>();
  #before = new Map<string, number | undefined>();

  /** Returns "" for a file that does not exist, or not any more. */
  read = (path: string): string => {
    let fd = this.#open.get(path);
    if (fd === undefined && !this.#open.has(path)) {
      fd = this.#before.has(path) ? this.#before.get(path) : tryOpen(path);
      this.#before.delete(path);
      this.#open.set(path, fd);
    }
    if (fd === undefined) return "";
    try {
      return buffer.toString("latin1", 0, readSync(fd, buffer, 0, buffer.length, 0));
    } catch {
      return "";
    }
  };

  /** Call `nextRound` between two rounds of reading. It closes the files that the last round has not read. */
  nextRound(): void {
    for (const fd of this.#before.values()) if (fd !== undefined) closeSync(fd);
    this.#before = this.#open;
    this.#open = new Map();
  }

  close(): void {
    this.nextRound();
    this.nextRound();
  }
}

function tryOpen(path: string): number | undefined {
  try {
    return openSync(path, "r");
  } catch {
    return undefined;
  }
}
