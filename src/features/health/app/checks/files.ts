/** Verifies the node's keys, records and cluster snapshots. A running node also repairs them. */
import { type CheckOutcome, checkSkipped, findUnrepairableFiles, outcomesOrPassed } from "#app/checks/index.ts";
import { dataPaths } from "#app/config/index.ts";
import { callAdminSocket } from "#app/index.ts";

const timeMsMax = 5_000;

export async function checkFiles(dataDirectory: string, node: "stopped" | "running"): Promise<readonly CheckOutcome[]> {
  if (node === "stopped")
    return outcomesOrPassed(findUnrepairableFiles(dataPaths(dataDirectory)), "each key and record has an intact copy");

  const agent = { dataDirectory, signal: AbortSignal.timeout(2 * timeMsMax) };
  const { problems, isComplete } = await callAdminSocket(agent, "scrubFiles", { timeMsMax });
  const unread = isComplete
    ? []
    : [checkSkipped("older snapshots were not read in time; the background scrub reads them")];
  return outcomesOrPassed([...problems, ...unread], "keys, records and snapshots match their checksums");
}
