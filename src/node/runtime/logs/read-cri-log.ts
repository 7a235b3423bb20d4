/** Reads a container's log in CRI format: tail, since, follow, across rotations. */
import { closeSync, existsSync, fstatSync, mkdirSync, openSync, readSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import { decodeLogRecord } from "./cri-log-format.ts";
import { watchDirectory } from "#lib/linux/io.ts";
import type { LogOptions, LogRecord } from "../types.ts";

export interface CriLogOptions extends LogOptions {
  readonly path: string;
  /** Reports whether the log is complete. */
  readonly isEnded: () => boolean;
  /** Calls `listener` when `isEnded` may have changed. Returns a function that unsubscribes. */
  readonly onChange: (listener: () => void) => () => void;
}

const chunkBytes = 64 * 1024;
const rotatedFilesMax = 100;
/** Files are read synchronously, so a long log would otherwise stall probes and heartbeats. */
const recordsPerTurn = 256;

/** Yields the oldest record first. Without `follow`, ends at the end of the log. */
export async function* readCriLog(options: CriLogOptions): AsyncIterable<LogRecord> {
  const { path, follow, signal, sinceMs } = options;
  let count = 0;
  async function* select(records: Iterable<LogRecord>): AsyncIterable<LogRecord> {
    let held: LogRecord | undefined;
    for (const record of records) {
      if (++count % recordsPerTurn === 0) await setImmediate();
      if (follow && signal?.aborted) return;
      if (sinceMs === undefined || Date.parse(record.time) >= sinceMs) {
        if (held) yield follow ? { ...held, hasNext: true } : held;
        held = record;
      }
    }
    if (held) yield held;
  }

  const changes = follow ? new ChangeSignal(options) : undefined;
  let files: readonly OpenLog[] = [];
  let current: OpenLog | undefined;
  try {
    ({ files, current } = openHistory(path, options.tailLines));
    for (const log of files) {
      yield* select(log.read());
      if (log !== current) log.close();
    }
    while (changes && !signal?.aborted) {
      // `isEnded` is called before the read, so records written before the end are never missed.
      const ended = options.isEnded();
      changes.reset();
      for (const next of follower(path, current)) {
        current = next.log;
        yield* select(next.records);
      }
      if (ended) return;
      await changes.wait();
    }
  } finally {
    for (const log of [...files, current]) log?.close();
    changes?.close();
  }
}

/** Continues reading the open file, and then its successors after a rotation. */
function* follower(
  path: string,
  current: OpenLog | undefined,
): Iterable<{ log: OpenLog; records: Iterable<LogRecord> }> {
  let log = current;
  for (;;) {
    if (log) yield { log, records: log.read() };
    // The log was rotated, perhaps more than once. The successor of the open file is next.
    const successor = log ? findSuccessor(path, log) : path;
    if (successor === undefined || !existsSync(successor)) return;
    // A CRI runtime writes to the renamed file until it has opened the new one.
    if (log) yield { log, records: log.read() };
    const next = new OpenLog(successor);
    log?.close();
    log = next;
  }
}

/** Returns the file that was written right after `log`. If `log` is now `path.N`, that is `path.N-1`. */
function findSuccessor(path: string, log: OpenLog): string | undefined {
  if (log.is(path)) return undefined;
  for (let index = 1; index < rotatedFilesMax; index++) {
    const candidate = `${path}.${index}`;
    if (!existsSync(candidate)) break;
    if (log.is(candidate)) return index === 1 ? path : `${path}.${index - 1}`;
  }
  // The open file has been deleted by rotations. Reading continues with the oldest that is left.
  return path;
}

/** Returns all files to read from, oldest first, positioned for the tail. */
function openHistory(path: string, tailLines: number | undefined) {
  const files = openAll(path);
  const current = files.find((file) => file.is(path));
  if (tailLines === undefined) return { files: files.toReversed(), current };
  let missing = tailLines;
  const kept: OpenLog[] = [];
  for (const file of files) {
    if (missing > 0 || file === current) {
      missing -= file.seekTail(Math.max(0, missing));
      kept.unshift(file);
    } else file.close();
  }
  return { files: kept, current };
}

/** Opens all files, newest first. Retries if a concurrent rotation may have hidden a file. */
function openAll(path: string): readonly OpenLog[] {
  const pathOf = (index: number): string => (index === 0 ? path : `${path}.${index}`);
  for (;;) {
    const files: OpenLog[] = [];
    // Between two steps of a rotation, the newest file is missing.
    const first = existsSync(path) ? 0 : 1;
    try {
      while (files.length < rotatedFilesMax && existsSync(pathOf(first + files.length))) {
        files.push(new OpenLog(pathOf(first + files.length)));
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
    const isUnchanged =
      existsSync(path) === (first === 0) &&
      files.every((file, index) => file.is(pathOf(first + index))) &&
      (files.length === rotatedFilesMax || !existsSync(pathOf(first + files.length)));
    if (isUnchanged) return files;
    for (const file of files) file.close();
  }
}

class OpenLog {
  readonly #fd: number;
  readonly #inode: number;
  #offset = 0;
  #closed = false;

  constructor(path: string) {
    this.#fd = openSync(path, "r");
    this.#inode = fstatSync(this.#fd).ino;
  }

  is(path: string): boolean {
    return statSync(path, { throwIfNoEntry: false })?.ino === this.#inode;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    closeSync(this.#fd);
  }

  /** Yields the complete records from here to the end of the file; a torn last line is left for the next time. */
  *read(): Iterable<LogRecord> {
    const buffer = Buffer.alloc(chunkBytes);
    let rest: Uint8Array = new Uint8Array(0);
    let position = this.#offset;
    for (;;) {
      const length = readSync(this.#fd, buffer, 0, chunkBytes, position);
      if (length === 0) return;
      position += length;
      const data = Buffer.concat([rest, buffer.subarray(0, length)]);
      let start = 0;
      for (let newline = data.indexOf(0x0a); newline >= 0; newline = data.indexOf(0x0a, start)) {
        const record = decodeLogRecord(data.subarray(start, newline));
        this.#offset += newline + 1 - start;
        start = newline + 1;
        if (record) yield record;
      }
      rest = data.subarray(start);
    }
  }

  /** Seeks to the last `lines` lines and returns how many there are. A line may span several records. */
  seekTail(lines: number): number {
    const { size } = fstatSync(this.#fd);
    this.#offset = size;
    let found = 0;
    let end = size;
    let tail: Uint8Array = new Uint8Array(0);
    while (end > 0) {
      const start = Math.max(0, end - chunkBytes);
      const buffer = Buffer.alloc(end - start);
      readSync(this.#fd, buffer, 0, buffer.byteLength, start);
      const data = Buffer.concat([buffer, tail]);
      // Scan the complete records in `data` backward. A truncated first record is carried over to the next chunk.
      let stop = data.byteLength;
      for (;;) {
        if (stop === 0) break;
        const before = data.lastIndexOf(0x0a, stop - 2);
        if ((stop < 2 || before < 0) && start > 0) break;
        const from = stop < 2 ? 0 : before + 1;
        const record = decodeLogRecord(data.subarray(from, stop - 1));
        const isLineEnd = record !== undefined && (!record.partial || this.#offset === size);
        if (isLineEnd && found === lines) return found;
        if (isLineEnd) found++;
        this.#offset = start + from;
        stop = from;
        if (from === 0) break;
      }
      tail = data.subarray(0, stop);
      end = start;
    }
    return found;
  }
}

/** Resolves when the directory or the container changes, or when `signal` is aborted. */
class ChangeSignal {
  readonly #unwatch: () => void;
  readonly #unsubscribe: () => void;
  readonly #signal: AbortSignal | undefined;
  #ready = false;
  #wake: (() => void) | undefined;

  constructor(options: CriLogOptions) {
    const directory = dirname(options.path);
    // The container may not have started yet.
    mkdirSync(directory, { recursive: true });
    this.#unwatch = watchDirectory(directory, this.#fire);
    this.#unsubscribe = options.onChange(this.#fire);
    this.#signal = options.signal;
    this.#signal?.addEventListener("abort", this.#fire);
  }

  reset(): void {
    this.#ready = false;
  }

  async wait(): Promise<void> {
    if (this.#ready || this.#signal?.aborted) return;
    await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  close(): void {
    this.#unwatch();
    this.#unsubscribe();
    this.#signal?.removeEventListener("abort", this.#fire);
  }

  readonly #fire = (): void => {
    this.#ready = true;
    this.#wake?.();
  };
}
