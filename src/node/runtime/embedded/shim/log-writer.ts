/**
 * Writes a container's output in the CRI log format, and rotates the file by size.
 *
 * Writing never fails. While the disk is full, lines are dropped and counted, and the next successful write starts with
 * a line that reports the count.
 */
import { closeSync, fstatSync, ftruncateSync, mkdirSync, openSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { rotateLogFiles } from "../../logs/log-files.ts";
import { encodeLogRecord, encodeLogRecords, type LogSpan } from "../../logs/cri-log-format.ts";

export interface LogWriterOptions {
  readonly path: string;
  readonly sizeMax: number;
  /** Rotated files `<path>.1` (newest) to `<path>.<filesMax - 1>` are kept. */
  readonly filesMax: number;
  /** Returns the current time in RFC 3339 format with nanoseconds. */
  readonly now: () => string;
}

/** Longer lines are split into partial records, at the same length as in other CRI runtimes. */
export const lineBytesMax = 16 * 1024;

export class LogWriter {
  readonly #options: LogWriterOptions;
  readonly #rest = { stdout: new Uint8Array(0), stderr: new Uint8Array(0) };
  /** Undefined while the file cannot be opened. */
  #fd: number | undefined;
  #size = 0;
  #droppedLines = 0;

  constructor(options: LogWriterOptions) {
    this.#options = options;
    this.#append(new Uint8Array(0), 0);
  }

  write(stream: "stdout" | "stderr", bytes: Uint8Array): void {
    const rest = this.#rest[stream];
    const data = rest.byteLength === 0 ? bytes : Buffer.concat([rest, bytes]);
    const spans: LogSpan[] = [];
    let start = 0;
    while (start < data.byteLength) {
      const newline = data.indexOf(0x0a, start);
      const end = newline < 0 ? data.byteLength : newline;
      if (end - start > lineBytesMax) {
        spans.push({ start, end: start + lineBytesMax, partial: true });
        start += lineBytesMax;
        continue;
      }
      if (newline < 0) break;
      spans.push({ start, end, partial: false });
      start = newline + 1;
    }
    this.#rest[stream] = data.slice(start);
    this.#append(encodeLogRecords({ time: this.#options.now(), stream }, data, spans), spans.length);
  }

  /** Marks the end of a stream. A final line without a newline is written as a partial record. */
  end(stream: "stdout" | "stderr"): void {
    const content = this.#rest[stream];
    if (content.byteLength === 0) return;
    this.#rest[stream] = new Uint8Array(0);
    this.#append(encodeLogRecord({ time: this.#options.now(), stream, content, partial: true }), 1);
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
  }

  #append(records: Uint8Array, count: number): void {
    try {
      const fd = (this.#fd ??= this.#open());
      if (count === 0) return;
      writeWhole(fd, this.#droppedLines === 0 ? records : Buffer.concat([this.#missingLines(), records]), this.#size);
      this.#droppedLines = 0;
      const { size, nlink } = fstatSync(fd);
      this.#size = size;
      // Someone has deleted the file or its directory.
      if (nlink === 0) {
        writeWhole(this.#reopen(fd), records, 0);
        this.#size += records.byteLength;
      } else if (size >= this.#options.sizeMax) this.#rotate(fd);
    } catch {
      this.#droppedLines += count;
    }
  }

  #missingLines(): Uint8Array {
    const text = `(${this.#droppedLines} lines are missing here: the disk was full)`;
    const content = new TextEncoder().encode(text);
    return encodeLogRecord({ time: this.#options.now(), stream: "stderr", content, partial: false });
  }

  #open(): number {
    const { path } = this.#options;
    mkdirSync(dirname(path), { recursive: true });
    const fd = openSync(path, "a", 0o640);
    this.#size = fstatSync(fd).size;
    return fd;
  }

  #rotate(fd: number): void {
    const { path, filesMax } = this.#options;
    if (filesMax > 1) rotateLogFiles(path, filesMax);
    else ftruncateSync(fd);
    this.#reopen(fd);
  }

  #reopen(fd: number): number {
    this.#fd = undefined;
    closeSync(fd);
    return (this.#fd = this.#open());
  }
}

/**
 * Writes all of `bytes` or nothing, because a torn record would corrupt the next one. `size` is the file's current
 * length.
 */
function writeWhole(fd: number, bytes: Uint8Array, size: number): void {
  try {
    for (let offset = 0; offset < bytes.byteLength;) offset += writeSync(fd, bytes, offset);
  } catch (error) {
    ftruncateSync(fd, size);
    throw error;
  }
}
