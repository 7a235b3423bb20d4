/** The VolumeMove controller. `mover.ts` implements the phases, and this file decides when to give up. */
import {
  formatTime,
  isVolumeMoveFinished,
  parseTime,
  type VolumeMove,
  volumeMoves,
  type VolumeMoveStatus,
} from "#api/index.ts";
import { errorMessage, pollDelayMs, unreachable } from "#lib/base/index.ts";
import { defineController, eventPermission } from "../controller.ts";
import { localVolumePermissions } from "../local-volumes/node-disks.ts";
import { addFinalizer, deleteObject, removeFinalizer, writeStatus } from "../shared/writes.ts";
import { VolumeMover, PermanentMoveError } from "./mover.ts";
import { precedingVolumeMoveOf } from "./plan.ts";

const finalizer = "kubun.dev/volume-move";
/**
 * Polling intervals. Transfer passes block in the kubelet, so these only apply to waiting for pods to stop and for
 * disruption budgets.
 */
const pollMs = { Switching: 50, other: 500 };
/** How long a phase is retried after its first error. An agent restart takes far less. */
const failingMsMax = 30_000;
const retryMs = 1_000;
/** How long a succeeded move is kept. A failed move is kept until the user deletes it. */
const succeededMs = 60 * 60_000;

export const volumeMoveController = defineController({
  name: "volume-move-controller",
  for: volumeMoves,
  concurrency: 8,
  permissions: [
    { apiGroups: ["kubun.dev"], resources: ["volumemoves"], verbs: ["delete", "get", "list", "patch"] },
    { apiGroups: ["kubun.dev"], resources: ["volumemoves/status"], verbs: ["update"] },
    { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["get", "list", "patch"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["patch"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "list"] },
    { apiGroups: [""], resources: ["pods/eviction"], verbs: ["create"] },
    ...localVolumePermissions,
    eventPermission,
  ],
  setUp({ client, options, recorder, world }) {
    /** Monotonic time of each move's first consecutive error. */
    const failingSince = new Map<string, number>();

    async function advance(move: VolumeMove): Promise<VolumeMoveStatus> {
      const mover = new VolumeMover(client, move);
      const { phase = "Pending" } = move.status ?? {};
      if (phase === "Finishing") return mover.finish();
      if (phase === "RollingBack") return mover.rollBack();
      if (move.metadata.deletionTimestamp) throw new PermanentMoveError("the move was cancelled");
      switch (phase) {
        case "Pending": {
          const before = precedingVolumeMoveOf(move, (await client.list(volumeMoves, {})).items);
          if (before !== undefined) return { phase, message: `waiting for move ${before.metadata.name}` };
          if (options.chooseNodeForVolumes === undefined)
            throw new PermanentMoveError("this cluster cannot move volumes");
          return mover.plan(options.chooseNodeForVolumes);
        }
        case "Copying":
          return mover.copy();
        case "Switching":
          return mover.switchOver();
        case "Succeeded":
        case "Failed":
          return move.status!;
        default:
          return unreachable(phase);
      }
    }

    /**
     * Finishing and RollingBack are retried indefinitely, because they make the volumes usable again and clean up the
     * disks.
     */
    function afterError(move: VolumeMove, name: string, error: unknown): VolumeMoveStatus {
      const status: VolumeMoveStatus = { phase: "Pending", ...move.status };
      if (status.phase === "RollingBack") return status;
      const failingMs = world.clock.monotonicMs() - failingSince.getOrInsert(name, world.clock.monotonicMs());
      const givesUp =
        status.phase !== "Finishing" && (error instanceof PermanentMoveError || failingMs >= failingMsMax);
      return { ...status, message: errorMessage(error), ...(givesUp && { phase: "RollingBack" }) };
    }

    async function clearAway(move: VolumeMove): Promise<{ readonly requeueAfterMs: number } | undefined> {
      await removeFinalizer(client, volumeMoves, move, finalizer);
      if (move.status!.phase === "Failed" || move.metadata.deletionTimestamp) return undefined;
      const leftMs = (parseTime(move.status!.lastTransitionTime) ?? 0) + succeededMs - world.clock.now();
      if (leftMs > 0) return { requeueAfterMs: leftMs };
      await deleteObject(client, volumeMoves, move);
      return undefined;
    }

    return {
      memories: [{ forget: (name) => void failingSince.delete(name) }],
      async reconcile(_cached, name) {
        // Bypass the informer, because a completed phase must never run again.
        const move = await client.get(volumeMoves, { name });
        if (isVolumeMoveFinished(move)) return clearAway(move);
        if (!move.metadata.deletionTimestamp && !move.metadata.finalizers?.includes(finalizer)) {
          await addFinalizer(client, volumeMoves, move, finalizer);
          return undefined;
        }
        let hasFailed = false;
        const next = await advance(move).catch((error: unknown) => {
          hasFailed = true;
          return afterError(move, name, error);
        });
        if (!hasFailed) failingSince.delete(name);
        const isNewPhase = next.phase !== move.status?.phase;
        const status = isNewPhase
          ? { ...next, lastTransitionTime: formatTime(world.clock.now()) }
          : { ...move.status, ...next };
        await writeStatus(client, volumeMoves, move, status);
        if (isNewPhase && next.phase === "RollingBack") {
          recorder.event(move, { type: "Warning", reason: "MoveFailed", message: next.message ?? "" });
        }
        const minMs = hasFailed ? retryMs : next.phase === "Switching" ? pollMs.Switching : pollMs.other;
        return {
          requeueAfterMs: pollDelayMs(minMs, world.clock.now() - (parseTime(status.lastTransitionTime) ?? Infinity)),
        };
      },
    };
  },
});
