/**
 * A deleted claim's volume whose files are lost or damaged is not deleted until it has failed over, or is known to have
 * no copy (docs/internals/undelete.md#a-claim).
 */
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations, needsStandbyCopy } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { standbyRoutes, standbysOf, type StandbyState, volumeCopyOf } from "../api/index.ts";
import { otherHolderOf, type ReplicationGroup, unionOf } from "../api/group.ts";
import type { ReplicationView, ReplicatorContext } from "./context.ts";
import { copiesSetsSeparately } from "./cycles.ts";
import { isResponding } from "./plan.ts";

export function setsToRescue(
  { nodes, inventories }: ReplicatorContext,
  { replication: { spec }, sets }: ReplicationView,
): readonly ReplicationGroup[] {
  const primary = nodes.get(spec.nodeName);
  const inventory = inventories.get(spec.nodeName);
  return sets.filter(
    (set) => set.members.every(({ volume }) => needsStandbyCopy(volume, primary, inventory)) && !otherHolderOf(set),
  );
}

/** Lets the deletion go ahead for those volumes that every standby says it lacks. */
export async function releaseUncopied(context: ReplicatorContext, view: ReplicationView): Promise<void> {
  const { members } = unionOf(setsToRescue(context, view));
  const standbys = standbysOf(view.replication).filter((each) => context.nodes.get(each));
  // A node of 6773f193d responds before it has mounted its pool.
  const canTell = (node: Node | undefined): boolean => isResponding(node) && copiesSetsSeparately(node);
  if (members.length === 0 || !standbys.every((each) => canTell(context.nodes.get(each)))) return;
  const { name } = view.replication.metadata;
  const results = await Promise.allSettled(
    standbys.map((each) => callKubelet(context, each, standbyRoutes.state, { name })),
  );
  for (const { volume, directory } of members) {
    if (!results.every((each) => each.status === "fulfilled" && lacksCopy(each.value, directory))) continue;
    const { name: volumeName, resourceVersion } = volume.metadata;
    const patch = { metadata: { resourceVersion, annotations: { [localVolumeAnnotations.noStandbyCopy]: "true" } } };
    await context.client.patch(resourceReferences.persistentVolumes, { name: volumeName }, patch, { type: "merge" });
  }
}

const lacksCopy = ({ copy, poolFault, isReceiving, receiving }: StandbyState, directory: string): boolean =>
  poolFault === undefined && !(receiving?.includes(directory) ?? isReceiving) && !volumeCopyOf(copy, directory);
