/** One record of a CRI container log: `<rfc3339nano> stdout F content`. */
import type { LogRecord } from "../types.ts";

/** The byte range [`start`, `end`) of a process's output. */
export interface LogSpan {
  readonly start: number;
  readonly end: number;
  readonly partial: boolean;
}

/** Returns one record for each span of `output`. A process may print millions of lines, so they share one buffer. */
export function encodeLogRecords(
  { time, stream }: Pick<LogRecord, "time" | "stream">,
  output: Uint8Array,
  spans: readonly LogSpan[],
): Uint8Array {
  const partialHead = Buffer.from(`${time} ${stream} P `);
  const fullHead = Buffer.from(`${time} ${stream} F `);
  const bytes = Buffer.allocUnsafe(spans.reduce((sum, { start, end }) => sum + fullHead.length + end - start + 1, 0));
  let at = 0;
  for (const { start, end, partial } of spans) {
    bytes.set(partial ? partialHead : fullHead, at);
    at += fullHead.length;
    bytes.set(output.subarray(start, end), at);
    at += end - start;
    bytes[at++] = 0x0a;
  }
  return bytes;
}

export function encodeLogRecord(record: LogRecord): Uint8Array {
  return encodeLogRecords(record, record.content, [{ start: 0, end: record.content.length, partial: record.partial }]);
}

/** Parses a line without its newline. Returns undefined if it is not a valid record, such as after a torn write. */
export function decodeLogRecord(line: Uint8Array): LogRecord | undefined {
  const text = Buffer.from(line.buffer, line.byteOffset, Math.min(line.byteLength, 64)).toString("latin1");
  const match = /^(\d{4}-\d\d-\d\dT\S+) (stdout|stderr) ([FP])(?::\S*)? ?/.exec(text);
  if (!match) return undefined;
  const [head, time = "", stream, tag] = match;
  return { time, stream: stream as "stdout" | "stderr", content: line.slice(head.length), partial: tag === "P" };
}

/** Formats milliseconds with a fraction as RFC 3339 with nanoseconds. */
export function formatLogTime(ms: number): string {
  const whole = Math.floor(ms);
  const nanoseconds = Math.floor((ms - whole) * 1e6);
  const milliseconds = new Date(whole).toISOString();
  return `${milliseconds.slice(0, -1)}${String(nanoseconds).padStart(6, "0")}Z`;
}

/**
 * Returns a source of timestamps for one log. Readers merge and resume logs by time, but `nowMs` has only whole
 * milliseconds, so the microseconds count the writes within each.
 */
export function createLogClock(nowMs: () => number): () => string {
  let lastMs = 0;
  let microseconds = 0;
  return () => {
    const ms = nowMs();
    microseconds = ms === lastMs ? Math.min(microseconds + 1, 999) : 0;
    lastMs = ms;
    return formatLogTime(ms + microseconds / 1000);
  };
}
