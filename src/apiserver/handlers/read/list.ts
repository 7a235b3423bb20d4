/** LIST: from the cache, or from the store if the request names an exact revision. */
import { ApiError, badRequest, expired, invalid, type FieldError } from "#api/index.ts";
import type { ListMeta } from "#api/types/meta.v1.ts";
import type { HistoryRangeResponse, RangeRequest } from "#store/mvcc/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import { CacheEntry } from "../../cache/entry.ts";
import { convertEntries } from "../../cache/custom-conversion.ts";
import { selectEntries, type SelectionPredicate } from "../../cache/selection.ts";
import type { WatchCache } from "../../cache/watch-cache.ts";
import { checkReadable } from "#apiserver/encryption/index.ts";
import type { EventLoop } from "../../event-loop.ts";
import { statusOfStorageError, tooLargeResourceVersion } from "../../registry/errors.ts";
import { namespacePrefix, prefixEnd, resourcePrefix, resourceName } from "../../registry/keys.ts";
import { decodeContinue, encodeContinue } from "./continue-token.ts";

/** The store or its history. */
export interface RangeReader {
  readonly revision: number;
  range(request: RangeRequest): Promise<HistoryRangeResponse>;
}

export interface ListRequest {
  readonly cache: WatchCache;
  readonly storage: RangeReader;
  readonly selection: SelectionPredicate;
  readonly parameters: URLSearchParams;
  readonly pageKeys: number;
  readonly eventLoop: Pick<EventLoop, "pauses">;
}

export interface CacheListResult {
  readonly entries: readonly CacheEntry[];
  readonly metadata: ListMeta;
}

export async function listCacheEntries(request: ListRequest): Promise<CacheListResult> {
  const { entries, metadata } = await listStored(request);
  return { entries: await convertEntries(request.selection.definition, entries), metadata };
}

async function listStored(request: ListRequest): Promise<CacheListResult> {
  const parameters = parseListParameters(request.parameters);
  const { limit, resourceVersion, match, token } = parameters;
  if (token !== "") return continueList(request, limit, token);
  if (resourceVersion > 0 && match === "Exact") {
    return listAt(request, { revision: resourceVersion, limit, from: "" });
  }
  if (resourceVersion > 0) await request.cache.atLeast(resourceVersion);
  else if (parameters.isUnset) await request.cache.fresh();
  else await request.cache.ready;
  return listCached(request, limit);
}

async function listCached({ cache, selection, eventLoop }: ListRequest, limit: number): Promise<CacheListResult> {
  const { revision } = cache;
  const { definition, namespace, isFiltered } = selection;
  const metadata: ListMeta = { resourceVersion: String(revision) };
  cache.resource(definition).checkReadable(selection);
  if (!isFiltered) {
    const { entries, remaining } = cache.resource(definition).page(namespace, limit);
    if (remaining > 0) addContinue(metadata, { selection, last: entries.at(-1)!, revision, remaining });
    return { entries, metadata };
  }
  const all = await convertEntries(definition, cache.resource(definition).candidates(selection));
  const pause = eventLoop.pauses();
  if (limit === 0) return { entries: await selectEntries(selection, all, pause), metadata };
  const entries: CacheEntry[] = [];
  for (const [index, entry] of all.entries()) {
    const pausing = pause(entry.value.length);
    if (pausing !== undefined) await pausing;
    if (!selection.matches(entry)) continue;
    entries.push(entry);
    if (entries.length < limit) continue;
    const remaining = all.length - index - 1;
    if (remaining > 0) addContinue(metadata, { selection, last: entry, revision, remaining });
    break;
  }
  return { entries, metadata };
}

/** Selectors match converted objects. Without a selector only the returned page is converted. */
const toSelect = ({ definition, isFiltered }: SelectionPredicate, entries: readonly CacheEntry[]) =>
  isFiltered ? convertEntries(definition, entries) : entries;

async function continueList(request: ListRequest, limit: number, token: string): Promise<CacheListResult> {
  const { revision, start } = decodeContinue(token);
  return listAt(request, { revision: Math.max(revision, 0), limit, from: start });
}

interface ListAt {
  /** 0 means the current revision. */
  readonly revision: number;
  readonly limit: number;
  /** The first key, relative to the resource prefix. Empty to start at the beginning. */
  readonly from: string;
}

async function listAt(request: ListRequest, at: ListAt): Promise<CacheListResult> {
  const { selection, pageKeys } = request;
  const prefix = resourcePrefix(selection.definition);
  const within = selection.key ?? namespacePrefix(prefix, selection.namespace);
  const rangeEnd = selection.key === undefined ? prefixEnd(within) : `${within}\0`;
  let key = at.from === "" ? within : `${prefix}${at.from}`;
  if (!key.startsWith(within)) throw invalidContinue();
  let { revision } = at;
  const entries: CacheEntry[] = [];
  for (;;) {
    const limit = at.limit === 0 || selection.isFiltered ? pageKeys : Math.min(pageKeys, at.limit - entries.length);
    const page = await readPage(request, { key, rangeEnd, limit, revision }, at.from !== "");
    if (revision === 0) revision = page.revision;
    const found = await toSelect(
      selection,
      page.kvs.map((kv) => CacheEntry.of(kv, prefix)),
    );
    for (const [index, entry] of found.entries()) {
      if (!selection.matches(entry)) continue;
      entries.push(entry);
      if (entries.length !== at.limit) continue;
      const metadata: ListMeta = { resourceVersion: String(revision) };
      const remaining = page.count - index - 1;
      if (remaining > 0) addContinue(metadata, { selection, last: entry, revision, remaining });
      return { entries, metadata };
    }
    if (!page.more) return { entries, metadata: { resourceVersion: String(revision) } };
    key = `${page.kvs[page.kvs.length - 1]!.key}\0`;
  }
}

