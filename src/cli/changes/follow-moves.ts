/** Shows the progress of VolumeMoves. The moves run in the cluster, so Ctrl-C only stops the display. */
import { isVolumeMoveFinished, type VolumeMove, type VolumeMoveStatus } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import { oneLine } from "../output/text.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

const pollMs = 200;

const activities: Readonly<Partial<Record<VolumeMoveStatus["phase"], string>>> = {
  Copying: "copying it while its pods run",
  Switching: "copying the remaining changes",
  Finishing: "deleting the old files",
  RollingBack: "rolling back",
};

export interface VolumeMoveWaitOptions {
  /** Names a volume in messages. */
  readonly labelOf?: (name: string) => string;
  /** How long a move may wait for the same disruption budget or pod. Copying has no limit. Defaults to five minutes. */
  readonly blockedMsMax?: number;
}

/**
 * Waits for the named moves and prints each outcome. Returns true if all succeeded.
 *
 * @throws UsageError if a move stays blocked
 */
export function waitForVolumeMoves(
  io: Io,
  names: readonly string[],
  read: () => Promise<readonly VolumeMove[]>,
  { labelOf = (name) => name, blockedMsMax = 5 * 60_000 }: VolumeMoveWaitOptions = {},
): Promise<boolean> {
  const left = new Set(names);
  let haveSucceeded = true;
  let blocked: { readonly message: string | undefined; readonly sinceMs: number } | undefined;
  return withProgress(io, "moving volumes", async ({ out, error, update }) => {
    while (left.size > 0) {
      const moves = new Map((await read()).map((move) => [move.metadata.name, move]));
      for (const name of left) {
        const move = moves.get(name);
        if (move !== undefined && !isVolumeMoveFinished(move)) continue;
        left.delete(name);
        if (move?.status?.phase === "Succeeded")
          out(`persistentvolume/${move.spec.volumeName} moved to ${move.status.targetNodeName}\n`);
        else
          error(
            `The volume ${labelOf(name)} was not moved: ${oneLine(move?.status?.message ?? "the move was canceled")}\n`,
          );
        haveSucceeded &&= move?.status?.phase === "Succeeded";
      }
      const waiting = Array.from(left, (name) => moves.get(name)!);
      const started = waiting.filter(({ status }) => activities[status?.phase ?? "Pending"]);
      // Other namespaces' moves overtake a blocked one.
      const active = started.find(({ status }) => !status?.message) ?? started[0] ?? waiting[0];
      if (active === undefined) break;
      const { phase = "Pending", message } = active.status ?? {};
      const nowMs = io.clock.monotonicMs();
      if (!blocked || blocked.message !== message) blocked = { message, sinceMs: nowMs };
      // A pending move waits for another move, which may be copying.
      if (message !== undefined && phase !== "Pending" && nowMs - blocked.sinceMs > blockedMsMax) {
        throw new UsageError(
          `the move of ${labelOf(active.spec.volumeName)} is blocked: ${oneLine(message)}. It continues once that is ` +
            `resolved; to cancel it, run "agent delete volumemove ${active.metadata.name}"`,
        );
      }
      update(
        `moving ${labelOf(active.spec.volumeName)}: ${oneLine(message ?? activities[phase] ?? "choosing a node")}`,
      );
      await sleep(io.clock, pollMs);
    }
    return haveSucceeded;
  });
}
