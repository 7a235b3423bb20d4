/** Declares the problems of replicated volumes. `src/api/problems/README.md` explains how to add a problem. */
import { nodeDownCodes, type ProblemDefinition, type ProblemReport } from "#api/problems/index.ts";

export type ReplicationFinding = ProblemReport<keyof typeof replicationProblemDefinitions>;

export const replicationProblemDefinitions = {
  VolumeUnprotected: {
    severity: "warning",
    what: "The replicated volume has no standby copy, so its files are only on node {node}.",
    remedy: "Fix the cause given in the message. A standby needs a second node with btrfs-progs and enough free space.",
  },
  StandbyBehind: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The copy on {standby} has only the writes before {copyTime}, so the volume does not fail over automatically.",
    remedy: "Fix the cause given in the message. If there is none, the volume changes faster than it can be copied.",
  },
  FailoverManual: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The volume has a current copy on {standby}, but would not fail over automatically if node {node} were lost.",
    remedy:
      "Fix the cause given in the message. Automatic failover needs three nodes, and room for the pods on the standby.",
  },
  FailoverStalled: {
    severity: "critical",
    what: "The volume's failover from {node} to {standby} has not finished, so its pods cannot start.",
    remedy:
      "Fix the cause given in the message, and kubun continues. If there is none, it waits for the pods to stop, or for their last writes.",
  },
  DeletedVolumeAwaitsStandby: {
    severity: "warning",
    what: "The files of the deleted claim {claim} are lost or damaged on {node}, so its volume waits for the copy on its standby {standby}.",
    remedy:
      'Bring back either node, with a pool that works. If you do not need the files, run "agent erase pvc {claim}".',
  },
  StandbyCopyNotSetAside: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The volume was restored or has failed over. A former standby may have newer files, which could not be set aside yet.",
    remedy:
      "Fix the cause given in the message, and kubun retries. If the node is down, start it, or remove it for good.",
  },
} satisfies Record<string, ProblemDefinition>;
