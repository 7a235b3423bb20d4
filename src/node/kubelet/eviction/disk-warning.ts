/** Warns about a disk that is close to an eviction threshold, while there is still time to act. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import type { NodeStats } from "#node/runtime/index.ts";
import { thresholdQuantityOf, diskThresholdBytesMax, type Threshold } from "./thresholds.ts";

/** The warning starts this fraction of the capacity before a threshold. As for the thresholds, the capacity is capped. */
const marginShare = 0.05;

/** The text does not contain the free space, because each change of the text is written to the Node. */
export function diskWarningOf(
  thresholds: readonly Threshold[],
  { supplies, hasDedicatedImageFs }: NodeStats,
  dataDirectory: string,
): (ComponentProblem & { readonly detail: string }) | undefined {
  const near = thresholds.flatMap(({ signal, value }) => {
    const supply = /^(node|image)fs/.test(signal) && supplies[signal];
    if (!supply) return [];
    const evictsBelow = thresholdQuantityOf(value, supply);
    const warnsBelow = evictsBelow + Math.floor(marginShare * Math.min(supply.capacity, diskThresholdBytesMax));
    return supply.available < warnsBelow ? [{ signal, evictsBelow, warnsBelow }] : [];
  });
  const [first] = near.sort((a, b) => b.evictsBelow - a.evictsBelow);
  if (first === undefined) return undefined;
  const { signal, evictsBelow, warnsBelow } = first;
  const disk = hasDedicatedImageFs && signal.startsWith("imagefs") ? "the image disk" : `the disk of ${dataDirectory}`;
  const format = signal.endsWith("inodesFree") ? (count: number) => `${count} inodes` : formatBytes;
  return {
    code: "DiskNearlyFull",
    detail: `${disk} has less than ${format(warnsBelow)} free; below ${format(evictsBelow)}, the node evicts pods`,
  };
}
