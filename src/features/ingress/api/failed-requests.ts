import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";

/** Each node keeps this many responses with a 4xx status for each route, and as many with a 5xx status. */
export const failedRequestsMax = 25;

export const failedRequestTextMax = 200;
const text = v.pipe(v.string(), v.maxLength(failedRequestTextMax));

export type FailedRequest = Infer<typeof failedRequestSchema>;

export const failedRequestSchema = v.object({
  time: v.pipe(v.string(), v.isoTimestamp()),
  /** `Kind/name` of the Ingress or route. */
  object: v.pipe(v.string(), v.maxLength(300)),
  client: text,
  method: text,
  host: text,
  /** Without the query, which often contains tokens. */
  path: text,
  status: v.pipe(v.number(), v.integer()),
  /** Why the proxy answered itself. Absent if the status is the application's. */
  cause: v.optional(text),
});
