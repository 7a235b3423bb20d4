/** Declares the problems of local volumes. `src/api/problems/README.md` explains how to add a problem. */
import { nodeDownCodes, type ProblemDefinition, type ProblemReport } from "#api/problems/index.ts";

export type VolumeFinding = ProblemReport<keyof typeof volumeProblemDefinitions>;

export const volumeProblemDefinitions = {
  VolumeRestoring: {
    severity: "warning",
    what: "The volume's files are being restored from a backup.",
    remedy: "Wait. Its pods start when the restore finishes.",
  },
  VolumeMissingWithBackup: {
    severity: "critical",
    what: "The volume's files are missing on node {node}. Pods that use this claim cannot start. The newest backup is {age} old.",
    remedy:
      'Reattach the disk, or restore the backup: "agent volume restore {claim}". Add --empty to accept an empty volume instead.',
  },
  VolumeNodeLostWithBackup: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The volume is on node {node}, which is not ready or was deleted. The newest backup is {age} old.",
    remedy:
      'Bring the node back. Or start the pods elsewhere from the backup, losing what they wrote since: "agent volume restore {claim}".',
  },
  VolumeMissingWithStandby: {
    severity: "critical",
    what: "The volume's files are missing on node {node}. Pods that use this claim cannot start. Node {standby} has a copy.",
    remedy: 'Reattach the disk, or start the pods from the copy: "agent volume restore {claim} --standby".',
  },
  VolumeNodeLostWithStandby: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The volume is on node {node}, which is not ready or was deleted, and it has not failed over. The copy on {standby} has the writes before {copyTime}.",
    remedy:
      'Bring the node back. Or make sure that it is off, and start the pods from the copy, losing later writes: "agent volume restore {claim} --standby".',
  },
  VolumeMissing: {
    severity: "critical",
    what: "The volume's files are missing on node {node}, which has had them since {usedSince}. Pods that use this claim cannot start.",
    remedy:
      'Restore the files: reattach the disk, or copy them to kubelet/volumes/{directory} in the data directory of {node}. Or accept an empty volume: "agent volume restore {claim} --empty".',
  },
  VolumeNodeLost: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The volume is on node {node}, which is not ready or was deleted. No other copy of it is available.",
    remedy:
      'Bring the node back, or rejoin it with its data directory. If its disk is permanently lost, accept an empty volume elsewhere: "agent volume restore {claim} --empty --node NODE".',
  },
  VolumeConflict: {
    severity: "critical",
    what: "The volume's files in {current} have gone back in time, so its pods are stopped. {directory} is newer: it has the writes up to at least {time}.",
    remedy:
      'Use the newer files: "agent volume restore {claim} --directory {directory}". Or go on with the older ones: "agent volume restore {claim} --directory {current}". The other directory is kept.',
  },
  VolumeSwitchStalled: {
    severity: "critical",
    what: "A move or restore has held the volume for more than ten minutes, so no pod can start on it.",
    remedy:
      'It waits for the pods that use the claim to go. Remove the finalizer or policy that keeps them. To cancel a move, run "agent delete volumemove NAME".',
  },
  VolumeDamagedWithCopy: {
    severity: "critical",
    what: "Files of the volume on node {node} are damaged, and cannot be read.",
    remedy: 'Go back to another copy, which keeps the current files: "{restore}". Then check the disk of {node}.',
  },
  VolumeDamaged: {
    severity: "critical",
    what: "Files of the volume on node {node} are damaged, and cannot be read. No other copy of them is available.",
    remedy: "Delete or replace the files in the message. Then check the disk of {node}.",
  },
  VolumeRewound: {
    severity: "warning",
    what: "A restore took the volume back to {backupTime}. Later writes are only in {directory}.",
    remedy:
      'Check what the application has lost. Then acknowledge it with "agent annotate pvc {claim} local.kubun.dev/rewinds-".',
  },
  VolumeFailedOver: {
    severity: "critical",
    what: "A failover took the volume back to {backupTime}. Any later writes are only in {directory}.",
    remedy:
      'Check what the application has lost. Then acknowledge it with "agent annotate pvc {claim} local.kubun.dev/rewinds-".',
  },
  IdleVolumeFailedOver: {
    severity: "warning",
    what: "The volume failed over while no pod used it. If one wrote to it after {backupTime}, that is only in {directory}.",
    remedy: 'Acknowledge it with "agent annotate pvc {claim} local.kubun.dev/rewinds-".',
  },
  VolumeFilesReplaced: {
    severity: "warning",
    what: "An administrator replaced the volume's files. What its pods wrote before is only in {directory}.",
    remedy:
      'Check what the application has lost. Then acknowledge it with "agent annotate pvc {claim} local.kubun.dev/rewinds-".',
  },
  HostPathRewound: {
    severity: "warning",
    what: "A restore took {path} back to {backupTime}.",
    remedy: 'Check what the application has lost. Then acknowledge it with "agent delete restore.kubun.dev {name}".',
  },
  VolumeHasNewerFiles: {
    severity: "warning",
    what: "Directory {directory} is back. It may hold the only copy of what {claim} wrote last before its files were replaced.",
    remedy:
      'Save the files with "agent volume restore NEW-CLAIM --directory {directory}" and "agent volume export NEW-CLAIM FILE". Then delete that claim and its PersistentVolume. "agent volume delete {directory}" clears this problem, and deletes those writes.',
  },
  VolumeUnknown: {
    severity: "warning",
    what: "Directory {directory} holds the files of a volume that is unknown to the cluster. Its last claim was {claim}.",
    remedy:
      'Give it to a claim with "agent volume restore CLAIM --directory {directory}", or delete it with "agent volume delete {directory}".',
  },
  DeletedFilesNotErased: {
    severity: "warning",
    what: "The files of the deleted claim {claim} cannot be erased. They are in {directories}.",
    remedy: "Fix the cause on the node. kubun keeps trying, and erases them then.",
  },
  SnapshotMissing: {
    severity: "warning",
    what: "The snapshot's files are missing on node {node}, so it cannot be restored.",
    remedy:
      'Delete the snapshot, and take a new one. If its policy is Retain, also run "agent delete volumesnapshotcontent {content}".',
  },
  SnapshotUnknown: {
    severity: "warning",
    what: "Directory {directory} holds a volume snapshot that is unknown to the cluster.",
    remedy:
      'Copy what you need from kubelet/snapshots on the node, then delete it with "agent volume delete {directory}".',
  },
  VolumeMoveFailed: {
    severity: "warning",
    what: "The volume {volume} could not be moved off the node {node}. The move has deleted none of its files.",
    remedy: 'Fix the cause and move it again. "agent delete volumemove {name}" clears this problem.',
  },
} satisfies Record<string, ProblemDefinition>;
