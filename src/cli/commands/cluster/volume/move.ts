import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  isReplicatedVolume,
  localVolumeAnnotations,
  localVolumeNodeOf,
  volumeGroupOf,
  volumeMoves,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { checkNodeIsReady } from "#cli/arguments/node-name.ts";
import { waitForVolumeMoves } from "#cli/changes/follow-moves.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { startVolumeMove } from "#cluster/membership/index.ts";
import { localVolumeOf, parseClaimName } from "./local-volume.ts";

const syntax = defineCommand(
  "move <claim>",
  "move a local volume to another node",
  "Copy the volume while its pods are running, evict them, copy the remaining changes, and restart them on the new " +
    "node. The old files are deleted after the copy is verified. The move runs in the cluster, so Ctrl-C only stops " +
    "the progress display.",
)
  .option("--to <node>", "destination node (default: a node where the pods fit)")
  .option("--replicate", "convert it, and the other local volumes of its pods, to replicated volumes")
  .option("--force", "also delete pods without a controller, which are not recreated")
  .connected()
  .examples("agent volume move data-db-0", "agent volume move data-db-0 --to m2");

type Options = OptionsOf<typeof syntax>;

export const volumeMoveCommand = syntax.plans(planMove);

async function planMove(io: Io, claimName: string, options: Options): Promise<Plan> {
  const { client, namespace } = await openSession(io, options);
  const claim = await client.get(resourceReferences.persistentVolumeClaims, parseClaimName(claimName, namespace));
  const volume = await localVolumeOf(client, claim);
  if (volume === undefined)
    throw new UsageError(`the claim ${claimName} has no volume yet, so there is nothing to move`);
  const { to, force, replicate } = options;
  const isMoving = volume.metadata.annotations?.[localVolumeAnnotations.moving] !== undefined;
  if (replicate && to === undefined && !isMoving && (await isGroupReplicated(client, volume))) {
    const report = { text: `persistentvolumeclaim/${claim.metadata.name} is replicated already\n`, data: {} };
    return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  if (replicate && to === localVolumeNodeOf(volume))
    throw new UsageError(`--replicate copies the volume to another node, but it is on ${to} already`);
  await checkNodeIsReady(client, to);
  const name = volume.metadata.name;
  const spec = {
    volumeName: name,
    sourceNodeName: localVolumeNodeOf(volume),
    ...(to && { targetNodeName: to }),
    ...(force && { force }),
    ...(replicate && { replicate }),
  };
  const text = `This copies ${claimName} to ${replicate ? "a replicated volume on " : ""}${to ?? "another node"}, restarts its pods there, and deletes its files on ${spec.sourceNodeName}.\n`;
  return {
    interaction: "quiet",
    describe: () => ({ text, data: spec }),
    async apply(print) {
      const move = await startVolumeMove(client, spec);
      if ((to !== undefined && move.spec.targetNodeName !== to) || (replicate && !move.spec.replicate)) {
        throw new UsageError(
          `the volume is being moved already; wait, or cancel the move with "agent delete volumemove ${name}"`,
        );
      }
      const read = async () =>
        [await undefinedIfNotFound(client.get(volumeMoves, { name }))].filter((each) => each !== undefined);
      const hasSucceeded = await waitForVolumeMoves(io, [name], read);
      const [ended] = await read();
      print({ text: "", data: ended ?? {} });
      // A move that was refused before it chose a node has changed nothing, and must not remain as a problem.
      if (ended?.status?.phase === "Failed" && ended.status.targetNodeName === undefined) {
        await undefinedIfNotFound(client.delete(volumeMoves, { name }, { preconditions: { uid: ended.metadata.uid } }));
      }
      return hasSucceeded ? 0 : 1;
    },
  };
}

/** A pod fails over only if all of its local volumes are replicated. */
async function isGroupReplicated(client: Client, volume: PersistentVolume): Promise<boolean> {
  if (!isReplicatedVolume(volume)) return false;
  const [volumes, pods] = await Promise.all([
    client.list(resourceReferences.persistentVolumes, {}),
    client.list(resourceReferences.pods, { namespace: volume.spec.claimRef!.namespace! }),
  ]);
  return volumeGroupOf(volume, volumes.items, pods.items).volumes.every(isReplicatedVolume);
}
