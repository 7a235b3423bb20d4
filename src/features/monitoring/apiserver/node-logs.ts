/** Reads one node's search results. The node may be hostile, so its records are validated, and bounded in bytes and time. */
import * as v from "valibot";
import { kubeletPathOf } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { errorMessage, linesOf, raceTimeout, sleep } from "#lib/base/index.ts";
import { endOfNodeLogs, logLimits, type LogRecord, type NodeLogQuery } from "../api/index.ts";
import { nodeLogsRoute } from "../api/kubelet-routes.ts";
import { type MonitoringRequest, queryNode } from "./endpoint.ts";

/** The merge waits for the slowest node, which must leave the other nodes time to deliver. */
const waitMsMax = 3 * 60_000;
const bytesPerTurn = 64 * 1024;
const brokenOff = "its response broke off";

/** Never throws. After any failure, the last record is of type `unavailable`. */
export async function* readNodeLogs(
  request: MonitoringRequest,
  from: Node,
  query: NodeLogQuery,
): AsyncGenerator<LogRecord, void> {
  const node = from.metadata.name;
  try {
    for await (const line of linesOf(download(request, from, query), logLimits.recordLengthMax)) {
      if (line === endOfNodeLogs) return;
      if (line !== "") yield { ...parseRecord(line), node };
    }
    throw new Error(brokenOff);
  } catch (error) {
    yield { type: "unavailable", node, reason: errorMessage(error) };
  }
}

function parseRecord(line: string) {
  try {
    return v.parse(nodeLogsRoute.output, JSON.parse(line));
  } catch (cause) {
    throw new Error("its response is not valid", { cause });
  }
}

async function* download(request: MonitoringRequest, node: Node, query: NodeLogQuery): AsyncGenerator<Uint8Array> {
  const { clock } = request.world;
  let waitedMs = 0;
  async function inTime<T>(result: Promise<T>): Promise<T> {
    const startMs = clock.monotonicMs();
    const value = await raceTimeout(clock, nodeLogsRoute.timeoutMs, { result, late: undefined });
    if (value === undefined) throw new Error("the node does not respond");
    waitedMs += clock.monotonicMs() - startMs;
    if (waitedMs > waitMsMax) throw new Error("the search took too long; narrow the query");
    return value;
  }
  const aborter = new AbortController();
  const path = kubeletPathOf(nodeLogsRoute, { query: JSON.stringify(query) });
  try {
    const { body } = await inTime(queryNode(request, node, path, AbortSignal.any([request.signal, aborter.signal])));
    if (body === null) return;
    const reader = body.getReader();
    for (let bytes = 0; bytes <= logLimits.responseBytesMax;) {
      const { done, value } = await inTime(
        reader.read().catch((cause: unknown) => Promise.reject(new Error(brokenOff, { cause }))),
      );
      if (done) return;
      bytes += value.length;
      for (let at = 0; at < value.length; at += bytesPerTurn) {
        if (at > 0) await sleep(clock, 0);
        yield value.subarray(at, at + bytesPerTurn);
      }
    }
    throw new Error("the result is too large; narrow the query");
  } finally {
    aborter.abort();
  }
}
