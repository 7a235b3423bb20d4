/** Container logs as a byte stream, with the options of `kubectl logs`. */
import { parseTime } from "#api/index.ts";
import { concatBytes } from "#lib/base/index.ts";
import type { LogRecord, Runtime } from "#node/runtime/index.ts";

export interface LogQuery {
  readonly follow: boolean;
  readonly timestamps: boolean;
  readonly tailLines?: number;
  readonly sinceMs?: number;
  readonly limitBytes?: number;
  readonly stream: "All" | "Stdout" | "Stderr";
}

const batchBytes = 16 * 1024;

export function logQueryOf(query: URLSearchParams, nowMs: number): LogQuery {
  const previous = query.get("previous") === "true";
  const seconds = query.get("sinceSeconds");
  const sinceMs = seconds ? nowMs - Number(seconds) * 1000 : parseTime(query.get("sinceTime"));
  const stream = query.get("stream");
  return {
    follow: query.get("follow") === "true" && !previous,
    timestamps: query.get("timestamps") === "true",
    stream: stream === "Stdout" || stream === "Stderr" ? stream : "All",
    ...numberOption(query, "tailLines"),
    ...numberOption(query, "limitBytes"),
    ...(sinceMs === undefined ? {} : { sinceMs }),
  };
}

function numberOption<K extends string>(query: URLSearchParams, name: K): { readonly [key in K]?: number } {
  const text = query.get(name);
  const value = text === null || text === "" ? Number.NaN : Number(text);
  return (Number.isFinite(value) && value >= 0 ? { [name]: value } : {}) as { readonly [key in K]?: number };
}

export function logStream(
  runtime: Pick<Runtime, "readLog">,
  containerId: string,
  query: LogQuery,
  signal: AbortSignal,
): ReadableStream<Uint8Array> {
  const aborter = new AbortController();
  const abort = () => aborter.abort();
  signal.addEventListener("abort", abort, { once: true });
  const records = runtime.readLog(containerId, {
    follow: query.follow,
    ...(query.tailLines === undefined ? {} : { tailLines: query.tailLines }),
    ...(query.sinceMs === undefined ? {} : { sinceMs: query.sinceMs }),
    signal: aborter.signal,
  });
  const iterator = chunks(records, query)[Symbol.asyncIterator]();
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await iterator.next();
      if (!done) return controller.enqueue(value);
      signal.removeEventListener("abort", abort);
      controller.close();
    },
    async cancel() {
      aborter.abort();
      await iterator.return?.(undefined);
    },
  });
}

/** Each chunk costs a socket write, so the lines that are already available are batched. */
async function* chunks(records: AsyncIterable<LogRecord>, query: LogQuery): AsyncGenerator<Uint8Array> {
  let remaining = query.limitBytes ?? Number.POSITIVE_INFINITY;
  let isContinued = false;
  const batch: Uint8Array[] = [];
  let batchedBytes = 0;
  for await (const record of records) {
    if (query.stream === "All" || query.stream.toLowerCase() === record.stream) {
      const bytes = formatRecord(record, query.timestamps && !isContinued);
      isContinued = record.partial;
      batch.push(bytes.subarray(0, Math.min(bytes.length, remaining)));
      batchedBytes += bytes.length;
      remaining -= bytes.length;
    }
    if (remaining <= 0) break;
    const mayWait = query.follow && !record.hasNext;
    if (batch.length === 0 || (!mayWait && batchedBytes < batchBytes)) continue;
    batchedBytes = 0;
    yield concatBytes(batch.splice(0));
  }
  if (batch.length > 0) yield concatBytes(batch);
}

function formatRecord({ time, content, partial }: LogRecord, timestamps: boolean): Uint8Array {
  const prefix = timestamps ? new TextEncoder().encode(`${time} `) : new Uint8Array();
  const bytes = new Uint8Array(prefix.length + content.length + (partial ? 0 : 1));
  bytes.set(prefix);
  bytes.set(content, prefix.length);
  if (!partial) bytes[bytes.length - 1] = 0x0a;
  return bytes;
}
