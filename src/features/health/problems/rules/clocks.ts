/** Detects clock skew between nodes by comparing the renew times of their Leases. */
import { formatHumanDuration, isConditionTrue, parseTime } from "#api/index.ts";
import type { CoreClusterState, RuleContext } from "#api/problems/index.ts";
import type { HealthFinding } from "../definitions.ts";

/** Beyond this, nodes reject each other's new certificates and tokens. */
const skewMsMax = 60_000;

/**
 * Uses the node whose time is closest to the client's as the reference. The client's own clock is not the reference,
 * because that clock may be wrong too.
 */
export function* clockProblems(
  { nodes = [], nodeLeases = [] }: CoreClusterState,
  { nowMs }: RuleContext,
): Iterable<HealthFinding> {
  const ready = new Set(
    nodes.filter(({ status }) => isConditionTrue(status?.conditions, "Ready")).map(({ metadata }) => metadata.name),
  );
  const readings = nodeLeases.flatMap(({ metadata: { name = "" }, spec }) => {
    const renewedMs = parseTime(spec?.renewTime);
    if (!ready.has(name) || renewedMs === undefined) return [];
    // A ready node's Lease has not expired, so the node's current time is within this interval.
    return [{ name, earliestMs: renewedMs, latestMs: renewedMs + (spec?.leaseDurationSeconds ?? 0) * 1000 }];
  });
  if (readings.length < 2) return;
  const reference = readings.reduce((a, b) =>
    Math.abs(b.earliestMs - nowMs) < Math.abs(a.earliestMs - nowMs) ? b : a,
  );
  for (const { name, earliestMs, latestMs } of readings) {
    if (earliestMs - reference.latestMs < skewMsMax && reference.earliestMs - latestMs < skewMsMax) continue;
    const difference = formatHumanDuration(Math.abs(earliestMs - reference.earliestMs));
    const parameters = { reference: reference.name, difference };
    yield { code: "ClockSkew", object: { kind: "Node", name }, parameters, command: "agent check" };
  }
}
