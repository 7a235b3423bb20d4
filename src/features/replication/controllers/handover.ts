/** The last cycle of a handover, which copies what the pods wrote until they stopped. */
import { parseTime } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Promotion, VolumeReplication } from "../api/index.ts";
import type { NodeContext } from "./context.ts";
import { Cycles } from "./cycles.ts";
import type { ReplicationGroup } from "../api/group.ts";
import { isResponding } from "./plan.ts";

/** A pool that has turned read-only is mounted again once its pods have stopped, and can then take snapshots. */
const retryMsMax = 30_000;
/** After this long, the handover waits neither for pods nor for transfers. */
const waitMsMax = 120_000;

/**
 * Returns the copies to promote, or undefined if the caller should try again.
 *
 * @param of `pods` are those that have not stopped yet
 */
export async function runFinalCycle(
  context: NodeContext,
  { metadata, spec, status }: VolumeReplication,
  of: { readonly group: ReplicationGroup; readonly pods: readonly Pod[]; readonly isFenced: boolean },
): Promise<Pick<Promotion, "finalCycle" | "volumes"> | undefined> {
  const { clock } = context.world;
  const elapsedMs = Math.abs(clock.now() - (parseTime(status!.lastTransitionTime) ?? 0));
  const isOver = of.isFenced || elapsedMs >= waitMsMax;
  const primary = context.nodes.get(spec.nodeName);
  const canRun = of.pods.length === 0 && isResponding(primary);
  if (!canRun && !isOver) return undefined;

  const { volumes } = status!.promotion!;
  const isMoving = (directory: string) => volumes.some(({ sourceDirectory }) => sourceDirectory === directory);
  // The pods are gone, so they no longer show which volumes must be from one instant.
  const setOf = (isLeaving: boolean): ReplicationGroup => ({
    members: of.group.members.filter(({ directory }) => isMoving(directory) === isLeaving),
    pods: [],
  });
  const skipped = [setOf(false)].filter(({ members }) => members.length > 0);
  const sets = [setOf(true), ...skipped];
  const cycles = new Cycles(context, metadata.name, status!.standby!);
  if (canRun) await cycles.run({ primary, sets, skipped, isFinal: true });
  const isComplete = volumes.every(({ sourceDirectory }) => cycles.hasLatest(sourceDirectory));
  if (!isComplete && !isOver && (elapsedMs < retryMsMax || cycles.state?.receiving?.some(isMoving))) return undefined;

  await cycles.probe({ stopsTransfer: true });
  return {
    finalCycle: isComplete ? "Succeeded" : "Failed",
    volumes: volumes.map((each) => {
      const { generation, copyTime } = cycles.volumeCopyOf(each.sourceDirectory) ?? each;
      return generation === each.generation ? each : { ...each, generation, copyTime: copyTime! };
    }),
  };
}
