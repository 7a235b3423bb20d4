/** The components that run on a server only while it is the elected leader. */
import type { ComponentList } from "#app/components/component.ts";
import { apiServiceAvailability } from "#app/leader/api-services.ts";
import { controllers } from "#app/leader/controllers.ts";
import { credentialWarnings } from "#app/leader/credential-warnings.host.ts";
import { dnsPolicyCheck } from "#app/leader/dns-policies.host.ts";
import { authorityRotation, certificateWarnings, encryptionKeys, snapshotKeys } from "#app/leader/keys.ts";
import { rotationPhases } from "#app/leader/credential-rotation.host.ts";
import { deletedWorkers, raftMembership, restoredNodes } from "#app/leader/membership.ts";
import { scheduledSnapshots } from "#app/leader/scheduled-snapshots.host.ts";
import { snapshotWarnings } from "#app/leader/snapshot-warnings.ts";
import { scheduler } from "#app/leader/scheduler.ts";
import { upgradeRollout } from "#app/leader/upgrade-rollout.ts";
import { alerts } from "#features/alerts/app/leader.host.ts";
import { nodeAutoscaler } from "#features/autoscaler/app/node-autoscaler.host.ts";
import { restoredBackup } from "#features/backup/app/restored-backup.host.ts";
import { problemScanner, timeline } from "#features/monitoring/app/timeline.host.ts";

export const leaderComponents: ComponentList = [
  restoredNodes,
  restoredBackup,
  raftMembership,
  encryptionKeys,
  deletedWorkers,
  authorityRotation,
  rotationPhases,
  certificateWarnings,
  credentialWarnings,
  controllers,
  scheduler,
  nodeAutoscaler,
  apiServiceAvailability,
  dnsPolicyCheck,
  snapshotWarnings,
  snapshotKeys,
  scheduledSnapshots,
  upgradeRollout,
  problemScanner,
  timeline,
  alerts,
];
