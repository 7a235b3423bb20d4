/** What happened in the cluster: problems, releases, reboots, upgrades and sent alerts. */
import type { Problem, ProblemObject } from "#api/problems/index.ts";
import { type HistoryQuery, monitoringQueryPath } from "./query.ts";

/** The response is a `Timeline`, with the entries that overlap the range. */
export const timelinePath = (query: HistoryQuery): string => monitoringQueryPath("timeline", query);

export interface Timeline {
  /** Oldest first. */
  readonly entries: readonly TimelineEntry[];
}

/** Times are in RFC 3339. */
export type TimelineEntry = { readonly time: string; readonly object: ProblemObject } & (
  | { readonly type: "problem"; readonly problem: Problem; readonly endTime?: string | undefined }
  | { readonly type: "release"; readonly number: number; readonly user: string; readonly status: string }
  | { readonly type: "reboot" }
  | { readonly type: "upgrade"; readonly from: string; readonly to: string }
  | { readonly type: "alert"; readonly receiver: string; readonly title: string; readonly isResolved: boolean }
);