async function readPage(request: ListRequest, ask: RangeRequest, isContinued: boolean): Promise<HistoryRangeResponse> {
  const { definition } = request.selection;
  try {
    const page = await request.storage.range(ask);
    checkReadable(page.kvs);
    return page;
  } catch (error) {
    const isGone = error instanceof StorageError && error.type === "Compacted";
    if (error instanceof StorageError && error.type === "FutureRevision") {
      throw tooLargeResourceVersion(ask.revision ?? 0, request.storage.revision);
    }
    if (isGone && isContinued) throw expiredContinue(ask.key.slice(resourcePrefix(definition).length));
    throw statusOfStorageError(error, resourceName(definition), "list");
  }
}

function addContinue(
  metadata: ListMeta,
  of: {
    readonly selection: SelectionPredicate;
    readonly last: CacheEntry;
    readonly revision: number;
    readonly remaining: number;
  },
): void {
  const { selection, last, revision, remaining } = of;
  const path = last.key.slice(resourcePrefix(selection.definition).length);
  metadata.continue = encodeContinue({ revision, start: `${path}\0` });
  // With a selector, the number of remaining items is unknown.
  if (!selection.isFiltered) metadata.remainingItemCount = remaining;
}

/** Returns a 410 with a token that continues the list inconsistently. */
function expiredContinue(start: string): ApiError {
  const error = expired(
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without " +
      "the continue parameter, or use the continue token in this response to retrieve the remainder of the results. " +
      "Continuing with the provided token results in an inconsistent list - objects that were created, modified, or " +
      "deleted between the time the first chunk was returned and now may show up in the list.",
  );
  return new ApiError({ ...error.status, metadata: { continue: encodeContinue({ revision: -1, start }) } });
}

const invalidContinue = (): ApiError => badRequest("invalid continue token, the namespace of the request has changed");

interface ListParameters {
  readonly limit: number;
  /** Also 0 if the parameter is unset; see `isUnset`. */
  readonly resourceVersion: number;
  readonly isUnset: boolean;
  readonly match: "Exact" | "NotOlderThan" | "";
  readonly token: string;
}

function parseListParameters(parameters: URLSearchParams): ListParameters {
  const limit = parseLimit(parameters.get("limit"));
  const text = parameters.get("resourceVersion") ?? "";
  const token = parameters.get("continue") ?? "";
  const match = parameters.get("resourceVersionMatch") ?? "";
  const resourceVersion = parseResourceVersion(text);
  const errors: FieldError[] = [];
  if (match !== "" && match !== "Exact" && match !== "NotOlderThan") {
    const detail = 'supported values: "Exact", "NotOlderThan"';
    errors.push({ type: "FieldValueNotSupported", field: "resourceVersionMatch", value: match, detail });
  }
  if (match !== "" && token !== "") {
    const detail = "resourceVersionMatch is forbidden when continue is provided";
    errors.push({ type: "FieldValueForbidden", field: "resourceVersionMatch", detail });
  } else if (match !== "" && text === "") {
    const detail = "resourceVersionMatch is forbidden unless resourceVersion is provided";
    errors.push({ type: "FieldValueForbidden", field: "resourceVersionMatch", detail });
  }
  if (match === "Exact" && resourceVersion === 0 && text !== "") {
    const detail = 'resourceVersionMatch "exact" is forbidden for resourceVersion "0"';
    errors.push({ type: "FieldValueForbidden", field: "resourceVersionMatch", detail });
  }
  if (errors.length > 0) throw invalid({ group: "meta.k8s.io", kind: "ListOptions", name: "" }, errors);
  if (token !== "" && resourceVersion > 0)
    throw badRequest("specifying resource version is not allowed when using continue");
  // A limit with a resourceVersion and without a match means exactly that version.
  const isLegacyExact = match === "" && limit > 0 && resourceVersion > 0;
  return { limit, resourceVersion, isUnset: text === "", match: isLegacyExact ? "Exact" : (match as ""), token };
}

function parseLimit(text: string | null): number {
  if (text === null || text === "") return 0;
  if (!/^-?\d+$/.test(text)) throw badRequest(`limit: Invalid value: ${JSON.stringify(text)}: must be an integer`);
  return Math.max(0, Number(text));
}

export function parseResourceVersion(text: string): number {
  if (text === "") return 0;
  if (!/^\d{1,15}$/.test(text)) {
    const error = {
      type: "FieldValueInvalid",
      field: "resourceVersion",
      value: text,
      detail: "must be an integer",
    } as const;
    throw invalid({ group: "meta.k8s.io", kind: "ListOptions", name: "" }, [error]);
  }
  return Number(text);
}
