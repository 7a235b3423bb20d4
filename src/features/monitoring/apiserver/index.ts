/** Mounts the monitoring API: `GET /kubun/v1/monitoring[/namespaces/NAME]/ENDPOINT`. */
import { badRequest, tooManyRequests } from "#api/index.ts";
import type { MountedApi } from "#apiserver/index.ts";
import { PerClientCounter } from "#lib/base/index.ts";
import { monitoringPath } from "../api/index.ts";
import { type MonitoringRequest, parseHistoryQuery } from "./endpoint.ts";

interface Endpoint {
  /** The permission that a caller needs, in the namespace or cluster-wide. */
  readonly verb: string;
  readonly group?: string;
  readonly resource: string;
  /** Handlers are imported lazily, because most servers are rarely asked. */
  readonly load: () => Promise<(request: MonitoringRequest) => Promise<Response> | Response>;
}

const endpoints = new Map<string, Endpoint>([
  [
    "failedrequests",
    { verb: "get", resource: "pods/log", load: async () => (await import("./failed-requests.ts")).serveFailedRequests },
  ],
  ["logs", { verb: "get", resource: "pods/log", load: async () => (await import("./logs.ts")).serveLogs }],
  [
    "metrics",
    {
      verb: "list",
      group: "metrics.k8s.io",
      resource: "pods",
      load: async () => (await import("./metrics.ts")).serveMetrics,
    },
  ],
  [
    "routeerrors",
    { verb: "list", resource: "pods", load: async () => (await import("./route-errors.ts")).serveRouteErrors },
  ],
  ["timeline", { verb: "list", resource: "events", load: async () => (await import("./timeline.ts")).serveTimeline }],
]);

/** For the authorization matrix and the list of public names. */
export const monitoringRoutes: readonly string[] = [...endpoints.keys()].flatMap((name) =>
  ["", "/namespaces/:namespace"].map((scope) => `GET ${monitoringPath}${scope}/${name}`),
);

/** Flow control does not hold back the requests of a mounted API, and most of these go to every node. */
const requestsPerPathMax = 8;
const requestsInFlight = new PerClientCounter();

export const monitoringApi: MountedApi = {
  prefix: monitoringPath,
  tokenOf: () => undefined,
  wrap: (context, next) => next(context),
  attributesOf(_, path) {
    const {
      namespace = "",
      endpoint: { verb, group = "", resource },
    } = parsePath(path);
    return [{ type: "resource", group, verb, resource, namespace, name: "" }];
  },
  async serve({ method, url, signal }, context) {
    if (method !== "GET") throw badRequest("the monitoring API supports only GET");
    const { pathname, searchParams: parameters } = new URL(url);
    const { namespace, endpoint } = parsePath(pathname);
    const query = parseHistoryQuery(namespace, parameters);
    const handle = await endpoint.load();
    if (!requestsInFlight.take(pathname, requestsPerPathMax))
      throw tooManyRequests("too many queries are in progress", 1);
    try {
      return await handle({ ...context, query, parameters, signal });
    } finally {
      requestsInFlight.giveBack(pathname);
    }
  },
};

function parsePath(path: string) {
  const [, namespace, name = ""] =
    /^(?:\/namespaces\/([a-z0-9-]+))?\/([a-z]+)$/.exec(path.slice(monitoringPath.length)) ?? [];
  const endpoint = endpoints.get(name);
  if (endpoint === undefined) throw badRequest("the path of the request is not valid");
  return { namespace, endpoint };
}
