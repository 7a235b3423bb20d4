/** Reads the log history, one page at a time. */
import type { Pod } from "#api/types/core.v1.ts";
import { request } from "#dashboard/browser/state/index.ts";
import { escapeRegExp, type LogSearchResult, printableLogText, sortableTimeOf } from "#dashboard/model/index.ts";
import { linesOf } from "#lib/base/index.ts";
import { historyOwnerOf, logHistoryPath, type LogHistoryQuery, type LogRecord } from "../api/index.ts";
import { sourceOf } from "./model/log-rows.ts";

export const pageLines = 1000;
/** `tailLines` does not limit exits and gaps. */
const pageRecordsMax = 2 * pageLines;
const recordLengthMax = 8 << 20;

export const patternOf = (text: string): string => `(?i)${escapeRegExp(text)}`;

/** Without `tailLines`, it disconnects after one page, which ends the search on the nodes. */
export async function readPage(query: LogHistoryQuery, signal: AbortSignal) {
  const { body } = await request(logHistoryPath(query), { signal });
  const all: LogRecord[] = [];
  for await (const line of linesOf(chunksOf(body!), recordLengthMax)) {
    if (line !== "") all.push(JSON.parse(line) as LogRecord);
    if (query.tailLines === undefined && all.length === pageLines) break;
  }
  return {
    records: all.filter((record) => record.type !== "unavailable").slice(-pageRecordsMax),
    unavailable: all.filter((record) => record.type === "unavailable"),
    isFull: all.length >= pageLines,
  };
}

/** Safari cannot iterate over a stream. */
async function* chunksOf(stream: ReadableStream<Uint8Array>) {
  const reader = stream.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel();
  }
}

/** The pods are in one namespace. */
export async function searchLogs(pods: readonly Pod[], word: string, signal: AbortSignal): Promise<LogSearchResult> {
  const names = new Set(pods.map(({ metadata }) => metadata.name));
  const objects = [...new Set(pods.map(historyOwnerOf))];
  const query = { namespace: pods[0]!.metadata.namespace, objects, grep: patternOf(word), tailLines: pageLines };
  const { records, unavailable, isFull } = await readPage(query, signal);
  return {
    lines: records.flatMap((record) =>
      record.type === "line" && names.has(record.pod)
        ? [{ time: sortableTimeOf(record.time), source: sourceOf(record), text: printableLogText(record.text) }]
        : [],
    ),
    isCut: isFull || records.some(({ type }) => type === "gap"),
    silentNodes: unavailable.map(({ node }) => node),
  };
}
