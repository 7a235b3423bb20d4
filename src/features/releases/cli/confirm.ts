import { type Io, isConfirmed } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { type AcceptedRisks, describeRisk, type Risk } from "../api/index.ts";

/** Call it before taking the lock, so that the prompt blocks no other deployment. Returns undefined if the user declines. */
export async function confirmRisks(
  io: Io,
  risks: readonly Risk[],
  yes: boolean | undefined,
): Promise<AcceptedRisks | undefined> {
  for (const risk of risks) io.error(`Warning: ${oneLine(describeRisk(risk))}\n`);
  if (yes) return "all";
  return risks.length === 0 || (await isConfirmed(io, "Deploy anyway?")) ? risks : undefined;
}

/** For a dry run. */
export const formatRisks = (risks: readonly Risk[]): string =>
  risks.map((risk) => `Needs confirmation: ${oneLine(describeRisk(risk))}\n`).join("");
