/**
 * Reads from history: `?at=<revision or time>` on get and list, and `?history` on one object. Requires the
 * permission to read the current object, and reaches back only as far as that permission does.
 */
import { badRequest, formatMicroTime, notFound, serviceUnavailable } from "#api/index.ts";
import {
  type History,
  HistoryError,
  type HistoryVersion,
  type PointInTime,
  type TimestampedRevision,
} from "#store/mvcc/index.ts";
import { everything } from "../../admission/plugins/namespace-grants.ts";
import { accessRevisionOf } from "../../authz/history-access.ts";
import { queryParametersOf } from "../../context.ts";
import { checkReadable } from "#apiserver/encryption/index.ts";
import { mapHistoryErrors } from "../../registry/errors.ts";
import { objectKey, resourcePrefix, resourceName } from "../../registry/keys.ts";
import { parseBooleanParam } from "../../request-info.ts";
import { servedObjectOf } from "../response/encoders.ts";
import { listCacheEntries, type RangeReader } from "./list.ts";
import { selectionPredicateOf, type ResourceRequest } from "../request.ts";
import { jsonResponse, listResponse, objectResponse, type ObjectResponseOptions } from "../response/responses.ts";

const versionsDefault = 100;
const versionsMax = 1_000;
/** Pages are large, because each page scans all later keys. */
const pageKeys = 10_000;
/** These subresources return the parent object. Others have no history. */
const subresources: ReadonlySet<string> = new Set(["", "status"]);

/** Returns undefined for a request that does not read from history. */
export function historyHandler({
  context,
  info,
}: ResourceRequest): ((of: ResourceRequest) => Promise<Response>) | undefined {
  const parameters = queryParametersOf(context);
  const asksAt = parameters.has("at");
  const asksHistory = parseBooleanParam(parameters.get("history"));
  if (!asksAt && !asksHistory) return undefined;
  const isRead = subresources.has(info.subresource) && (info.verb === "get" || (info.verb === "list" && !asksHistory));
  if (!isRead || (asksAt && asksHistory)) {
    throw badRequest("history can be read only by get and list with at=, and by get with history=true");
  }
  if (asksHistory) return versions;
  return info.verb === "get" ? getAt : listAt;
}

async function getAt(request: ResourceRequest): Promise<Response> {
  const { parts, definition, info } = request;
  const history = await visibleHistory(request);
  const moment = await requestedMoment(request, history);
  const key = objectKey(resourcePrefix(definition), info);
  const { kvs } = await mapHistoryErrors(history.range({ key, revision: moment.revision }));
  const kv = kvs[0];
  if (kv === undefined) throw notFound(resourceName(definition), info.name);
  checkReadable(kvs);
  const stored = parts.versions.storageOf(definition);
  return objectResponse(
    atMoment(request, moment),
    { value: kv.value, revision: kv.modRevision, definition: stored },
    200,
  );
}

async function listAt(request: ResourceRequest): Promise<Response> {
  const { parts, context } = request;
  const history = await visibleHistory(request);
  const moment = await requestedMoment(request, history);
  const parameters = new URLSearchParams(context.url.searchParams);
  if (parameters.has("resourceVersion")) throw badRequest("at and resourceVersion cannot both be given");
  if (!parameters.has("continue")) {
    parameters.set("resourceVersion", String(moment.revision));
    parameters.set("resourceVersionMatch", "Exact");
  }
  const storage: RangeReader = { revision: moment.revision, range: (ask) => mapHistoryErrors(history.range(ask)) };
  const { entries, metadata } = await listCacheEntries({
    cache: parts.cache,
    storage,
    selection: selectionPredicateOf(request),
    parameters,
    pageKeys,
    eventLoop: parts.eventLoop,
  });
  return listResponse(atMoment(request, moment), entries, metadata);
}

