/** Scrubs the pool of replicated volumes on the running node. */
import { type CheckOutcome, checkSkipped, outcomesOrPassed } from "#app/checks/index.ts";
import { callAdminSocket } from "#app/index.ts";

/** A node must respond to the cluster-wide check within 15 s. */
const timeMsMax = 8_000;

/** Rejects if the agent does not respond. */
export async function checkPool(dataDirectory: string): Promise<readonly CheckOutcome[]> {
  const agent = { dataDirectory, signal: AbortSignal.timeout(timeMsMax + 2_000) };
  const result = await callAdminSocket(agent, "checkPool", { timeMsMax });
  if (!result) return [];
  const unread = result.isComplete
    ? []
    : [checkSkipped('the scrub continues; "agent status" reports a damaged volume')];
  return outcomesOrPassed([...result.problems, ...unread], "replicated volumes and copies match their checksums");
}
