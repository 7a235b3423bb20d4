/** Backup types and pure helpers shared by controllers, kubelets, the CLI and the dashboard. */
import { type HostPathTarget, parseTime } from "#api/index.ts";
import type { DamagedFile, Repository, RepositoryAccess, ResticSnapshot } from "../restic/index.ts";
import type { Backup, RepositoryName, BackedUpVolume, SnapshotCopy } from "./kinds/backup.ts";
import type { Restore } from "./kinds/restore.ts";

export type {
  HostPathRestoreOutcome,
  BackupJobFailure,
  BackupJobReport,
  LostFiles,
  RepositoryListing,
  VolumeBackupResult,
} from "./job-reports.ts";

/** The backup location that stores each node's repository on other nodes. */
export const peerNodesBackupTarget = "nodes";
export const defaultScheduleName = "default";
export const nightlySchedule = "0 3 * * *";
/** Name of the repository that only servers write to. It is not a valid node name, so it cannot collide with one. */
export const clusterRepository = "_cluster";
export const backupSecretNamespace = "kube-system";
/** Velero's label for excluding a PersistentVolumeClaim from backups. */
export const excludeFromBackupLabel = "velero.io/exclude-from-backup";
/** On the namespace kube-system: the administrator wants no scheduled backups, and no reminder of them. */
export const backupsDeclinedAnnotation = "kubun.dev/backups-declined";
/** Marks the schedules and workloads that a restore suspended, because their originals may still be running. */
export const suspendedByRestoreAnnotation = "kubun.dev/suspended-by-restore";
/** Marks the Backups that a restored cluster inherited. The value is the name of the restored backup. */
export const restoredBackupAnnotation = "kubun.dev/inherited-from-restore";
/**
 * BackupRule annotation whose value is a `NODE:/PATH` that has been backed up. If the files are missing on that node,
 * the kubelet does not start pods that mount the path.
 */
export const savedPathAnnotation = "kubun.dev/saved-path";

/** Names of the files and directories inside restic snapshots. */
export const snapshotContents = {
  volume: "volume",
  state: "state",
  objects: "objects.jsonl",
  images: "images.tar",
} as const;

/** Tags a snapshot of the store that was taken before the rest of its backup finished. */
export const earlyStateTag = "early";
/** Tags a snapshot of the store whose backup is not complete. */
export const incompleteStateTag = "incomplete";

