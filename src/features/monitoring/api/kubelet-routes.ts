/** The routes through which the API server reads a node's history, after it has authorized the user. */
import * as v from "valibot";
import { defineKubeletRoute, queryNumber } from "#api/kubelet/index.ts";
import { failedRequestSchema } from "#features/ingress/api/failed-requests.ts";
import { dayMs, measurementRowSchema, minuteMs, resolutions } from "./measurement.ts";

const wholeMinutes = v.pipe(queryNumber, v.safeInteger(), v.gtValue(0), v.multipleOf(minuteMs));
const rangeMsMax = resolutions.coarse.retentionMs + 2 * dayMs;
const listOfOne = v.pipe(
  v.string(),
  v.transform((item): readonly string[] => [item]),
);

export const nodeMetricsRoute = defineKubeletRoute({
  method: "GET",
  path: "/stats/measurements",
  access: "stats",
  input: v.pipe(
    v.object({
      sinceMs: wholeMinutes,
      untilMs: wholeMinutes,
      stepMs: wholeMinutes,
      namespaceUid: v.optional(v.string()),
      objects: v.optional(v.union([v.array(v.string()), listOfOne])),
    }),
    v.check(({ sinceMs, untilMs }) => untilMs - sinceMs <= rangeMsMax, "the range is too long"),
  ),
  output: v.array(measurementRowSchema),
  timeoutMs: 5_000,
});

export const nodeFailedRequestsRoute = defineKubeletRoute({
  method: "GET",
  path: "/failedRequests",
  access: "proxy",
  input: v.object({ namespace: v.string(), objects: v.union([v.array(v.string()), listOfOne]) }),
  output: v.array(failedRequestSchema),
  timeoutMs: 5_000,
});

const label = v.pipe(v.string(), v.maxLength(1024));
const time = v.pipe(v.string(), v.regex(/^\d{4}-[\d-]{5}T[\d:]{8}\.\d{9}Z$/), v.isoTimestamp());
const integer = v.pipe(v.number(), v.safeInteger());
const run = { time, object: label, pod: label, container: label, restartCount: integer };
const recordSchema = v.variant("type", [
  v.object({ type: v.literal("line"), ...run, stream: v.picklist(["stdout", "stderr"]), text: v.string() }),
  v.object({ type: v.literal("exit"), ...run, exitCode: integer, reason: label }),
  v.object({ type: v.literal("gap"), time, endTime: time, object: label, reason: label }),
  v.object({ type: v.literal("unavailable"), reason: label }),
]);

/**
 * `query` is a `NodeLogQuery` in JSON. The response has one record per line. Empty lines show that the search is alive,
 * and `endOfNodeLogs` that it is complete. Requires the same permission as `/containerLogs`.
 */
export const nodeLogsRoute = defineKubeletRoute({
  method: "GET",
  path: "/containerLogHistory",
  access: "proxy",
  input: v.object({ query: v.string() }),
  output: recordSchema,
  timeoutMs: 10_000,
});
