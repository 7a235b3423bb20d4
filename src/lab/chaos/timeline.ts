/**
 * The observations of a chaos run. Only failures and changes are recorded, so an hour without faults needs only a few
 * entries. All times are in milliseconds since the application first worked.
 */

/** A time interval, inclusive at both ends. */
export interface TimeSpan {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The span ends when the fault is reverted. */
export interface FaultSpan extends TimeSpan {
  readonly name: string;
  readonly what: string;
  /** Absent if the fault affected all nodes. */
  readonly node?: string;
}

/** A round with failed requests. A round sends one request of each kind to each node. */
export interface FailedProbeRound {
  /** When the requests were sent. */
  readonly atMs: number;
  readonly failed: number;
  /** The error of one of the failed requests. */
  readonly error: string;
}

/** A span during which `agent status` on one node reported the same result. */
export interface StatusSpan extends TimeSpan {
  readonly node: string;
  /** Absent if the node reported "No problems". */
  readonly problem?: string | undefined;
}

export interface ChaosTimeline {
  readonly endMs: number;
  readonly faults: readonly FaultSpan[];
  readonly failedRounds: readonly FailedProbeRound[];
  readonly statuses: readonly StatusSpan[];
  /** Times at which the Deployment had fewer ready pods than replicas. */
  readonly podsMissingMs: readonly number[];
}

/** Maximum gap between two samples of one span. During a longer gap, the node's status is unknown. */
const answerGapMsMax = 20_000;

/** Records a sample of `agent status`. Extends the node's last span if the result is unchanged. */
export function recordStatusSample(
  statuses: StatusSpan[],
  { node, atMs, problem }: Pick<StatusSpan, "node" | "problem"> & { readonly atMs: number },
): void {
  const index = statuses.findLastIndex((each) => each.node === node);
  const last = statuses[index];
  if (last !== undefined && last.problem === problem && atMs - last.toMs <= answerGapMsMax) {
    statuses[index] = { ...last, toMs: atMs };
  } else {
    statuses.push({ node, fromMs: atMs, toMs: atMs, problem });
  }
}
