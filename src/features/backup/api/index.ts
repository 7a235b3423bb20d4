/** The backup kinds, and the pure functions that the rest of the feature shares. */
import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { backupRuleDefinition } from "./kinds/backup-rule.ts";
import { backupDefinition, backupScheduleDefinition } from "./kinds/backup.ts";
import { damagedRepositoryDefinition } from "./kinds/damaged-repository.ts";
import { restoreDefinition } from "./kinds/restore.ts";

export * from "./backup-sources.ts";
export * from "./backups.ts";
export * from "./kinds/backup-rule.ts";
export * from "./kinds/backup.ts";
export * from "./kinds/damaged-repository.ts";
export * from "./kinds/restore.ts";
export { stopWorkload } from "./stopped-workloads.ts";

export const backupKinds: readonly Manifest<CustomResourceDefinition>[] = [
  backupDefinition,
  backupRuleDefinition,
  backupScheduleDefinition,
  damagedRepositoryDefinition,
  restoreDefinition,
];
