/** The `failedrequests` endpoint, which merges what the proxies of all nodes remember. */
import * as v from "valibot";
import { badRequest, parseTime } from "#api/index.ts";
import { kubeletPathOf } from "#api/kubelet/index.ts";
import type { FailedRequest } from "#features/ingress/api/failed-requests.ts";
import { compare, getKey } from "#lib/base/index.ts";
import type { FailedRequestList } from "../api/index.ts";
import { nodeFailedRequestsRoute as route } from "../api/kubelet-routes.ts";
import { listNodes, type MonitoringRequest, queryNodes, routeResources } from "./endpoint.ts";

const requestsMax = 500;

export async function serveFailedRequests(request: MonitoringRequest): Promise<Response> {
  const { namespace, objects = [], sinceMs = 0, untilMs = Infinity } = request.query;
  if (namespace === undefined || objects.length === 0) throw badRequest("the query must name a namespace and objects");
  // A new route of the same name inherits nothing.
  const startsMs = new Map(
    objects.map((object) => {
      const [kind = "", name = ""] = object.split("/");
      const resource = getKey(routeResources, kind);
      const route = resource && request.objects.get(resource, { namespace, name });
      return [object, Math.max(sinceMs, parseTime(route?.metadata.creationTimestamp) ?? Infinity)];
    }),
  );
  const isWanted = ({ object, time }: FailedRequest) =>
    Date.parse(time) >= (startsMs.get(object) ?? Infinity) && Date.parse(time) < untilMs;
  let requests: readonly FailedRequest[] = [];
  const query = { ...route, nodes: listNodes(request), path: kubeletPathOf(route, { namespace, objects }) };
  const unavailable = await queryNodes(request, query, (json) => {
    const { success, output } = v.safeParse(route.output, JSON.parse(json), { abortEarly: true });
    if (!success) throw new Error("the node sent an invalid response");
    requests = [...requests, ...output.filter(isWanted)].sort((a, b) => compare(a.time, b.time)).slice(-requestsMax);
  });
  return Response.json({ requests, unavailable } satisfies FailedRequestList);
}
