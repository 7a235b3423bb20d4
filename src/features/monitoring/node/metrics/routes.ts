import { Hono } from "hono";
import { type PeerRouteEnv, RequestError, type RequireAccess } from "#node/kubelet/public.ts";
import {
  dayMs,
  type MeasurementQuery,
  type MeasurementRow,
  minuteMs,
  nodeMetricsPath,
  resolutions,
} from "../../api/measurement.ts";

/** Serves a node's metrics history to the API server, which authorizes the user. */
export function metricsHistoryRoutes(
  read: (query: MeasurementQuery) => Promise<readonly MeasurementRow[]>,
  needs: RequireAccess,
): Hono<PeerRouteEnv> {
  return new Hono<PeerRouteEnv>().get(nodeMetricsPath, needs(["stats"]), async ({ req }) => {
    const minutesOf = (name: string): number => {
      const value = Number(req.query(name));
      if (Number.isSafeInteger(value) && value > 0 && value % minuteMs === 0) return value;
      throw new RequestError(400, `${name} must be a multiple of ${minuteMs}`);
    };
    const range = { sinceMs: minutesOf("sinceMs"), untilMs: minutesOf("untilMs"), stepMs: minutesOf("stepMs") };
    if (range.untilMs - range.sinceMs > resolutions.coarse.retentionMs + 2 * dayMs)
      throw new RequestError(400, "the range is too long");
    return Response.json(
      await read({ ...range, namespaceUid: req.query("namespaceUid"), objects: req.queries("objects") }),
    );
  });
}
