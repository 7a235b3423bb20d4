/** WATCH: initial events and termination. */
import { badRequest, expired, forbiddenField, invalid, notSupported, type FieldError } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import type { OpenExchange } from "#lib/http/index.ts";
import {
  type WatchChunk,
  WatchStream,
  type WatchEncoders,
  type WatchInitialEvents,
  type WatchStreamOptions,
} from "../../cache/watch-stream.ts";
import type { CacheEntry, CacheEvent, EncodedWatchEvent } from "../../cache/entry.ts";
import type { CacheWatcher } from "../../cache/watcher-index.ts";
import type { ApiScheme } from "../../registry/scheme.ts";
import { selectEntries, type SelectionPredicate } from "../../cache/selection.ts";
import type { WatchCache } from "../../cache/watch-cache.ts";
import { convertEntries, convertEvents, ConvertingWatcher } from "../../cache/custom-conversion.ts";
import { parseBooleanParam } from "../../request-info.ts";
import type { EventLoop } from "../../event-loop.ts";
import type { ApiServerLimits } from "../../limits.ts";
import { parseResourceVersion } from "./list.ts";

export interface WatchRequest {
  readonly world: World;
  readonly cache: WatchCache;
  readonly versions: ApiScheme;
  readonly limits: ApiServerLimits;
  readonly selection: SelectionPredicate;
  readonly encoders: WatchEncoders;
  readonly parameters: URLSearchParams;
  readonly signal: AbortSignal;
  /** Undefined for in-process requests. */
  readonly exchange: OpenExchange | undefined;
  readonly eventLoop: Pick<EventLoop, "pauseDelivery" | "pauses" | "wakeWatcher">;
  /** Whether the watcher is in-process. It needs no socket write, so it gets events immediately. */
  readonly isLocal: boolean;
  /** Called when the watch starts. The returned function is called once, with the reason, when it ends. */
  readonly onOpen: () => (why: string) => void;
}

/** Returns the event stream. Its starting point is fixed when the promise resolves, and no later event is missed. */
export async function openWatchStream(request: WatchRequest): Promise<ReadableStream<WatchChunk>> {
  const { cache, limits, selection, encoders } = request;
  const parameters = parseWatchParameters(request.parameters);
  if (selection.requirements > requirementsMax) {
    throw badRequest(`the selectors of a watch may have ${requirementsMax} requirements at most`);
  }
  await becomeFresh(cache, parameters);
  const pause = request.eventLoop.pauses();
  // Parse the entries now, in short time slices, so that little parsing is left for the synchronous step that starts
  // the stream.
  const present = selection.isFiltered && wantsState(parameters) ? startOf(request, parameters) : undefined;
  if (present !== undefined && !present.events && isLarge(present.entries))
    await selectEntries(selection, present.entries, pause);
  const beginning = selection.definition.custom
    ? await beginCustom(request, parameters)
    : begin(request, parameters, cache.resource(selection.definition));
  if (beginning === undefined) {
    const oldest = cache.resource(selection.definition).floor + 1;
    const error = expired(`too old resource version: ${parameters.resourceVersion} (${oldest})`);
    return singleEvent(encoders.error(error.status));
  }
  const options: StreamOptions = {
    cache: beginning.source,
    selection,
    encoders,
    marksInitialEnd: parameters.sendsInitialEvents && parameters.wantsBookmarks,
    wantsBookmarks: parameters.wantsBookmarks,
    revision: beginning.revision,
    knownRevision: parameters.resourceVersion,
    pause: isLarge(beginning.start) ? pause : neverPause,
    pauseDelivery: request.eventLoop.pauseDelivery,
    schedule: request.isLocal ? inMicrotask : request.eventLoop.wakeWatcher,
    bufferBytesMax: limits.watchBufferBytesMax,
    backlog: cache.backlog,
  };
  return open(request, options, beginning, lifetimeMs(request, parameters));
}

type StreamOptions = Omit<WatchStreamOptions, "onClose">;

/**
 * A smaller start, such as a node's pods, is sent without yielding. Only one yielding request continues per turn, so
 * thousands of reconnecting nodes would wait for minutes.
 */
const largeStartBytes = 128 * 1024;

function isLarge(start: WatchInitialEvents): boolean {
  let bytes = 0;
  return start.some((each) => (bytes += ("entry" in each ? each.entry : each).value.length) > largeStartBytes);
}

const neverPause = (): undefined => undefined;
const inMicrotask = (wake: () => void): void => queueMicrotask(wake);

/** The closures live as long as the watch, so they refer to neither the request nor the initial events. */
function open(
  { world, cache, versions, signal, exchange, onOpen }: WatchRequest,
  options: StreamOptions,
  { start, queue }: Beginning,
  durationMs: number,
): ReadableStream<WatchChunk> {
  const closed = onOpen();
  const onClose = (why: string): void => {
    cancelTimer();
    forget();
    signal.removeEventListener("abort", onAbort);
    closed(why);
  };
  const stream = new WatchStream({ ...options, onClose }, start);
  const end = (): void => {
    stream.bookmark(cache.revision);
    stream.end();
  };
  const cancelTimer = world.clock.after(durationMs, end);
  exchange?.endWith(end);
  // Events still waiting for conversion are sent first.
  const forget = versions.whenGone(options.selection.definition, () => (queue ?? stream).end());
  const onAbort = () => stream.abandon();
  signal.addEventListener("abort", onAbort, { once: true });
  if (signal.aborted) stream.abandon();
  return stream.stream;
}

