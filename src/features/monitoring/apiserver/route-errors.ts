/** The `routeerrors` endpoint. It reads only the watch cache, because every evaluation of the problems calls it. */
import * as v from "valibot";
import { isNodeReady, parseTime } from "#api/index.ts";
import { type RouteErrors, routeErrorsAnnotation, routeErrorsMax } from "../api/index.ts";
import { listNodes, type MonitoringRequest, routeResources } from "./endpoint.ts";

const reportSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.array(
    v.object({
      kind: v.picklist(["Ingress", "HTTPRoute", "GRPCRoute"]),
      namespace: v.string(),
      name: v.string(),
      sinceMs: v.pipe(v.number(), v.minValue(0), v.maxValue(1e14)),
      percent: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(100)),
    }),
  ),
  v.maxLength(routeErrorsMax),
);

export function serveRouteErrors(request: MonitoringRequest): Response {
  const { query, objects } = request;
  const routes = new Map<string, RouteErrors>();
  for (const node of listNodes(request)) {
    const annotation = node.metadata.annotations?.[routeErrorsAnnotation];
    if (annotation === undefined || !isNodeReady(node)) continue;
    const { success, output } = v.safeParse(reportSchema, annotation);
    for (const report of success ? output : []) {
      if (report.namespace !== (query.namespace ?? report.namespace)) continue;
      const { uid, creationTimestamp } = objects.get(routeResources[report.kind], report)?.metadata ?? {};
      if (uid === undefined) continue;
      const other = routes.get(uid) ?? report;
      const sinceMs = Math.max(Math.min(report.sinceMs, other.sinceMs), parseTime(creationTimestamp) ?? 0);
      routes.set(uid, { ...report, sinceMs, percent: Math.max(report.percent, other.percent) });
    }
  }
  return Response.json([...routes.values()]);
}
