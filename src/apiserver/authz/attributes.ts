/** The attributes that a request is authorized by, and the Forbidden message. */
import { ApiError, forbidden } from "#api/index.ts";
import type { RequestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";

export type Attributes = ResourceAttributes | NonResourceAuthzAttributes;

export interface ResourceAttributes {
  readonly type: "resource";
  readonly verb: string;
  readonly group: string;
  /** Includes the subresource, as in `pods/log`. */
  readonly resource: string;
  readonly namespace: string;
  /** From the path, or from a `metadata.name` field selector. */
  readonly name: string;
  /** The API version. Empty if unknown. */
  readonly version?: string;
  /** The raw selectors of a list or watch. Only webhooks use them. */
  readonly fieldSelector?: string;
  readonly labelSelector?: string;
  /** The field selector's equalities, which the node authorizer uses to let a node list its own pods. */
  readonly fields?: Readonly<Record<string, string>>;
}

export interface NonResourceAuthzAttributes {
  readonly type: "path";
  readonly verb: string;
  readonly path: string;
}

function attributesOf(info: RequestInfo, url: URL): Attributes {
  if (info.type === "path") return { type: "path", verb: info.verb, path: info.path };
  const { verb, group, version, namespace, subresource } = info;
  const resource = subresource === "" ? info.resource : `${info.resource}/${subresource}`;
  // Selectors are meaningless for other verbs.
  const isRead = verb === "list" || verb === "watch";
  const hasSelectors = url.search !== "" && (isRead || verb === "deletecollection");
  const selectors = hasSelectors ? selectorsOf(url) : undefined;
  const fields = selectors && selectedFields(selectors.fieldSelector);
  const name = info.name || (isRead && fields?.["metadata.name"]) || "";
  return {
    type: "resource",
    verb,
    group,
    version,
    resource,
    namespace,
    name,
    ...selectors,
    ...(fields ? { fields } : {}),
  };
}

const selectorsOf = ({ searchParams }: URL) => ({
  fieldSelector: searchParams.get("fieldSelector") ?? "",
  labelSelector: searchParams.get("labelSelector") ?? "",
});

/**
 * WebSocket requests for these are GETs, but they also require the `create` verb so that read access does not grant
 * access to containers.
 */
const streams: ReadonlySet<string> = new Set(["pods/exec", "pods/attach", "pods/portforward"]);

/** Returns the attributes that must all be allowed for the request to proceed. */
export function requiredAttributes(info: RequestInfo, url: URL): readonly Attributes[] {
  const attributes = attributesOf(info, url);
  const isStream = attributes.type === "resource" && attributes.group === "" && streams.has(attributes.resource);
  return isStream && attributes.verb === "get" ? [attributes, { ...attributes, verb: "create" }] : [attributes];
}

/** Returns only the equalities. Ignores a selector with escapes, which would have to be decoded first. */
export function selectedFields(selector: string): Record<string, string> | undefined {
  if (selector === "" || selector.includes("\\")) return undefined;
  const terms = selector.split(",").map((term) => /^([\w./-]+)==?([^=!]*)$/.exec(term));
  const equalities = terms.flatMap((term) => (term ? [[term[1]!, term[2]!] as const] : []));
  return equalities.length === 0 ? undefined : Object.fromEntries(equalities);
}

export function accessDeniedError(user: UserInfo, attributes: Attributes, reason = ""): ApiError {
  const text = `${denialText(user, attributes)}${reason === "" ? "" : `: ${reason}`}`;
  if (attributes.type === "path") return forbiddenPath(text);
  const { group, resource, name } = attributes;
  return forbidden({ group, resource: resource.split("/", 1)[0] }, name, text);
}

function denialText(user: UserInfo, attributes: Attributes): string {
  const who = `User ${JSON.stringify(user.username)} cannot ${attributes.verb}`;
  if (attributes.type === "path") return `${who} path ${JSON.stringify(attributes.path)}`;
  const { group, resource, namespace } = attributes;
  const where = namespace === "" ? "at the cluster scope" : `in the namespace ${JSON.stringify(namespace)}`;
  return `${who} resource ${JSON.stringify(resource)} in API group ${JSON.stringify(group)} ${where}`;
}

function forbiddenPath(why: string): ApiError {
  return new ApiError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: `forbidden: ${why}`,
    reason: "Forbidden",
    details: {},
    code: 403,
  });
}
