/** Verifies the store's files on the running node, which repairs them if it can. */
import { type CheckOutcome, outcomesOrPassed } from "#app/checks/index.ts";
import { callAdminSocket } from "#app/index.ts";

/** The scrub of a very large store continues after this timeout, and `agent status` reports its result. */
const scrubMsMax = 10_000;

/** Rejects if the agent does not respond. */
export async function checkStore(dataDirectory: string): Promise<readonly CheckOutcome[]> {
  const agent = { dataDirectory, signal: AbortSignal.timeout(scrubMsMax) };
  const result = await callAdminSocket(agent, "scrubStore");
  if (!result) return [];

  const repaired = result.repaired.map(({ path }) => path).join(", ");
  return outcomesOrPassed(
    result.unrepaired.map(({ path, damage }) => ({ code: "StoreFileDamaged", detail: `${path}: ${damage}` })),
    repaired === "" ? "the store's files match their checksums" : `repaired ${repaired} from memory`,
  );
}
