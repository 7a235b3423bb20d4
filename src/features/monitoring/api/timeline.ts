/** What happened in the cluster: problems, releases, reboots, upgrades and sent alerts. */
import type { Problem, ProblemObject } from "#api/problems/index.ts";
import { type HistoryQuery, monitoringQueryPath } from "./query.ts";

/** The response is a `Timeline`, with the entries that overlap the range. */
export const timelinePath = (query: HistoryQuery): string => monitoringQueryPath("timeline", query);

export interface Timeline {
  /** Oldest first. A namespace's timeline includes the cluster's own entries, if the caller may read them. */
  readonly entries: readonly TimelineEntry[];
  /** True if the caller may not read some kinds of entries, such as those of nodes and alerts. */
  readonly isRestricted?: boolean;
}

/** Times are in RFC 3339. */
export type TimelineEntry = {
  readonly time: string;
  readonly object: ProblemObject;
  /** A problem without an end is ongoing. For repeated entries, this is the end of the last one. */
  readonly endTime?: string | undefined;
  /** The number of repetitions that were merged into this entry, which describes the first. Absent means one. */
  readonly count?: number;
} & (
  | {
      readonly type: "problem";
      /** As first seen, but with its worst severity and effect. */
      readonly problem: Problem;
      /** When the service had a ready pod again, if that was before the problem ended. */
      readonly recoveryTime?: string | undefined;
    }
  /** A container exited with an error. `object` is its workload. */
  | {
      readonly type: "crash";
      readonly container: string;
      readonly exitCode: number;
      readonly reason: string;
      readonly message?: string | undefined;
    }
  /** `object` has the kind `Application`. */
  | {
      readonly type: "release";
      readonly number: number;
      readonly user: string;
      readonly status: string;
      /** The first few workloads that the release changed. */
      readonly workloads?: readonly string[];
      readonly rollbackTo?: number | undefined;
      readonly message?: string | undefined;
    }
  /** A Deployment's pod template changed outside a release. */
  | { readonly type: "rollout"; readonly revision: number; readonly images: readonly string[] }
  /** `workloads` names a few of the node's workloads as `NAMESPACE/NAME`, those with claims first. */
  | {
      readonly type: "reboot";
      readonly workloads?: readonly string[];
      /** The node's last recorded heartbeat before the reboot, if known. `time` is when it was seen again. */
      readonly lastSeenTime?: string | undefined;
    }
  | { readonly type: "upgrade"; readonly from: string; readonly to: string }
  /** Files of a deleted claim were erased. `object` is their node, and `claim` is `NAMESPACE/NAME`. */
  | {
      readonly type: "erasure";
      readonly claim: string;
      readonly reason: "expired" | "diskSpace" | "tooMany" | "requested";
    }
  | { readonly type: "alert"; readonly receiver: string; readonly title: string; readonly isResolved: boolean }
  /** No server was recording until `endTime`, or some entries were dropped. A query's `objects` never exclude it. */
  | { readonly type: "gap"; readonly reason: "notRecorded" | "discarded" }
);

/** Returns false if the end adds nothing to the start, as for a release that took less than a minute. */
export const hasNotableEnd = ({ type, time, endTime = time }: TimelineEntry): boolean =>
  Date.parse(endTime) - Date.parse(time) >= (type === "release" ? 60_000 : 1000);
