import * as v from "valibot";
import type { PathInspection } from "#api/index.ts";
import { completion, defineKubeletRoute } from "#api/kubelet/index.ts";
import { opaqueObject, type Schema } from "#lib/base/schema/index.ts";
import type {
  HostPathRestoreJob,
  KeepDamagedFilesJob,
  PathQuery,
  RepositoryGrant,
  RepositoryQuery,
  VolumeBackupJob,
  VolumeRestoreJob,
} from "./backups.ts";
import {
  hostPathRestoreOutcomeSchema,
  repositoryListingSchema,
  volumeBackupResultSchema,
  volumeRestoreOutcomeSchema,
} from "./job-reports.ts";

const post = <Input extends object, Output>(path: string, input: Schema<Input>, output: Schema<Output>) =>
  defineKubeletRoute({ method: "POST", path, access: "proxy", input, output, timeoutMs: 60_000 });

/** Each responds with a stream of `BackupJobReport`, whose result is the route's output. */
export const backupJobRoutes = {
  save: post("/backups/save", opaqueObject<VolumeBackupJob>(), volumeBackupResultSchema),
  restore: post("/backups/restore", opaqueObject<VolumeRestoreJob>(), volumeRestoreOutcomeSchema),
  hasVolume: post("/backups/has-volume", v.object({ directory: v.string() }), v.boolean()),
  inspect: post("/backups/inspect", opaqueObject<PathQuery>(), v.array(opaqueObject<PathInspection>())),
  measure: post(
    "/backups/measure",
    opaqueObject<Pick<VolumeBackupJob, "volumes">>(),
    v.array(v.pipe(v.number(), v.safeInteger())),
  ),
  restoreHostPath: post("/backups/restore-host-path", opaqueObject<HostPathRestoreJob>(), hostPathRestoreOutcomeSchema),
  keepDamaged: post("/backups/keep-damaged", opaqueObject<KeepDamagedFilesJob>(), v.unknown()),
};

export const repositoryHostRoutes = {
  grant: post("/backups/grant", opaqueObject<RepositoryGrant>(), completion),
  list: post("/backups/listing", opaqueObject<RepositoryQuery>(), repositoryListingSchema),
};
