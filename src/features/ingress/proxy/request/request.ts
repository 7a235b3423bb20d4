/** A routed request, and the accessors that filters use. Pure. */
import type { Header, HttpClient, RequestHead } from "#lib/http/index.ts";
import { expandTemplate, type Route, type NginxTemplate, type NginxVariable } from "../../api/routing/index.ts";
import { encodePath, encodeQueryValue } from "./request-target.ts";

export interface DownstreamClient extends HttpClient {
  /** The port that the client connected to. */
  readonly port: number;
  /** The port that the node listens on. Defaults to `port`. */
  readonly localPort?: number | undefined;
}

export interface ProxyRequest {
  /** The head to forward: with the backend's target, and without headers that the client may not set. */
  readonly head: RequestHead;
  /** Behind a trusted proxy, the original client. */
  readonly client: DownstreamClient;
  readonly route: Route;
  /** `host`, `path` and `query` are normalized by `request-target.ts`. */
  readonly host: string;
  readonly path: string;
  readonly query: string;
  /** True for an auth subrequest that the proxy itself created. */
  readonly isSubrequest?: boolean | undefined;
}

/** Returns the value of the first header with this name. */
export function headerOf(headers: readonly Header[], wanted: string): string | undefined {
  for (const [name, value] of headers) if (name === wanted) return value;
  return undefined;
}

export function cookieOf({ headers }: RequestHead, wanted: string): string | undefined {
  const pairs = headers.flatMap(([name, value]) => (name === "cookie" ? value.split(";") : []));
  return pairs
    .map((pair) => pair.trim())
    .find((pair) => pair.startsWith(`${wanted}=`))
    ?.slice(wanted.length + 1);
}

export const schemeOf = ({ isSecure }: DownstreamClient): string => (isSecure ? "https" : "http");

/** Expands a template. Client input is escaped, so the result is safe as a URL or a header value. */
export function expandRequestTemplate(template: NginxTemplate, request: ProxyRequest): string {
  let groups: readonly string[] | undefined;
  return expandTemplate(template, (variable, before) => {
    if (variable.type !== "group") return valueOf(variable, request).replace(/[^!-~]/g, encodeQueryValue);
    const { path: match } = request.route;
    groups ??= "pattern" in match ? match.pattern.groups(request.path) : [];
    const group = groups[variable.index] ?? "";
    return before.includes("?") ? group.split("/").map(encodeQueryValue).join("/") : encodePath(group);
  });
}

function valueOf(variable: Exclude<NginxVariable, { type: "group" }>, request: ProxyRequest): string {
  const { head, client, host, path, query } = request;
  if (variable.type === "header") return headerOf(head.headers, variable.name) ?? "";
  if (variable.type === "cookie") return cookieOf(head, variable.name) ?? "";
  if (variable.type !== "request") {
    const pair = query
      .slice(1)
      .split("&")
      .find((each) => each.startsWith(`${variable.name}=`));
    return pair?.slice(variable.name.length + 1) ?? "";
  }
  switch (variable.name) {
    case "address":
      return client.address;
    case "authority":
      return head.authority;
    case "escapedTarget":
      return encodeQueryValue(head.target);
    case "host":
      return host;
    case "method":
      return head.method;
    case "path":
      return encodePath(path);
    case "query":
      return query.slice(1);
    case "queryMark":
      return query.slice(0, 1);
    case "scheme":
      return schemeOf(client);
    case "target":
      return head.target;
  }
}
