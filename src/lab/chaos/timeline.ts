/**
 * What a run has seen. Only failures and changes are kept, so an hour without faults takes a few entries. All times are
 * milliseconds since the application first worked.
 */

/** Both ends belong to the span. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The span ends when the fault is undone. */
export interface FaultSpan extends Span {
  readonly name: string;
  readonly what: string;
  /** `node` is absent if the fault has hit all nodes. */
  readonly node?: string;
}

/** A round is one request of each kind at each node. */
export interface FailedRound {
  /** The requests began at this time. */
  readonly atMs: number;
  readonly failed: number;
  /** `error` describes one of the failed requests. */
  readonly error: string;
}

/** `agent status` on one node gave the same answer from the first to the last time. */
export interface StatusSpan extends Span {
  readonly node: string;
  /** `problem` is absent if the answer was "No problems". */
  readonly problem?: string | undefined;
}

export interface Timeline {
  readonly endMs: number;
  readonly faults: readonly FaultSpan[];
  readonly failedRounds: readonly FailedRound[];
  readonly statuses: readonly StatusSpan[];
  /** At these times, the Deployment had fewer ready pods than replicas. */
  readonly podsMissingMs: readonly number[];
}

/** After a longer time without an answer, it is unknown what a node would have said. */
const answerGapMsMax = 20_000;

/** Adds an answer of `agent status`. It extends the node's last span if that has the same answer. */
export function addStatus(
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
