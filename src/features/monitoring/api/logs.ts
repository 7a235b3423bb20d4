/** The logs of current and earlier containers, merged from all nodes. */
import { type HistoryQuery, monitoringQueryPath, type UnavailableNode } from "./query.ts";

/** `objects` selects workloads, Jobs or pods, which need not exist any longer. */
export interface LogHistoryQuery extends HistoryQuery {
  readonly namespace: string;
  readonly container?: string | undefined;
  /** Returns only matching lines. Other records are always returned. */
  readonly grep?: string | undefined;
  /** Returns only the last lines. */
  readonly tailLines?: number | undefined;
}

/** The response has one `LogRecord` of JSON per line, oldest first. */
export const logHistoryPath = (query: LogHistoryQuery): string => monitoringQueryPath("logs", query);

export type LogRecord =
  | (RunRecord & { readonly type: "line"; readonly stream: "stdout" | "stderr"; readonly text: string })
  | (RunRecord & { readonly type: "exit"; readonly exitCode: number; readonly reason: string })
  /** The logs of `object` between `time` and `endTime` were discarded, or were not searched. */
  | {
      readonly type: "gap";
      readonly time: string;
      readonly endTime: string;
      readonly node: string;
      readonly object: string;
      readonly reason: string;
    }
  | (UnavailableNode & { readonly type: "unavailable" });

/** A run is one container, from its start to its exit. */
interface RunRecord {
  /** RFC 3339. */
  readonly time: string;
  readonly node: string;
  /** See `historyOwnerOf`. */
  readonly object: string;
  readonly pod: string;
  readonly container: string;
  readonly restartCount: number;
}
