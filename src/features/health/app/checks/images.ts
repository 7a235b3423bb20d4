/** Verifies the image layers of the running node. */
import { type CheckOutcome, outcomesOrPassed, checkSkipped } from "#app/checks/index.ts";
import { callAdminSocket } from "#app/index.ts";

const namesMax = 5;

/** Reads files for at most `timeMsMax`, or without a limit by default. Rejects if the agent does not respond. */
export async function checkImages(dataDirectory: string, timeMsMax?: number): Promise<readonly CheckOutcome[]> {
  const agent = { dataDirectory, ...(timeMsMax && { signal: AbortSignal.timeout(2 * timeMsMax) }) };
  const { images, damaged, unread, runningDamaged } = await callAdminSocket(agent, "verifyImages", {
    timeMsMax,
  });
  const outcomes = damaged.map((name): CheckOutcome => ({
    code: "ImageDamaged",
    detail: `the files of image ${name} are damaged`,
    remedy: name.startsWith("sha256:")
      ? `Load the image again, or run "agent image rm ${name}" on this node. Then restart its pods.`
      : `Run "agent image pull ${name}" on this node, or load the image again there. Then restart its pods.`,
  }));
  if (runningDamaged.length > 0) {
    outcomes.push({
      code: "DamagedLayerInUse",
      detail: `containers still use the damaged files of ${listOf(runningDamaged)}`,
    });
  }
  if (unread.length > 0) {
    outcomes.push(
      checkSkipped(
        `${unread.length} of ${images} images were not read in time; run "agent check --images" on this node to read them all`,
      ),
    );
  }
  return outcomesOrPassed(outcomes, `${images} ${images === 1 ? "image matches its" : "images match their"} checksums`);
}

const listOf = (names: readonly string[]): string =>
  names.slice(0, namesMax).join(", ") + (names.length > namesMax ? ` and ${names.length - namesMax} more` : "");
