/** Asks every node to search its logs, and merges the results in time order. */
import TinyQueue from "tinyqueue";
import { badRequest, tooManyRequests } from "#api/index.ts";
import { errorMessage, PerClientCounter, streamFromChunks } from "#lib/base/index.ts";
import { compileLogPattern, logLimits, type LogRecord, logTimeOf, type NodeLogQuery } from "../api/index.ts";
import { listNodes, listRemovedNodes, type MonitoringRequest, namespaceUidOf } from "./endpoint.ts";
import { readNodeLogs } from "./node-logs.ts";

const batchLength = 32 * 1024;
/** Unlike other queries, a search continues after its handler has returned. */
const searchesPerNamespaceMax = 8;
const openSearches = new PerClientCounter();

export function serveLogs(request: MonitoringRequest): Response {
  const query = parseLogQuery(request);
  request.signal.throwIfAborted();
  if (!openSearches.take(query.namespaceUid, searchesPerNamespaceMax))
    throw tooManyRequests("too many log searches are in progress in this namespace", 1);
  const slot = new DisposableStack();
  slot.defer(() => openSearches.giveBack(query.namespaceUid));
  request.signal.addEventListener("abort", () => slot.dispose());
  const merged = mergeByTime([
    gapsOfRemovedNodes(request),
    ...listNodes(request).map((node) => readNodeLogs(request, node, query)),
  ]);
  const records = query.tailLines === undefined ? merged : lastLines(merged, query.tailLines);
  return new Response(streamFromChunks(encode(records, slot)), { headers: { "Content-Type": "application/x-ndjson" } });
}

function parseLogQuery(request: MonitoringRequest): NodeLogQuery {
  const { namespace } = request.query;
  if (namespace === undefined) throw badRequest("logs can be searched in only one namespace at a time");
  const { container, grep, tailLines: tail } = Object.fromEntries(request.parameters);
  if (tail !== undefined && !(/^\d+$/.test(tail) && Number(tail) <= logLimits.tailLinesMax))
    throw badRequest(`the number of last lines must be between 0 and ${logLimits.tailLinesMax}`);
  try {
    compileLogPattern(grep ?? "");
  } catch (error) {
    throw badRequest(errorMessage(error));
  }
  const tailLines = tail === undefined ? undefined : Number(tail);
  return { ...request.query, namespace, namespaceUid: namespaceUidOf(request, namespace), container, grep, tailLines };
}

type Records = AsyncGenerator<LogRecord, void>;

async function* gapsOfRemovedNodes(request: MonitoringRequest): Records {
  const time = logTimeOf(request.query.sinceMs ?? 0);
  for (const { node, reason, endMs } of await listRemovedNodes(request))
    yield { type: "gap", time, endTime: logTimeOf(endMs), node, object: "*", reason };
}

async function* mergeByTime(streams: readonly Records[]): Records {
  const heads = new TinyQueue<{ time: string; record: LogRecord; stream: Records }>([], (a, b) =>
    a.time < b.time ? -1 : 1,
  );
  const advance = async (stream: Records): Promise<void> => {
    const { value: record } = await stream.next();
    if (record) heads.push({ time: record.type === "unavailable" ? "" : record.time, record, stream });
  };
  try {
    await Promise.all(streams.map(advance));
    for (let head = heads.pop(); head; head = heads.pop()) {
      yield head.record;
      await advance(head.stream);
    }
  } finally {
    await Promise.all(streams.map((stream) => stream.return()));
  }
}

/** Keeps the last `count` lines, the exits after the first of them, and every notice of missing data. */
async function* lastLines(records: Records, count: number): Records {
  type Kept = Extract<LogRecord, { type: "line" | "exit" }>;
  const kept: { record: Kept; bytes: number }[] = [];
  const total = { lines: 0, bytes: 0 };
  let firstOmitted: Kept | undefined;
  for await (const record of records) {
    if (record.type === "unavailable" || record.type === "gap") {
      yield record;
      continue;
    }
    const bytes = JSON.stringify(record).length;
    kept.push({ record, bytes });
    total.bytes += bytes;
    if (record.type === "line") total.lines++;
    while (total.lines > count || total.bytes > logLimits.tailBytesMax) {
      const oldest = kept.shift()!;
      if (total.lines <= count) firstOmitted ??= oldest.record;
      total.bytes -= oldest.bytes;
      if (oldest.record.type === "line") total.lines--;
    }
  }
  if (firstOmitted && total.lines < count) {
    const { time, node } = firstOmitted;
    const reason = "the result is too large; narrow the query";
    yield { type: "gap", time, endTime: kept[0]?.record.time ?? time, node, object: "*", reason };
  }
  for (const { record } of kept) yield record;
}

async function* encode(records: Records, slot: Disposable): AsyncGenerator<Uint8Array> {
  using _slot = slot;
  const encoder = new TextEncoder();
  let batch = "";
  for await (const record of records) {
    batch += `${JSON.stringify(record)}\n`;
    if (batch.length < batchLength) continue;
    yield encoder.encode(batch);
    batch = "";
  }
  if (batch !== "") yield encoder.encode(batch);
}