async function becomeFresh(cache: WatchCache, parameters: WatchParameters): Promise<void> {
  const { resourceVersion, isUnset, sendsInitialEvents } = parameters;
  if (isUnset) await cache.fresh();
  else if (sendsInitialEvents && resourceVersion > 0) await cache.atLeast(resourceVersion);
  else if (resourceVersion > 0) await cache.reachBackTo(resourceVersion);
  else await cache.ready;
}

interface Beginning {
  readonly start: WatchInitialEvents;
  readonly source: WatchStreamOptions["cache"];
  /** Holds events that are waiting for conversion. */
  readonly queue?: CacheWatcher;
  /** The cache's revision at the start of the watch. */
  readonly revision: number;
}

/**
 * Must run in the same event loop turn that creates the stream. Returns undefined if the resourceVersion is older than
 * the window.
 */
function begin(request: WatchRequest, parameters: WatchParameters, source: Beginning["source"]): Beginning | undefined {
  const { cache, selection } = request;
  const start = startOf(request, parameters);
  return start && { start: start.events ?? selected(selection, start.entries), source, revision: cache.revision };
}

/** The initial objects of a custom resource may need conversion. Later events wait until that is done. */
async function beginCustom(request: WatchRequest, parameters: WatchParameters): Promise<Beginning | undefined> {
  const { cache, selection } = request;
  const { definition, trigger } = selection;
  const { revision } = cache;
  const source = new ConvertingWatcher(definition, cache.resource(definition), trigger);
  let start: WatchInitialEvents | undefined;
  try {
    const stored = startOf(request, parameters);
    if (stored?.events) start = await convertEvents(definition, stored.events);
    else if (stored) start = selected(selection, await convertEntries(definition, stored.entries));
  } finally {
    if (start === undefined) source.remove();
  }
  return start && { start, source, revision, queue: source };
}

const selected = (selection: SelectionPredicate, entries: readonly CacheEntry[]): readonly CacheEntry[] =>
  selection.isFiltered ? entries.filter((each) => selection.matches(each)) : entries;

/** The current objects, or the events since the resourceVersion, as stored and before the selector is applied. */
type StoredStart =
  { readonly entries: readonly CacheEntry[]; readonly events?: undefined } | { readonly events: readonly CacheEvent[] };

/** Returns undefined if the resourceVersion is older than the window. */
function startOf({ cache, selection }: WatchRequest, parameters: WatchParameters): StoredStart | undefined {
  const resource = cache.resource(selection.definition);
  const { resourceVersion, isUnset } = parameters;
  if (wantsState(parameters)) {
    resource.checkReadable(selection);
    return { entries: resource.candidates(selection) };
  }
  if (isUnset || resourceVersion === 0) return { events: [] };
  const events = resource.since(resourceVersion, selection.trigger);
  return events && { events };
}

const wantsState = ({ resourceVersion, sendsInitialEvents, declinesInitialEvents }: WatchParameters): boolean =>
  sendsInitialEvents || (resourceVersion === 0 && !declinesInitialEvents);

/** Maximum watch duration. */
const watchMsMax = 24 * 3_600_000;

function lifetimeMs({ world, limits }: WatchRequest, { timeoutSeconds }: WatchParameters): number {
  if (timeoutSeconds > 0) return Math.min(timeoutSeconds * 1000, watchMsMax);
  return limits.watchTimeoutMinMs * (1 + world.random.float());
}

interface WatchParameters {
  readonly resourceVersion: number;
  readonly isUnset: boolean;
  readonly wantsBookmarks: boolean;
  readonly sendsInitialEvents: boolean;
  /** With `sendInitialEvents=false`, the client gets only later events. */
  readonly declinesInitialEvents: boolean;
  readonly timeoutSeconds: number;
}

function parseWatchParameters(parameters: URLSearchParams): WatchParameters {
  const text = parameters.get("resourceVersion") ?? "";
  const match = parameters.get("resourceVersionMatch") ?? "";
  const initial = parameters.get("sendInitialEvents");
  const errors: FieldError[] = [];
  if (initial === null && match !== "") {
    errors.push(
      forbiddenField(
        "resourceVersionMatch",
        "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided",
      ),
    );
  }
  if (initial !== null && match === "") {
    const detail = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
    errors.push(forbiddenField("resourceVersionMatch", detail));
  }
  if (initial !== null && match !== "" && match !== "NotOlderThan") {
    errors.push(notSupported("resourceVersionMatch", match, ["NotOlderThan"]));
  }
  if (errors.length > 0) throw invalid({ group: "meta.k8s.io", kind: "ListOptions", name: "" }, errors);
  const timeoutSeconds = Number(parameters.get("timeoutSeconds") ?? "0");
  return {
    resourceVersion: parseResourceVersion(text),
    isUnset: text === "",
    wantsBookmarks: parseBooleanParam(parameters.get("allowWatchBookmarks")),
    sendsInitialEvents: parseBooleanParam(initial),
    declinesInitialEvents: initial !== null && !parseBooleanParam(initial),
    timeoutSeconds: Number.isFinite(timeoutSeconds) && timeoutSeconds > 0 ? timeoutSeconds : 0,
  };
}

function singleEvent(event: EncodedWatchEvent): ReadableStream<WatchChunk> {
  return new ReadableStream({
    start(controller) {
      controller.enqueue(event instanceof Uint8Array ? event : [event]);
      controller.close();
    },
  });
}

/**
 * Maximum number of selector requirements per watch, because each write is matched against all its watchers
 * synchronously. Upstream has no limit, and no real client comes close to this one.
 */
const requirementsMax = 100;
