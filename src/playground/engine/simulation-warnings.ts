/** Tells the learner when a pod may work here although it would fail on a real cluster. */
import { containersOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { simulationWarningOf } from "../shell/index.ts";

const warningsMax = 100;

/** Returns a function that checks a pod. It prints each warning only once, however many replicas there are. */
export function simulationWarner(print: (text: string) => void): (pod: Pod) => void {
  const printed = new Set<string>();
  return ({ spec }) => {
    for (const container of containersOf(spec)) {
      const warning = simulationWarningOf(container);
      if (warning === undefined || printed.has(warning)) continue;

      if (printed.size >= warningsMax) printed.clear();
      printed.add(warning);
      print(`Warning: ${warning}\n`);
    }
  };
}
