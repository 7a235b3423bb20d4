/** Computes the problems in the cluster or one namespace, using the same rules as `agent status`. */
import { useMemo } from "preact/hooks";
import { isReason, type KubeList } from "#api/index.ts";
import { type CoreClusterState, isSourceNeeded, type Problem, type ProblemSource } from "#api/problems/index.ts";
import { isNonRetryableError } from "../../model/live-list.ts";
import { metadataListType, requestJson, withQuery } from "./api.ts";
import { outage } from "./connection.ts";
import { readQueryAt, useList, useAsyncResult } from "./lists.ts";
import { selectedTime, viewedTimeMs } from "./navigation.ts";
import { composition } from "./composition.ts";

export interface ProblemsState {
  readonly state: CoreClusterState;
  readonly problems: readonly Problem[];
  /** True once all sources have responded. */
  readonly isComplete: boolean;
  /** Sources that the user may not read. Does not include resources that the cluster does not serve, or keeps no history of. */
  readonly refused: readonly string[];
  /** The error from a source that failed for any other reason. */
  readonly error: unknown;
}

const periodMs = 3_000;

export function useProblems(namespace: string): ProblemsState {
  const known: Record<string, unknown> = {};
  const sources = Object.entries(composition.problemCatalog.sources).map(([name, source]) => {
    const result = useSource(source, namespace, isSourceNeeded(source, known, namespace));
    known[name] = result.value;
    return { name, source, ...result };
  });
  const values = sources.map(({ value }) => value);
  // Throttle, because lists change several times a second and the rules read every pod.
  const period = Math.floor(viewedTimeMs() / periodMs);
  const found = useMemo(() => {
    const state: CoreClusterState = known;
    return { state, problems: composition.problemCatalog.find(state, { nowMs: viewedTimeMs(), namespace }) };
  }, [period, namespace, ...values.map((value) => (selectedTime.value === "" ? value === undefined : value))]);
  return {
    ...found,
    isComplete: sources.every(({ isDone }) => isDone),
    refused: sources.filter(({ error }) => isReason(error, "Forbidden")).map(({ name }) => name),
    error: sources.find(({ source, error }) => source.isList && error && !isNonRetryableError(error))?.error,
  };
}

/** Watches lists, and polls sources that cannot be watched. */
function useSource(source: ProblemSource, namespace: string, isNeeded: boolean) {
  const { path: whole, isList, isPerNamespace, metadataOnly } = source;
  const path =
    namespace !== "" && isPerNamespace ? whole.replace(/\/(?=\w+(\?|$))/, `/namespaces/${namespace}/`) : whole;
  const isWatched = isNeeded && isList && !metadataOnly;
  const isPolled = isNeeded && !isWatched && (isList || selectedTime.value === "");
  const list = useList(isWatched ? path : undefined);
  const url = withQuery(path, isList ? readQueryAt(selectedTime.value) : {});
  const accept = metadataOnly && metadataListType;
  const load = async (signal: AbortSignal) => {
    const answer = await requestJson<KubeList>(url, { accept, signal });
    return isList ? answer.items : answer;
  };
  const { value, error } = useAsyncResult<unknown>(
    isPolled ? `${url} ${outage.value?.type}` : undefined,
    load,
    selectedTime.value === "" ? 15_000 : undefined,
  );
  if (!isWatched) return { value, error, isDone: !isPolled || value !== undefined || error !== undefined };
  const isKnown = list.isComplete && !isNonRetryableError(list.error);
  return { value: isKnown ? list.items : undefined, error: list.error, isDone: isKnown || list.error !== undefined };
}
