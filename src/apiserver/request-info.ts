/** The verb, resource, namespace and name of a request, from its method and URL. */
import { badRequest, type GroupVersionResource } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";

export type RequestInfo = ResourceRequestInfo | NonResourceRequestInfo;

export interface ResourceRequestInfo extends GroupVersionResource {
  readonly type: "resource";
  /** One of get, list, watch, create, update, patch, delete and deletecollection. */
  readonly verb: string;
  readonly path: string;
  /** Empty for cluster-scoped resources and for requests across all namespaces. */
  readonly namespace: string;
  readonly name: string;
  readonly subresource: string;
  /** The path after the subresource, without the leading slash. */
  readonly rest: string;
}

export interface NonResourceRequestInfo {
  readonly type: "path";
  /** The HTTP method in lowercase. */
  readonly verb: string;
  readonly path: string;
  /** Set if a `MountedApi` serves the path. */
  readonly isMounted?: true;
}

const verbOfMethod = lookupTable<string>({
  POST: "create",
  GET: "get",
  HEAD: "get",
  PUT: "update",
  PATCH: "patch",
  DELETE: "delete",
});

/** Subresources of a Namespace, as opposed to resources in it: `/namespaces/x/status`. */
const namespaceSubresources: ReadonlySet<string> = new Set(["status", "finalize"]);

/** Returns undefined for a path with broken percent-encoding. */
export function requestInfo(method: string, url: URL): RequestInfo | undefined {
  const path = url.pathname;
  const parts = decodeParts(path);
  if (parts === undefined) return undefined;
  const isCore = parts[0] === "api";
  /** Index of the next part to read. */
  let at = isCore ? 2 : 3;
  if ((!isCore && parts[0] !== "apis") || parts.length <= at) return { type: "path", verb: method.toLowerCase(), path };
  const group = isCore ? "" : parts[1]!;
  const version = parts[at - 1]!;
  const isLegacyWatch = parts[at] === "watch" && parts.length > at + 1;
  if (isLegacyWatch) at += 1;
  let namespace = "";
  if (parts[at] === "namespaces" && parts.length > at + 1) {
    namespace = parts[at + 1]!;
    const isItself = parts.length === at + 2 || namespaceSubresources.has(parts[at + 2]!);
    if (!isItself) at += 2;
  }
  const name = parts[at + 1] ?? "";
  return {
    type: "resource",
    path,
    group,
    version,
    resource: parts[at]!,
    namespace,
    name,
    subresource: parts[at + 2] ?? "",
    rest: parts.length > at + 3 ? parts.slice(at + 3).join("/") : "",
    verb: resourceVerb({ method, url, name, isLegacyWatch }),
  };
}

function resourceVerb(of: { method: string; url: URL; name: string; isLegacyWatch: boolean }): string {
  const verb = verbOfMethod[of.method] ?? of.method.toLowerCase();
  if (verb === "delete" && of.name === "") return "deletecollection";
  if (verb !== "get") return verb;
  const isWatch = of.isLegacyWatch || parseBooleanParam(of.url.searchParams.get("watch"));
  if (of.name === "") return isWatch ? "watch" : "list";
  return of.isLegacyWatch ? "watch" : "get";
}

/**
 * Parses a boolean query parameter as upstream does: every value except `0` and `false` is true. Python sends `True`
 * and `False`.
 */
export function parseBooleanParam(value: string | null): boolean {
  return value !== null && value !== "0" && value.toLowerCase() !== "false";
}

/** Rejects segments that decode to contain a slash, because they become store keys and paths on other servers. */
export function checkPathSegments({ resource, subresource, name, namespace }: ResourceRequestInfo): void {
  for (const segment of [name, namespace, resource, subresource]) {
    if (/[/%\0]/.test(segment))
      throw badRequest(`invalid resource name ${JSON.stringify(segment)}: [may not contain '/' or '%']`);
  }
}

function decodeParts(path: string): string[] | undefined {
  const split = path.split("/");
  // Most paths have no empty part except the first, and so need no filter.
  const parts = split.indexOf("", 1) < 0 ? split.slice(1) : split.filter((part) => part !== "");
  if (!path.includes("%")) return parts;
  try {
    return parts.map(decodeURIComponent);
  } catch {
    return undefined;
  }
}

const longRunning: ReadonlySet<string> = new Set(["attach", "exec", "log", "portforward", "proxy"]);

/** Reports whether the client decides how long the request lasts. */
export function isLongRunning(info: RequestInfo): boolean {
  if (info.type === "path") return info.isMounted === true && info.verb !== "head";
  return info.verb === "watch" || longRunning.has(info.subresource);
}
