/** Finds the backups and host paths that the cluster would lose if a node left. */
import { type Client, listIfServed } from "#api/client/index.ts";
import { controllerOf, localVolumeNodeOf } from "#api/index.ts";
import type { LeaveBlocker, LeaveInput } from "#cluster/membership/index.ts";
import { findBackupSources, withoutSpecialFiles } from "../api/backup-sources.ts";
import {
  finishedBackups,
  isBackupFinished,
  isBackupCopyLost,
  snapshotCopiesByPart,
  repositoryHostOf,
} from "../api/backups.ts";
import { type BackupRule, backupRules } from "../api/kinds/backup-rule.ts";
import { type Backup, type BackupSchedule, backups, backupSchedules } from "../api/kinds/backup.ts";

export interface BackupLeaveInput extends Pick<LeaveInput, "nodeName" | "nodes" | "pods" | "volumes"> {
  readonly backups: readonly Backup[];
  readonly schedules: readonly BackupSchedule[];
  readonly rules: readonly BackupRule[];
}

export async function findLeaveBlockers(client: Client, input: LeaveInput): Promise<readonly LeaveBlocker[]> {
  return leaveBlockersOf({
    ...input,
    backups: await listIfServed(client, backups),
    schedules: await listIfServed(client, backupSchedules),
    rules: await listIfServed(client, backupRules),
  });
}

export const leaveBlockersOf = (input: BackupLeaveInput): readonly LeaveBlocker[] => [
  ...hostPaths(input),
  ...hostedBackups(input),
];

function* hostPaths(input: BackupLeaveInput): Iterable<LeaveBlocker> {
  const nodeNames = input.nodes.map(({ metadata }) => metadata.name);
  const sources = withoutSpecialFiles(findBackupSources({ ...input, nodeNames, claims: [] }), input.backups);
  for (const { type, nodeName, path, decision, volume, pods } of sources) {
    // The core reports the volumes that name their node.
    if (type !== "HostPath" || nodeName !== input.nodeName || (volume && localVolumeNodeOf(volume) === nodeName))
      continue;
    // The files of a DaemonSet belong to the node.
    if (decision !== "Included" && pods.every((pod) => controllerOf(pod)?.kind === "DaemonSet")) continue;
    const remedy =
      'Copy the files to a volume or to another node, and then run "agent volume exclude" on the old path.';
    yield { type: "volume", what: `The host path ${path} exists only on this node.`, remedy };
  }
}

function* hostedBackups(input: BackupLeaveInput): Iterable<LeaveBlocker> {
  const isHere = (target: string): boolean => repositoryHostOf(target)?.nodeName === input.nodeName;
  // The loss of another repository host may be too recent to show in a Backup's status.
  const isOnFormerNode = (target: string): boolean => {
    const host = repositoryHostOf(target);
    return host !== undefined && !input.nodes.some(({ metadata }) => metadata.name === host.nodeName);
  };
  let hasSpareCopies = false;
  for (const backup of finishedBackups(input.backups).filter(({ status }) => status!.phase !== "Failed")) {
    const parts = snapshotCopiesByPart(backup).map((copies) =>
      copies.filter((copy) => !isBackupCopyLost(backup, copy) && !isOnFormerNode(copy.location)),
    );
    const hosted = parts.filter((copies) => copies.some(({ location }) => isHere(location)));
    if (!hosted.some((copies) => copies.every(({ location }) => isHere(location)))) {
      hasSpareCopies ||= hosted.length > 0;
      continue;
    }
    const remedy =
      'Create and verify a backup elsewhere, as with "agent backup create --to node:NODE:/DIRECTORY". Then keep the ' +
      'files of the old backups here with --force, or remove them with "agent backup delete".';
    yield {
      type: "backup",
      what: `This node has the only copy of data in the backup ${backup.metadata.name}.`,
      remedy,
    };
  }
  if (hasSpareCopies) {
    const remedy = 'Run "agent backup create" afterwards.';
    yield { type: "redundancy", what: "Backups lose a copy that is stored on this node.", remedy };
  }
  for (const { metadata } of input.schedules.filter(({ spec }) => !spec.suspend && isHere(spec.target.location))) {
    const remedy = 'Choose another target with "agent backup schedule".';
    yield { type: "backup", what: `The backup schedule ${metadata.name} writes to this node.`, remedy };
  }
  if (input.backups.some((backup) => !isBackupFinished(backup) && !backup.spec.discard)) {
    yield {
      type: "backup",
      what: "A backup is running.",
      remedy: "Wait until it has finished.",
      isTransient: true,
    };
  }
}
