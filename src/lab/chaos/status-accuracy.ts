/**
 * Checks that `agent status` reported the application's health accurately. The functions are pure
 * (docs/internals/testing.md#the-verdict-of-a-chaos-run).
 */
import type { FaultSpan, TimeSpan, StatusSpan, ChaosTimeline } from "./timeline.ts";

/** Reporting "No problems" for this long during one outage counts as a silent failure. */
export const undetectedOutageMsMax = 30_000;
/** How long a problem may still be reported after a fault or an outage ends. */
export const falseAlarmGraceMs = 60_000;
/**
 * Failures at most this far apart belong to one outage. The intermittent failures from a single bad endpoint among
 * healthy endpoints therefore also count as an outage.
 */
export const outageGapMs = 5_000;

export interface StatusAccuracy {
  readonly silentFailures: readonly string[];
  readonly falseAlarms: readonly string[];
  /** Total time during which nothing was wrong. False alarms can occur only in this time. */
  readonly quietMs: number;
}

/** The impact of one fault, measured until the next fault starts. */
export interface FaultImpact {
  readonly failedRequests: number;
  readonly brokenMs: number;
  /** Time from the start of the fault until all replicas were ready again. Absent if no pod was ever missing. */
  readonly podsBackAfterMs?: number;
  /** The first problem that `agent status` reported on any node. */
  readonly reported?: { readonly afterMs: number; readonly node: string; readonly problem: string };
}

interface Outage extends TimeSpan {
  readonly error: string;
}

export function evaluateStatusAccuracy(timeline: ChaosTimeline): StatusAccuracy {
  const outages = outagesOf(timeline);
  const quiet = quietSpans(timeline, outages);
  return {
    silentFailures: outages.flatMap((outage) => silentFailureIn(outage, timeline)),
    falseAlarms: quiet.flatMap((span) => falseAlarmIn(span, timeline)),
    quietMs: totalMs(quiet),
  };
}

export function faultImpactOf({ fromMs }: FaultSpan, timeline: ChaosTimeline): FaultImpact {
  const nextMs = timeline.faults.find((each) => each.fromMs > fromMs)?.fromMs ?? Infinity;
  const isInside = (atMs: number): boolean => atMs >= fromMs && atMs < nextMs;
  const failedRounds = timeline.failedRounds.filter(({ atMs }) => isInside(atMs));
  const missingMs = timeline.podsMissingMs.findLast(isInside);
  const first = timeline.statuses.find((each) => each.problem !== undefined && isInside(each.fromMs));
  return {
    failedRequests: failedRounds.reduce((sum, { failed }) => sum + failed, 0),
    brokenMs: totalMs(outagesOf({ failedRounds })),
    ...(missingMs !== undefined && { podsBackAfterMs: missingMs - fromMs }),
    ...(first && { reported: { afterMs: first.fromMs - fromMs, node: first.node, problem: first.problem! } }),
  };
}

export function countFailuresBeforeFaults({ faults, failedRounds }: ChaosTimeline): number {
  const firstFaultMs = faults[0]?.fromMs ?? Infinity;
  return failedRounds.filter(({ atMs }) => atMs < firstFaultMs).reduce((sum, { failed }) => sum + failed, 0);
}

function outagesOf({ failedRounds }: Pick<ChaosTimeline, "failedRounds">): readonly Outage[] {
  const outages: Outage[] = [];
  // A round that waits for a timeout is recorded after later ones.
  for (const { atMs, error } of failedRounds.toSorted((a, b) => a.atMs - b.atMs)) {
    const last = outages.at(-1);
    const isSameOutage = last !== undefined && atMs - last.toMs <= outageGapMs;
    if (isSameOutage) outages.pop();
    outages.push({ fromMs: isSameOutage ? last.fromMs : atMs, toMs: atMs, error });
  }
  return outages;
}

/**
 * Checks each node separately, because a user runs `agent status` on only one node. The spans in which a node reported
 * "No problems" are summed, so a problem that is reported only intermittently does not pass.
 */
function silentFailureIn(outage: Outage, timeline: ChaosTimeline): readonly string[] {
  const silent = timeline.statuses.filter(({ problem }) => problem === undefined).flatMap((each) => cut(each, outage));
  const nodes = [...Map.groupBy(silent, ({ node }) => node)]
    .filter(([, spans]) => totalMs(spans) >= undetectedOutageMsMax)
    .map(([node, spans]) => `on ${node} for ${formatSeconds(totalMs(spans))}`);
  if (nodes.length === 0) return [];
  return [
    `silent failure ${locationOf(outage.fromMs, timeline)}: the application was broken for ${formatSeconds(totalMs([outage]))} ` +
      `(${outage.error}), and the status was "No problems" ${nodes.join(", ")}`,
  ];
}

/** Returns the spans with no fault, outage or grace period. */
function quietSpans({ faults, endMs }: ChaosTimeline, outages: readonly Outage[]): readonly TimeSpan[] {
  const quiet: TimeSpan[] = [];
  let fromMs = 0;
  for (const trouble of [...faults, ...outages].sort((a, b) => a.fromMs - b.fromMs)) {
    if (trouble.fromMs > fromMs) quiet.push({ fromMs, toMs: trouble.fromMs - 1 });
    fromMs = Math.max(fromMs, trouble.toMs + falseAlarmGraceMs);
  }
  return fromMs < endMs ? [...quiet, { fromMs, toMs: endMs }] : quiet;
}

function falseAlarmIn(quiet: TimeSpan, timeline: ChaosTimeline): readonly string[] {
  const alarms = timeline.statuses.filter(({ problem }) => problem !== undefined).flatMap((each) => cut(each, quiet));
  const [first] = alarms;
  if (first === undefined) return [];
  const nodes = [...new Set(alarms.map(({ node }) => node))].sort().join(", ");
  return [
    `false alarm ${locationOf(first.fromMs, timeline)}: nothing was wrong, and the status on ${nodes} said: ${first.problem}`,
  ];
}

/** Clips `status` to `span`. Returns an empty list if they do not overlap. */
function cut(status: StatusSpan, span: TimeSpan): readonly StatusSpan[] {
  const part = { fromMs: Math.max(status.fromMs, span.fromMs), toMs: Math.min(status.toMs, span.toMs) };
  return part.fromMs <= part.toMs ? [{ ...status, ...part }] : [];
}

function locationOf(atMs: number, { faults }: ChaosTimeline): string {
  const fault = faults.findLast(({ fromMs }) => fromMs <= atMs);
  if (fault === undefined) return `at ${formatMinutesSeconds(atMs)}, before any fault`;
  return `at ${formatMinutesSeconds(atMs)}, after "${fault.name}" on ${fault.node ?? "all nodes"}`;
}

const totalMs = (spans: readonly TimeSpan[]): number => spans.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);

export const formatSeconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** Returns minutes and seconds, such as `75:03`. */
export function formatMinutesSeconds(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}
