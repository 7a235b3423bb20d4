/** Mounts the monitoring API: `GET /kubun/v1/monitoring[/namespaces/NAME]/ENDPOINT`. */
import { badRequest } from "#api/index.ts";
import type { MountedApi } from "#apiserver/index.ts";
import { monitoringPath } from "../api/index.ts";
import { type MonitoringRequest, parseHistoryQuery } from "./endpoint.ts";

interface Endpoint {
  /** The permission in the core API group that a caller needs, in the namespace or cluster-wide. */
  readonly verb: string;
  readonly resource: string;
  /** Handlers are imported lazily, because most servers are rarely asked. */
  readonly load: () => Promise<(request: MonitoringRequest) => Promise<Response> | Response>;
}

const endpoints = new Map<string, Endpoint>([]);

export const monitoringApi: MountedApi = {
  prefix: monitoringPath,
  tokenOf: () => undefined,
  wrap: (context, next) => next(context),
  attributesOf(_, path) {
    const {
      namespace = "",
      endpoint: { verb, resource },
    } = parsePath(path);
    return [{ type: "resource", group: "", verb, resource, namespace, name: "" }];
  },
  async serve({ method, url, signal }, context) {
    if (method !== "GET") throw badRequest("the monitoring API supports only GET");
    const { pathname, searchParams: parameters } = new URL(url);
    const { namespace, endpoint } = parsePath(pathname);
    const query = parseHistoryQuery(namespace, parameters);
    return (await endpoint.load())({ ...context, query, parameters, signal });
  },
};

function parsePath(path: string) {
  const [, namespace, name = ""] =
    /^(?:\/namespaces\/([a-z0-9-]+))?\/([a-z]+)$/.exec(path.slice(monitoringPath.length)) ?? [];
  const endpoint = endpoints.get(name);
  if (endpoint === undefined) throw badRequest("the path of the request is not valid");
  return { namespace, endpoint };
}
