/** cyclonus generates NetworkPolicies, and checks connectivity among nine pods against its own model. */
import { readFileSync } from "node:fs";
import type { SpecResult } from "../report.ts";
import { suiteLogPath, runSuiteBinary, type ConformanceSuite } from "./suite.ts";

export const cyclonusSuite: ConformanceSuite = {
  binaries: ["cyclonus-batches"],
  select:
    ({ focus = "", skip = "" }) =>
    async (run) => {
      const isSuccess = await runSuiteBinary("cyclonus-batches", [`--include=${focus}`, `--exclude=${skip}`], run);
      return { isSuccess, specs: parseCyclonusLog(readFileSync(suiteLogPath(run.results), "utf8")) };
    },
};

/** Returns the completed cases. A failure's message contains the counts of the failed steps. */
export function parseCyclonusLog(log: string): readonly SpecResult[] {
  return [...log.matchAll(/^evaluating test case:([^]*?)^--- (PASS|FAIL): (.*)$/gm)].map(([, steps, verdict, name]) => {
    const message = [...steps!.matchAll(/^Discrepancy found:(.*)$/gm)].map(([, counts]) => counts).join("; ");
    return { name: name!, area: "NetworkPolicy", hasPassed: verdict === "PASS", message };
  });
}