/** Returns the value of the tag `name=value`, or an empty string. */
export const snapshotTagOf = ({ tags = [] }: ResticSnapshot, name: string): string =>
  tags.find((tag) => tag.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";

/** Returns the sequence number that orders store snapshots within a repository, or 0 if the snapshot has none. */
export const snapshotSequenceOf = (snapshot: ResticSnapshot): number =>
  Number(snapshotTagOf(snapshot, "sequence")) || 0;

/**
 * Parses a `node:NODE[:/DIRECTORY]` target into the repository host and its directory.
 *
 * @returns undefined for any other kind of target. `directory` is absent for the default inside the data directory.
 */
export function repositoryHostOf(
  location: string,
): { readonly nodeName: string; readonly directory?: string } | undefined {
  const [, nodeName, directory] = /^node:([^:]+)(?::(.+))?$/.exec(location) ?? [];
  return nodeName === undefined ? undefined : { nodeName, ...(directory && { directory }) };
}

export const nodeBackupTarget = (nodeName: string, directory?: string): string =>
  directory === undefined ? `node:${nodeName}` : `node:${nodeName}:${directory}`;

/** Returns the URL or path of the repository `name` under a base URL or path. */
export const repositoryUrl = (location: string, name: string): string =>
  // A B2 or Azure bucket without a path ends with a colon.
  `${location.replace(/(?<!\/)\/+$/, "")}${location.endsWith(":") ? "" : "/"}${name}`;

export const isBackupFinished = ({ status }: Backup): boolean => status !== undefined && status.phase !== "Running";

/** Reports whether the backup saved all that it was meant to, so that a retry would add nothing. */
export const hasBackupSucceeded = ({ status }: Backup): boolean =>
  status?.phase === "Completed" || (status?.phase === "PartiallyFailed" && status.errors?.length === 0);

/** Unlike `hasBackupSucceeded`, false if undecided data is missing. Older releases called such a backup `Completed`. */
export const isBackupComplete = ({ status }: Backup): boolean =>
  status?.phase === "Completed" && !status.skipped?.some(({ reason }) => reason === "Undecided");

export const isRestoreFinished = ({ status }: Restore): boolean =>
  status?.phase === "Succeeded" || status?.phase === "Failed";

/**
 * A cluster restore creates Restores that no CLI command waits for. Nobody would see their warnings, so `agent status`
 * reports them.
 */
export const hasUnacknowledgedWarnings = ({ spec, status }: Restore): boolean =>
  spec.policy === "Missing" && status?.phase === "Succeeded" && (status.warnings ?? []).length > 0;

export const isVerificationPending = ({ spec, status }: Backup): boolean =>
  spec.verificationRequest !== undefined && spec.verificationRequest !== status?.verification?.request;

/** Returns the backup with the latest conclusive verification, among the backups of one location. */
export function lastVerifiedOf(ofLocation: readonly Backup[]): Backup | undefined {
  const sequenceOf = ({ status }: Backup) => status?.verification?.sequence ?? 0;
  return ofLocation
    .filter(({ status }) => status?.verification?.time)
    .toSorted((a, b) => sequenceOf(b) - sequenceOf(a))[0];
}

/** One copy of one part of a backup. */
export interface StoredSnapshot extends RepositoryName {
  readonly snapshotId: string;
}

/** Returns the copies of each part in the backup: the store, the objects, the images and each volume. */
export function snapshotCopiesByPart({ status }: Backup): readonly (readonly StoredSnapshot[])[] {
  const { state = [], objects = [], images = [], volumes = [] } = status ?? {};
  return [
    ...[state, objects, images].map((copies) => copies.map((copy) => ({ ...copy, name: clusterRepository }))),
    ...volumes.map(({ node, copies }) => copies.map((copy) => ({ ...copy, name: node }))),
  ].filter((copies) => copies.length > 0);
}

/** Returns true if a check found a part with no intact copy. */
export function isBackupDamaged(backup: Backup): boolean {
  const { verification, damagedCopies = [] } = backup.status ?? {};
  if (verification?.error && verification.failedRepositories === undefined) return true;
  const hasFailed = (copy: StoredSnapshot) =>
    damagedCopies.some(({ snapshotId }) => snapshotId === copy.snapshotId) ||
    verification?.failedRepositories?.some(({ location, name }) => location === copy.location && name === copy.name);
  return snapshotCopiesByPart(backup).some((copies) => copies.every(hasFailed));
}

/** Returns what is known about whether the backup can be restored. An inconclusive attempt changes no earlier result. */
export function verificationStateOf({ status }: Backup): "Passed" | "Failed" | "Unknown" | "None" {
  if (status?.verification?.error || status?.damagedCopies?.length) return "Failed";
  if (status?.verification === undefined) return "None";
  return status.verification.time === undefined ? "Unknown" : "Passed";
}

export const isBackupCopyLost = ({ status }: Backup, { location, snapshotId }: SnapshotCopy): boolean =>
  status?.lostCopies?.some((each) => each.location === location && each.snapshotId === snapshotId) === true;

/** Returns true if some part of the backup has lost all of its copies. */
export const isBackupLost = (backup: Backup): boolean =>
  snapshotCopiesByPart(backup).some((copies) => copies.every((copy) => isBackupCopyLost(backup, copy)));

/**
 * Returns the backups in one location that have lost a copy, unless a usable backup was made after the loss. Sorted
 * newest first.
 */
export function backupsWithLostCopies(ofLocation: Iterable<Backup>): readonly Backup[] {
  const usable = finishedBackups(ofLocation).filter(({ status }) => status!.phase !== "Failed");
  return usable.filter(
    ({ status }) => status!.lostCopies?.length && status!.lostAtSequence! >= backupSequenceOf(usable[0]!),
  );
}

/** Returns the state that `agent backup list` and the dashboard show. */
export function backupStateOf(backup: Backup) {
  const { spec, status } = backup;
  if (spec.discard) return "Deleting";
  if (status === undefined) return "Waiting";
  if (status.phase !== "Failed" && status.lostCopies?.length) return isBackupLost(backup) ? "Lost" : "CopyLost";
  return hasBackupSucceeded(backup) && !isBackupComplete(backup) ? "Incomplete" : status.phase;
}

/** Returns a name such as `daily-20261226-030000`. */
export const backupNameAt = (prefix: string, ms: number): string =>
  `${prefix}-${new Date(ms).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-")}`;

/**
 * Like `backupNameAt`, but adds a suffix if the name is taken, for example by a backup made while the clock was ahead.
 */
export function newBackupName(prefix: string, ms: number, all: readonly Backup[]): string {
  const taken = new Set(all.map(({ metadata }) => metadata.name));
  let name = backupNameAt(prefix, ms);
  for (let count = 2; taken.has(name); count++) name = `${backupNameAt(prefix, ms)}-${count}`;
  return name;
}

/** Returns the start time of the backup. Use it for display and calendar periods, never for ordering. */
export const backupTimeOf = ({ metadata, status }: Backup): string =>
  status?.startTime ?? metadata.creationTimestamp ?? "";

/** Clock skew tolerated before a timestamp counts as being in the future. */
const clockToleranceMs = 5 * 60_000;

export const isInFuture = (time: string | undefined, nowMs: number): boolean =>
  (parseTime(time) ?? 0) > nowMs + clockToleranceMs;

/** Returns the sort key of a backup. A backup that has not started yet sorts last. */
export const backupSequenceOf = ({ status }: Backup): number =>
  status === undefined ? Number.MAX_SAFE_INTEGER : (status.sequence ?? 0);

/** Orders backups from oldest to newest (docs/internals/backups.md#the-order-of-backups). */
export const compareBackups = (a: Backup, b: Backup): number =>
  backupSequenceOf(a) - backupSequenceOf(b) || backupTimeOf(a).localeCompare(backupTimeOf(b));

/** Returns the finished backups that are not marked for deletion, newest first. */
export const finishedBackups = (all: Iterable<Backup>): readonly Backup[] =>
  [...all].filter((each) => isBackupFinished(each) && !each.spec.discard).sort((a, b) => compareBackups(b, a));

/** Returns the volumes in the backup that still have at least one copy. */
export const restorableVolumes = (backup: Backup): readonly BackedUpVolume[] =>
  (backup.status?.volumes ?? []).filter(({ copies }) => copies.some((copy) => !isBackupCopyLost(backup, copy)));

export interface VolumeCopy {
  readonly backup: Backup;
  readonly saved: BackedUpVolume;
}

export interface LatestVolumeCopy extends VolumeCopy {
  /** All surviving copies of the volume, newest first. */
  readonly history: readonly VolumeCopy[];
}

/** Returns the newest surviving copy of each volume, by volume name. */
export function latestVolumeCopies(all: Iterable<Backup>): ReadonlyMap<string, LatestVolumeCopy> {
  const copies = new Map<string, VolumeCopy & { history: VolumeCopy[] }>();
  for (const backup of finishedBackups(all)) {
    for (const saved of restorableVolumes(backup))
      copies.getOrInsert(saved.name, { backup, saved, history: [] }).history.push({ backup, saved });
  }
  return copies;
}

/** Returns the command that the error of a Restore suggests if its data is damaged. */
export const partialRestoreCommandIn = (error = ""): string | undefined =>
  /^the backup is damaged; to restore its readable files, run "(.+? --partial)"/.exec(error)?.[1];

export const damagedRestoreError = (command: string, cause: string): string =>
  `the backup is damaged; to restore its readable files, run "${command}". Cause: ${cause}`;

/** Tells a kubelet to serve one repository, for one minute, to any client that presents the token. */
export interface RepositoryGrant {
  readonly token: string;
  readonly directory?: string | undefined;
  readonly name: string;
  readonly access: RepositoryAccess;
}

/** Asks a kubelet for the files of a repository that it hosts. */
export interface RepositoryQuery extends Pick<RepositoryGrant, "directory" | "name"> {
  /** Also asks for `freeBytes`, which can take long. */
  readonly measuresRoom?: boolean | undefined;
}

/** Tells a kubelet to keep the damaged files of a repository that it hosts. */
export interface KeepDamagedFilesJob extends Pick<RepositoryGrant, "directory" | "name"> {
  readonly files: readonly DamagedFile[];
  readonly action: "copy" | "move";
}

/** Tells a kubelet to back up volumes, captured at a single point in time, to each of the repositories. */
export interface VolumeBackupJob {
  readonly volumes: readonly VolumeToBackUp[];
  /** Pods whose hooks run before and after the capture. */
  readonly podUids: readonly string[];
  /** Total time allowed for these hooks. */
  readonly hookBudgetMs: number;
  readonly repositories: readonly Repository[];
  /** Rereads unchanged files too, because a repository has lost data. */
  readonly readsAll?: boolean;
}

export interface VolumeToBackUp {
  /** Directory name of a local volume. If `hostPath` or `mount` is set, this is only the name of the temporary copy. */
  readonly directory: string;
  readonly hostPath?: { readonly path: string; readonly isFile: boolean };
  /** A volume mounted by a pod on the node. */
  readonly mount?: { readonly podUid: string; readonly volumeName: string };
  readonly tags: readonly string[];
}

/** Requests a PathInspection of each host path from a kubelet. */
export interface PathQuery {
  readonly paths: readonly string[];
  /** Directory on this node that the backup writes to, if any. */
  readonly targetDirectory?: string;
}

/** Tells a kubelet to restore a host path from a snapshot. */
export interface HostPathRestoreJob extends HostPathTarget {
  /** Idempotency key: repeating a job with the same ID changes nothing. */
  readonly restoreId: string;
  /** If absent, the kubelet only reports whether it needs the snapshot. */
  readonly snapshot?: SnapshotToRestore;
}

export interface SnapshotToRestore {
  readonly repository: Repository;
  readonly snapshotId: string;
  /** Set for a partial restore, whose result lists the lost files. Otherwise, damage fails the job. */
  readonly onDamage?: "fail" | "skip" | undefined;
}

/** Tells a kubelet to restore a volume directory from a snapshot. The kubelet does nothing if the directory exists. */
export interface VolumeRestoreJob extends SnapshotToRestore {
  readonly directory: string;
  readonly capacityBytes: number;
  readonly sizeBytes: number;
}

/** Returns the warning of a Restore that failed to create an object. `object` is a kind and a name. */
export const notRestoredWarning = (object: string, cause: string): string => `${object} was not restored: ${cause}`;

export const isNotRestoredWarning = (warning: string): boolean => /^\S+ \S+ was not restored: /.test(warning);
