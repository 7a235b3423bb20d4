/** The terminal's `agent status`. */
import type { Cluster } from "#lab/library/public.ts";

/** Returns the text of each problem that `agent status` shows. */
export type ProblemReporter = (
  client: Cluster["client"],
  request: StatusRequest,
  observation: { readonly nowMs: number; readonly graceMs?: number },
) => Promise<readonly string[]>;

interface StatusRequest {
  readonly namespace: string | undefined;
  readonly signal: AbortSignal;
}

/** Long enough for a kubelet to start a pod and to check its ports. */
const stepMs = 11_000;
const stepsMax = 5;

/**
 * A cluster reports most problems only once they have outlasted an ordinary delay, but a learner asks right after the
 * mistake. So this fast-forwards until each suspected problem is either confirmed or gone.
 */
export async function settledProblems(
  cluster: Cluster,
  report: ProblemReporter,
  request: StatusRequest,
): Promise<readonly string[]> {
  for (let step = 1; ; step++) {
    await cluster.clock.advance(stepMs);
    const nowMs = cluster.clock.now().getTime();
    const confirmed = await report(cluster.client, request, { nowMs });
    const suspected = await report(cluster.client, request, { nowMs, graceMs: 0 });
    if (step === stepsMax || confirmed.join() === suspected.join()) return confirmed;
  }
}