/** Lists the versions, newest first. A deletion is an item without an object. */
async function versions(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition, info } = request;
  const history = await visibleHistory(request);
  const limit = Number(context.url.searchParams.get("limit") ?? versionsDefault);
  if (!Number.isInteger(limit) || limit < 1 || limit > versionsMax) {
    throw badRequest(`limit: Invalid value: must be between 1 and ${versionsMax}`);
  }
  const key = objectKey(resourcePrefix(definition), info);
  const token = context.url.searchParams.get("continue") || undefined;
  if (token !== undefined && !/^\d{1,15}$/.test(token)) throw badRequest("continue: Invalid value");
  // The token is the last revision of the previous page.
  const before = async (until: number, count: number) =>
    (await mapHistoryErrors(history.versions({ key, limit: count + 1, until })))
      .filter(({ revision }) => revision < until)
      .slice(0, count);
  const found = await (token ? before(Number(token), limit) : mapHistoryErrors(history.versions({ key, limit })));
  if (found.length === 0) throw notFound(resourceName(definition), info.name);
  checkReadable(found.map(({ value = new Uint8Array(0) }) => ({ key, value })));
  const items = found.map(({ revision, timeMs, value }) => ({
    revision: String(revision),
    time: formatMicroTime(timeMs),
    ...(value ? { object: servedObjectOf({ versions: parts.versions, definition }, { value, revision }) } : {}),
  }));
  const { revision: last } = found.at(-1)!;
  const metadata = (await before(last, 1)).length > 0 ? { continue: String(last) } : {};
  return jsonResponse(context, { apiVersion: "kubun.dev/v1alpha1", kind: "ObjectHistory", metadata, items });
}

/** Hides the versions that were replaced before the user got access, or may have been. */
async function visibleHistory(request: ResourceRequest): Promise<History> {
  const history = historyOf(request);
  const first = await firstVisibleRevision(request);
  if (first === 0) return history;
  return {
    keeps: (key) => history.keeps(key),
    async resolve(at) {
      const moment = await history.resolve(at);
      if (moment.revision >= first) return moment;
      const oldest = first === Infinity ? undefined : await history.resolve({ revision: first });
      throw new HistoryError(
        "TooOld",
        'the history from before your role was last changed needs the verb "history"',
        oldest,
      );
    },
    // A continue token names a revision of its own.
    range: async (ask) =>
      (ask.revision ?? 0) >= first
        ? history.range(ask)
        : { kvs: [], count: 0, more: false, revision: ask.revision ?? 0 },
    async versions(ask) {
      const all = await history.versions({ ...ask, limit: ask.limit + 1 });
      // A deletion reveals the object's name, so it is visible only with the version that it ended.
      const isVisible = (version?: HistoryVersion) =>
        version?.value !== undefined && version.lastKnownRevision >= first;
      return all.slice(0, ask.limit).filter((each, index) => isVisible(each.value ? each : all[index + 1]));
    },
  };
}

async function firstVisibleRevision({ parts, context: { user }, definition, info }: ResourceRequest): Promise<number> {
  if ((await parts.authorizer.authorize(user, everything)).allowed) return 0;
  const { verb, namespace, name } = info;
  const attributes = {
    type: "resource",
    verb,
    group: definition.group,
    resource: definition.plural,
    namespace,
    name,
  } as const;
  const first = accessRevisionOf(parts.roles, user, attributes);
  if (first > 0 || accessRevisionOf(parts.roles, user, { ...attributes, namespace: "" }) === 0) return first;
  // An earlier namespace with this name may have belonged to another tenant.
  const namespaces = parts.versions.find({ group: "", version: "v1", resource: "namespaces" })!;
  const { kvs } = await parts.storage.range({
    key: objectKey(resourcePrefix(namespaces), { namespace: "", name: namespace }),
  });
  return kvs[0]?.createRevision ?? Infinity;
}

function historyOf({ parts: { history }, definition }: ResourceRequest): History {
  if (history === undefined) throw serviceUnavailable("this server keeps no history");
  if (!history.keeps(resourcePrefix(definition))) throw badRequest(`the history has no ${definition.plural}`);
  return history;
}

function requestedMoment({ context }: ResourceRequest, history: History): Promise<TimestampedRevision> {
  return mapHistoryErrors(history.resolve(parsePointInTime(context.url.searchParams.get("at") ?? "")));
}

function parsePointInTime(text: string): PointInTime {
  if (/^\d{1,15}$/.test(text)) return { revision: Number(text) };
  const timeMs = /^\d{4}-\d\d-\d\dT/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(timeMs)) {
    throw badRequest(
      `at: Invalid value: ${JSON.stringify(text)}: must be a revision, or a time such as 2006-01-02T15:04:05Z`,
    );
  }
  return { timeMs };
}

/** Makes tables show ages as of that moment. */
function atMoment(
  { parts: { versions }, context, definition }: ResourceRequest,
  { timeMs }: TimestampedRevision,
): ObjectResponseOptions {
  return { versions, definition, context: { ...context, nowMs: timeMs } };
}
