/** Verifies the image layers of the running node, which repairs them if it can. */
import { type CheckOutcome, outcomesOrPassed, checkSkipped } from "#app/checks/index.ts";
import { callAdminSocket } from "#app/index.ts";
import { imageProblemsOf } from "#node/images/index.ts";

/** Reads files for at most `timeMsMax`, or without a limit by default. Rejects if the agent does not respond. */
export async function checkImages(dataDirectory: string, timeMsMax?: number): Promise<readonly CheckOutcome[]> {
  const agent = { dataDirectory, ...(timeMsMax && { signal: AbortSignal.timeout(2 * timeMsMax) }) };
  const { images, unread, ...damage } = await callAdminSocket(agent, "verifyImages", { timeMsMax });
  const outcomes: CheckOutcome[] = [...imageProblemsOf(damage)];
  if (unread.length > 0) {
    outcomes.push(
      checkSkipped(
        `${unread.length} of ${images} images were not read in time; run "agent check --images" on this node to read them all`,
      ),
    );
  }
  return outcomesOrPassed(outcomes, `${images} ${images === 1 ? "image matches its" : "images match their"} checksums`);
}
