import type { CoreClusterState, RuleContext } from "#api/problems/index.ts";

/** The times come from different machines, and are rounded to seconds. */
const clockSkewMs = 5_000;

/**
 * Returns a function that reports whether a node is joining or restarting on schedule. Planned downtime does not explain
 * a problem that has existed `since` an earlier time.
 */
export function plannedDowntimeCheck(members: CoreClusterState["members"], { nowMs }: RuleContext) {
  const startTimesMs = new Map<string, number>();
  for (const { name, plannedDowntime } of members ?? []) {
    if (plannedDowntime && nowMs < Date.parse(plannedDowntime.end))
      startTimesMs.set(name, Date.parse(plannedDowntime.start) - clockSkewMs);
  }
  return (nodeName: string, since?: string): boolean =>
    Math.min(nowMs, since ? Date.parse(since) : nowMs) >= (startTimesMs.get(nodeName) ?? Infinity);
}
