/** The logs of current and earlier containers, merged from all nodes. */
import type { Client } from "#api/client/index.ts";
import { linesOf } from "#lib/base/index.ts";
import { type HistoryQuery, monitoringQueryPath, type UnavailableNode } from "./query.ts";

/** `objects` selects workloads, Jobs or pods, which need not exist any longer. */
export interface LogHistoryQuery extends HistoryQuery {
  readonly namespace: string;
  readonly container?: string | undefined;
  /** Returns only the lines that match this pattern (see `compileLogPattern`). Other records are always returned. */
  readonly grep?: string | undefined;
  /** Returns only the last lines, at most `logLimits.tailLinesMax`. */
  readonly tailLines?: number | undefined;
}

/** The response has one `LogRecord` of JSON per line, oldest first. */
export const logHistoryPath = (query: LogHistoryQuery): string => monitoringQueryPath("logs", query);

/** Yields the records of a query. Throws if the response breaks off. */
export async function* readLogHistory(
  client: Client,
  query: LogHistoryQuery,
  signal?: AbortSignal,
): AsyncGenerator<LogRecord> {
  const { body } = await client.raw(logHistoryPath(query), { signal });
  // The server adds the node's name to each record.
  for await (const line of linesOf(body!, 2 * logLimits.recordLengthMax)) yield JSON.parse(line) as LogRecord;
}

export type LogRecord =
  | (RunRecord & { readonly type: "line"; readonly stream: "stdout" | "stderr"; readonly text: string })
  | (RunRecord & { readonly type: "exit"; readonly exitCode: number; readonly reason: string })
  /** The logs of `object` between `time` and `endTime` were discarded, or were not searched. `*` is any object. */
  | {
      readonly type: "gap";
      readonly time: string;
      readonly endTime: string;
      readonly node: string;
      readonly object: string;
      readonly reason: string;
    }
  | (UnavailableNode & { readonly type: "unavailable" });

/** A run is one container, from its start to its exit. */
interface RunRecord {
  /** RFC 3339. */
  readonly time: string;
  readonly node: string;
  /** See `historyOwnerOf`. */
  readonly object: string;
  readonly pod: string;
  readonly container: string;
  readonly restartCount: number;
}

export type LogGap = Extract<LogRecord, { type: "gap" }>;

export const logLimits = {
  tailLinesMax: 10_000,
  /** The last lines are held in memory. */
  tailBytesMax: 8 * 2 ** 20,
  /** Longer lines are split into several records. */
  lineLengthMax: 256 * 1024,
  /** JSON needs six characters for a control character. */
  recordLengthMax: 2 * 2 ** 20,
  /** What one node returns for one query. */
  responseBytesMax: 512 * 2 ** 20,
  queryMsMax: 10 * 60_000,
} as const;

/** Compiles a JavaScript regular expression, which ignores case if it starts with `(?i)`. Throws SyntaxError. */
export function compileLogPattern(pattern: string): RegExp {
  if (pattern.length > 1000) throw new SyntaxError("the pattern has more than 1000 characters");
  return pattern.startsWith("(?i)") ? new RegExp(pattern.slice(4), "i") : new RegExp(pattern);
}

/** Formats a time with nine decimals, so that times can be compared as strings. */
export const logTimeOf = (ms: number): string => new Date(ms).toISOString().replace("Z", "000000Z");

export const endOfNodeLogs = '{"type":"end"}';

export interface NodeLogQuery extends LogHistoryQuery {
  readonly namespaceUid: string;
}
