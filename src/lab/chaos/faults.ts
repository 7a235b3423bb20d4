/** The list of all faults, and their schedule. */
import type { SeededRandom } from "#lab/sim/index.ts";
import type { Fault } from "./fault.ts";
import { hostFaults } from "./host-faults.ts";
import { nodeFaults } from "./node-faults.ts";

export const faults: readonly Fault[] = [...nodeFaults, ...hostFaults];

export interface FaultSelectionOptions {
  /** Names of the faults to use, or empty for all. */
  readonly only: readonly string[];
  readonly nodes: number;
  readonly hasProgram: (name: string) => boolean;
  /** The default is true. */
  readonly hasLoopDevices?: boolean;
}

export interface SkippedFault {
  readonly name: string;
  readonly why: string;
}

export function chooseFaults({ only, nodes, hasProgram, hasLoopDevices = true }: FaultSelectionOptions): {
  readonly chosen: readonly Fault[];
  readonly leftOut: readonly SkippedFault[];
} {
  const chosen: Fault[] = [];
  const leftOut: SkippedFault[] = [];
  for (const fault of faults) {
    const { name, needs, nodesMin = 1 } = fault;
    if (only.length > 0 && !only.includes(name)) continue;
    if (needs !== undefined && !hasProgram(needs))
      leftOut.push({ name, why: `${needs} is not installed on this machine` });
    else if (fault.needsOwnDisk && !hasLoopDevices) leftOut.push({ name, why: "this machine has no loop devices" });
    else if (nodes < nodesMin) leftOut.push({ name, why: `it needs ${nodesMin} nodes` });
    else chosen.push(fault);
  }
  return { chosen, leftOut };
}

/** Yields every fault once, in a random order, and then begins again. So a run that is long enough misses none. */
export function* faultScheduleOf(chosen: readonly Fault[], random: SeededRandom): Generator<Fault> {
  while (chosen.length > 0) {
    const rest = [...chosen];
    while (rest.length > 0) yield rest.splice(random.integer(rest.length), 1)[0]!;
  }
}
