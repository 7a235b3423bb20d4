/** Hooks that read from the API server, at the point in time that the page shows. */
import { computed, type Signal, signal } from "@preact/signals";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { collectionPath } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { type Cancel, parseJson, sleep } from "#lib/base/index.ts";
import {
  isNonRetryableError,
  type ListEvent,
  type ListSource,
  type ListState,
  LiveList,
  loadingListState,
} from "../../model/live-list.ts";
import type { Resource } from "../../model/resources.ts";
import type { ListSelector } from "../../model/selection.ts";
import { requestList, runSocket, withQuery } from "./api.ts";
import { clock } from "./clock.ts";
import { outage, watchLifetime } from "./connection.ts";
import { selectedTime, namespace as chosenNamespace } from "./navigation.ts";

export type { ListSelector };

export function resourceListPath(
  resource: Resource,
  { namespace = chosenNamespace.value, ...selectors }: ListSelector = {},
): string {
  return withQuery(collectionPath(resource, namespace), selectors);
}

export function useObjects<T extends KubeObject>(resource: Resource<T>, selection?: ListSelector): ListState<T> {
  return useList(resourceListPath(resource, selection));
}

/** Components that use the same path share one list and one watch. Without a path, the list is empty. */
export function useList<T extends KubeObject>(path: string | undefined): ListState<T> {
  const time = selectedTime.value;
  const shared = useMemo(() => (path === undefined ? undefined : sharedList(path, time)), [path, time]);
  useEffect(() => shared?.use(), [shared]);
  const state = (shared?.state.value ?? emptyList) as ListState<T>;
  // While the time slider moves, keep showing the previous list until the next one has loaded.
  const shown = useRef({ path, time, state });
  const isArriving = shown.current.path === path && shown.current.time !== time && !state.isComplete && !state.error;
  if (!isArriving) shown.current = { path, time, state };
  return shown.current.state;
}

const emptyList: ListState<never> = { items: [], isComplete: true };

interface SharedList {
  readonly state: Signal<ListState<KubeObject>>;
  /** Takes a reference, and returns a function that releases it. */
  use(): Cancel;
}

const lists = new Map<string, SharedList>();
/** How long an unused list keeps watching, so that going back to a page is instant. */
const lingerMs = 30_000;

const interrupted = signal<ReadonlySet<string>>(new Set());
/** True if the page may be out of date, because the server does not respond or has no quorum. */
export const isStale = computed(() => interrupted.value.size > 0 || outage.value !== undefined);

function noteInterruption(key: string, isDown: boolean): void {
  const keys = interrupted.peek();
  if (keys.has(key) !== isDown) interrupted.value = keys.symmetricDifference(new Set([key]));
}

function sharedList(path: string, time: string): SharedList {
  const key = `${time} ${path}`;
  const existing = lists.get(key);
  if (existing) return existing;
  const state = signal<ListState<KubeObject>>(loadingListState);
  const list = new LiveList(sourceOf(path, time), { clock, random: { float: Math.random } }, (next) => {
    state.value = next;
    noteInterruption(key, time === "" && next.error !== undefined && !isNonRetryableError(next.error));
  });
  const end = () => {
    list.stop();
    lists.delete(key);
    noteInterruption(key, false);
  };
  let users = 0;
  let cancelEnd = clock.after(lingerMs, end);
  const use = () => {
    users += 1;
    cancelEnd();
    return () => {
      users -= 1;
      if (users === 0) cancelEnd = clock.after(time === "" ? lingerMs : 500, end);
    };
  };
  lists.set(key, { state, use });
  return lists.get(key)!;
}

/** Without a quorum, only the server's cache can answer. It ignores `limit`. */
export const readQueryAt = (time: string): Readonly<Record<string, string>> =>
  time === "" && outage.peek() ? { resourceVersion: "0" } : { at: time };

function sourceOf(path: string, time: string): ListSource<KubeObject> {
  const list: ListSource<KubeObject>["list"] = (query, ended) =>
    requestList(withQuery(path, { ...query, ...readQueryAt(time) }), ended);
  return time === ""
    ? { list, watch: (query, ended, onEvent) => watch(withQuery(path, query), ended, onEvent) }
    : { list };
}

const decoder = new TextDecoder();

export function watch(
  path: string,
  ended: AbortSignal,
  onEvent: (event: ListEvent<KubeObject>) => void,
): Promise<void> {
  return runSocket(path, {
    signal: AbortSignal.any([ended, watchLifetime()]),
    onMessage: (message) =>
      onEvent(parseJson(typeof message === "string" ? message : decoder.decode(message)) as ListEvent<KubeObject>),
  });
}

export interface AsyncResult<T> {
  readonly value?: T;
  readonly error?: unknown;
}

/**
 * Calls `load`, and again `periodMs` after each result while the page is visible. A new `key` clears the value. Without
 * a key, nothing is loaded.
 */
export function useAsyncResult<T>(
  key: string | undefined,
  load: (ended: AbortSignal) => Promise<T>,
  periodMs?: number,
) {
  const [result, setResult] = useState<AsyncResult<T> & { readonly key?: string }>({});
  const latest = useRef(load);
  latest.current = load;
  useAbortableEffect(
    async (ended) => {
      for (let isFirst = true; key !== undefined && !ended.aborted; isFirst = false) {
        if (isFirst || !document.hidden) {
          const next: AsyncResult<T> = await latest.current(ended).then(
            (value) => ({ value }),
            (error: unknown) => ({ error }),
          );
          if (!ended.aborted) setResult({ ...next, key });
          if (isNonRetryableError(next.error)) return;
        }
        if (periodMs === undefined) return;
        await sleep(clock, periodMs);
      }
    },
    [key],
  );
  return (result.key === key ? result : {}) as AsyncResult<T>;
}

/** Runs an effect whose signal aborts when its inputs change or the component unmounts. */
export function useAbortableEffect(task: (ended: AbortSignal) => unknown, inputs: readonly unknown[]): void {
  useEffect(() => {
    const abort = new AbortController();
    void task(abort.signal);
    return () => abort.abort();
  }, inputs);
}
