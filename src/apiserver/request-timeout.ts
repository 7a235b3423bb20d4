import { type ApiError, badRequest, timeout } from "#api/index.ts";
import { type Cancel, type Clock, parseDuration } from "#lib/base/index.ts";
import type { ApiServerLimits } from "./limits.ts";

/** Calls `onTimeout` when a request times out, unless canceled first. `requestedMs` can shorten the timeout. */
export type RequestTimeout = (onTimeout: (error: ApiError) => void, requestedMs?: number) => Cancel;

/** A write that takes too long may still succeed: the error says only that it did not complete in time. */
export const createRequestTimeout =
  (clock: Clock, { requestTimeoutMs }: ApiServerLimits): RequestTimeout =>
  (onTimeout, requestedMs = requestTimeoutMs) =>
    clock.after(Math.min(requestedMs, requestTimeoutMs), () =>
      onTimeout(timeout("request did not complete within the allotted timeout")),
    );

/** Returns a request's `timeout` parameter, or undefined if it is absent or zero. Throws BadRequest. */
export function requestedTimeoutMs(url: URL): number | undefined {
  const text = url.search.includes("timeout=") ? url.searchParams.get("timeout") : null;
  if (!text) return undefined;
  const ms = parseDuration(text);
  if (ms === undefined) throw badRequest(`invalid timeout specified in the request URL - ${JSON.stringify(text)}`);
  return ms > 0 ? ms : undefined;
}
