/** Builds audit events in upstream's `audit.k8s.io/v1` format, with the same field order. Pure. */
import { formatMicroTime } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { isIp } from "#lib/base/index.ts";
import { remoteAddressOf } from "../remote-address.ts";
import type { RequestInfo, ResourceRequestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";
import type { AuditStage } from "./policy.ts";
import type { AuditRecord } from "./record.ts";
import { auditedUri, truncateAuditText } from "./secrets.ts";

/** The RequestContext fields that appear in events. */
export interface AuditedRequest {
  readonly id: string;
  readonly request: Request;
  readonly url: URL;
  readonly nowMs: number;
  readonly info: RequestInfo;
  /** The user after impersonation. */
  readonly user: UserInfo;
  /** The user before impersonation. Undefined if authentication failed. */
  readonly authenticatedUser?: UserInfo | undefined;
}

export interface AuditStageInfo {
  readonly stage: AuditStage;
  /** Time since the request arrived, with sub-millisecond precision. */
  readonly afterMs: number;
  readonly status?: Partial<Status> | undefined;
}

/** An event is encoded once for all backends. */
export interface AuditEvent {
  /** One line of JSON, without the newline. */
  readonly text: string;
  /** Returns the event without bodies, for backends with a size limit. Undefined if the event has no bodies. */
  readonly shortened: (() => string) | undefined;
}

export function auditEvent(request: AuditedRequest, record: AuditRecord, reached: AuditStageInfo): AuditEvent {
  const requestObject = record.has("Request") ? bodyOf(record, record.requestBody) : undefined;
  const responseObject =
    record.has("RequestResponse") && reached.stage !== "RequestReceived"
      ? bodyOf(record, record.responseBody)
      : undefined;
  const fields = fieldsOf(request, record, reached);
  if (requestObject === undefined && responseObject === undefined) {
    return { text: JSON.stringify(fields), shortened: undefined };
  }
  const annotations = { ...record.annotations, "audit.k8s.io/truncated": "true" };
  return {
    text: JSON.stringify({ ...fields, requestObject, responseObject }),
    shortened: () => JSON.stringify({ ...fields, annotations }),
  };
}

function fieldsOf(request: AuditedRequest, record: AuditRecord, { stage, afterMs, status }: AuditStageInfo): object {
  const { id, info, user, authenticatedUser, nowMs } = request;
  const { headers } = request.request;
  const isImpersonated = authenticatedUser !== undefined && user !== authenticatedUser;
  const annotations = Object.keys(record.annotations).length === 0 ? undefined : record.annotations;
  return {
    kind: "Event",
    apiVersion: "audit.k8s.io/v1",
    level: record.level,
    auditID: id,
    stage,
    requestURI: truncateAuditText(auditedUri(request.url, info), isDenied(status) ? deniedTextMax : Infinity),
    verb: info.verb,
    user: userOf(authenticatedUser),
    impersonatedUser: isImpersonated ? userOf(user) : undefined,
    sourceIPs: sourceAddresses(headers, remoteAddressOf(request.request)),
    userAgent: truncateAuditText(headers.get("user-agent") ?? "", userAgentMax) || undefined,
    objectRef: info.type === "resource" ? objectReference(info, request.url, record) : undefined,
    responseStatus: status && statusOf(status, record),
    requestObject: undefined,
    responseObject: undefined,
    requestReceivedTimestamp: formatMicroTime(nowMs),
    stageTimestamp: formatMicroTime(nowMs + afterMs),
    annotations,
  };
}

const userAgentMax = 1024;
/**
 * Maximum length of texts in the audit event for a denied request. Anyone can trigger such an event, so it must be
 * small.
 */
const deniedTextMax = 1024;

const isDenied = (status: Partial<Status> | undefined): boolean => status?.code === 401 || status?.code === 403;

function userOf(user: UserInfo | undefined): object {
  if (user === undefined) return {};
  const { username, uid, groups, extra } = user;
  return { username, uid: uid || undefined, groups, extra };
}

/** Truncates client-controlled names. No legitimate name is longer. */
const shortName = (text: string | undefined): string | undefined => (text ? truncateAuditText(text, 512) : undefined);

function objectReference(info: ResourceRequestInfo, url: URL, { object }: AuditRecord): object {
  const { resource, namespace, group, version, subresource } = info;
  return {
    resource: shortName(resource),
    namespace: shortName(namespace || object?.namespace),
    name: shortName(auditedObjectName(info, url) || object?.name),
    uid: object?.uid || undefined,
    apiGroup: shortName(group),
    apiVersion: shortName(version),
    resourceVersion: object?.resourceVersion || undefined,
    subresource: shortName(subresource),
  };
}

/** Returns the name in the path, or the one name that a list or watch selects. */
export function auditedObjectName(info: RequestInfo, url: URL): string {
  if (info.type === "path" || info.name !== "" || url.search === "") return info.type === "path" ? "" : info.name;
  const [, selected = ""] = /(?:^|,)metadata\.name==?([^,]*)/.exec(url.searchParams.get("fieldSelector") ?? "") ?? [];
  return selected;
}

const causesMax = 16;

/** Omits the message for requests that contain secrets, because validation messages quote the object. */
function statusOf({ status, message, reason, details, code }: Partial<Status>, record: AuditRecord): object {
  if (record.hasSecrets && record.hasBody) return { metadata: {}, status, reason, code };
  const causes = details?.causes?.slice(0, causesMax).map((cause) => ({
    ...cause,
    ...(cause.message === undefined ? {} : { message: truncateAuditText(cause.message) }),
  }));
  return {
    metadata: {},
    status,
    message:
      message === undefined ? undefined : truncateAuditText(message, isDenied({ code }) ? deniedTextMax : undefined),
    reason,
    details: details && {
      ...details,
      name: shortName(details.name),
      group: shortName(details.group),
      kind: shortName(details.kind),
      causes,
    },
    code,
  };
}

/** Returns the document, without managedFields if the policy omits them. */
function bodyOf({ treatment }: AuditRecord, read: (() => unknown) | undefined): unknown {
  const document = read?.();
  return treatment.omitManagedFields ? withoutManagedFields(document) : document;
}

function withoutManagedFields(document: unknown): unknown {
  if (typeof document !== "object" || document === null || Array.isArray(document)) return document;
  const { metadata, items, rows, ...rest } = document as Readonly<Record<string, unknown>>;
  return {
    ...rest,
    ...(metadata === undefined ? {} : { metadata: { ...(metadata as object), managedFields: undefined } }),
    ...(Array.isArray(items) ? { items: items.map(withoutManagedFields) } : {}),
    ...(Array.isArray(rows)
      ? { rows: rows.map((row: { object?: unknown }) => ({ ...row, object: withoutManagedFields(row.object) })) }
      : {}),
  };
}

/**
 * Returns the addresses from `X-Forwarded-For` or else `X-Real-Ip`, followed by the connection's address. Only the last
 * is trustworthy, because clients control the headers. Returns undefined for in-process requests.
 */
export function sourceAddresses(headers: Headers, connection: string | undefined): readonly string[] | undefined {
  const forwarded = (headers.get("x-forwarded-for") ?? "").split(",").slice(-addressesMax).map(trim).filter(isIp);
  const real = forwarded.length === 0 ? trim(headers.get("x-real-ip") ?? "") : "";
  const claimed = isIp(real) ? [real] : forwarded;
  const all = connection === undefined || claimed.at(-1) === connection ? claimed : [...claimed, connection];
  return all.length === 0 ? undefined : all;
}

const addressesMax = 32;
const trim = (text: string): string => text.trim();
