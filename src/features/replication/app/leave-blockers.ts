/** Finds the standby copies that the cluster loses if a node leaves. */
import { type Client, listIfServed } from "#api/client/index.ts";
import type { LeaveBlocker, LeaveInput } from "#cluster/membership/index.ts";
import { standbysOf, type VolumeReplication, volumeReplications } from "../api/volume-replication.ts";

export async function findLeaveBlockers(client: Client, { nodeName }: LeaveInput): Promise<readonly LeaveBlocker[]> {
  return leaveBlockersOf(nodeName, await listIfServed(client, volumeReplications));
}

/** Only a cycle that has just succeeded shows that the primary still has its files. */
export const leaveBlockersOf = (
  nodeName: string,
  replications: readonly VolumeReplication[],
): readonly LeaveBlocker[] =>
  replications
    .filter((each) => standbysOf(each).includes(nodeName))
    .map(({ metadata, spec, status }) => {
      const { copyTime, standby, uncheckedStandbys } = status!;
      const volumes = `replicated volumes of ${spec.namespace} on ${spec.nodeName}`;
      if (copyTime === undefined && standby === nodeName && !uncheckedStandbys?.includes(nodeName)) {
        return {
          type: "redundancy",
          what: `The ${volumes} cannot fail over until another node has a copy.`,
          remedy: `Wait until "agent volume list" shows their lag before you stop ${spec.nodeName}.`,
        };
      }
      return {
        type: "backup",
        what: `This node may have the last copy of the ${volumes}.`,
        remedy: `Fix what "agent describe volumereplication ${metadata.name}" reports, or run "agent volume restore CLAIM --standby".`,
      };
    });
