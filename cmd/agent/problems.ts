/**
 * Every problem that kubun can report. `agent status`, `agent deploy`, alerts and the dashboard all use this list, so
 * they cannot disagree. The dashboard runs this module in the browser, so the module must not import server-only code.
 */
import {
  componentProblemDefinitions,
  coreProblemSources,
  createProblemCatalog,
  type ProblemSource,
  type ProblemRule,
} from "#api/problems/index.ts";
import * as alerts from "#features/alerts/problems/index.ts";
import * as autoscaler from "#features/autoscaler/problems/index.ts";
import * as backup from "#features/backup/problems/index.ts";
import * as compose from "#features/compose/problems/index.ts";
import * as health from "#features/health/problems/index.ts";
import * as ingress from "#features/ingress/problems/index.ts";
import * as migration from "#features/migration/problems/index.ts";
import * as monitoring from "#features/monitoring/problems/index.ts";
import * as replication from "#features/replication/problems/index.ts";
import * as volumes from "#features/volumes/problems/index.ts";

export const problemDefinitions = {
  ...componentProblemDefinitions,
  ...alerts.alertProblemDefinitions,
  ...autoscaler.autoscalerProblemDefinitions,
  ...backup.backupProblemDefinitions,
  ...compose.composeProblemDefinitions,
  ...health.healthProblemDefinitions,
  ...ingress.ingressProblemDefinitions,
  ...migration.migrationProblemDefinitions,
  ...monitoring.monitoringProblemDefinitions,
  ...replication.replicationProblemDefinitions,
  ...volumes.volumeProblemDefinitions,
};

export type ProblemCode = keyof typeof problemDefinitions;

/** The objects from which problems are derived. An absent list is unknown, not empty. */
export type ClusterState = alerts.AlertState &
  autoscaler.AutoscalerState &
  backup.BackupState &
  ingress.IngressState &
  monitoring.MonitoringState &
  replication.ReplicationState;

export const problemSources: Readonly<Record<keyof ClusterState, ProblemSource>> = {
  ...coreProblemSources,
  ...alerts.alertProblemSources,
  ...autoscaler.autoscalerProblemSources,
  ...backup.backupProblemSources,
  ...ingress.ingressProblemSources,
  ...migration.migrationProblemSources,
  ...monitoring.monitoringProblemSources,
  ...replication.replicationProblemSources,
};

/** Causes come before their effects. The result keeps this order within each severity. */
const rules: readonly ProblemRule<ClusterState, ProblemCode>[] = [
  health.localAgentProblems,
  health.storeProblems,
  health.componentProblems,
  health.nodeProblems,
  health.clockProblems,
  health.deadNodeProblems,
  autoscaler.nodePoolProblems,
  health.certificateProblems,
  health.snapshotProblems,
  backup.backupPasswordProblems,
  backup.backupProblems,
  backup.missingVolumeBackupProblems,
  volumes.uncopiedVolumeProblems,
  alerts.alertReceiverProblems,
  health.imageProblems,
  health.apiServiceProblems,
  health.webhookProblems,
  volumes.localVolumeProblems,
  volumes.rewindProblems,
  replication.replicationProblems,
  health.pvcProblems,
  health.releasedVolumeProblems,
  health.podCreationProblems,
  health.podProblems,
  compose.rollbackProblems,
  health.rolloutProblems,
  health.outdatedPodProblems,
  health.jobProblems,
  health.blockedCronJobProblems,
  health.hpaProblems,
  health.serviceProblems,
  health.podAnnotationProblems,
  health.networkPolicyProblems,
  ingress.ingressProblems,
  ingress.routeProblems,
  ingress.ingressCertificateProblems,
  migration.addOnProblems,
  monitoring.routeErrorProblems,
  health.deletionProblems,
];

export const problemCatalog = createProblemCatalog({
  definitions: problemDefinitions,
  sources: problemSources,
  rules,
  failureCode: "CheckIncomplete",
  withEffects: health.withEffects,
});
