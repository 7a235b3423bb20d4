/**
 * The Backup and BackupSchedule kinds. A backup saves the store, its encryption keys, the loaded images and all local
 * volumes in restic repositories.
 */
import {
  countProperty,
  defineBundledKind,
  describedStringProperty,
  arrayProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";

export interface BackupTarget {
  /** `nodes` for the disks of other nodes, `node:NODE:/DIRECTORY`, or a restic URL. */
  readonly location: string;
  /** Secret in kube-system that holds the key `password` and the credentials for the location. */
  readonly secretName: string;
  /** With the location `nodes`, the number of other nodes that store each repository, if available. Defaults to 2. */
  readonly copies?: number;
  /** Total time allowed for hooks, per namespace, node and backup. */
  readonly hookBudgetSeconds?: number;
  /** Timeout for each namespace on a node, and for each repository operation. */
  readonly timeoutSeconds?: number;
}

export const backupLimitDefaults = { hookBudgetSeconds: 600, timeoutSeconds: 6 * 3600 } as const;
export const backupLimitSecondsMax = 7 * 24 * 3600;

export interface Backup extends LiveObject {
  readonly spec: {
    readonly target: BackupTarget;
    readonly scheduleName?: string;
    /** Setting a new value requests a verification. */
    readonly verificationRequest?: string;
    /** If the repositories that earlier backups used are missing from the target, creates new repositories. */
    readonly recreate?: boolean;
    /** Deletes the backup's data and then the object. Deleting only the object leaves the data in place. */
    readonly discard?: boolean;
  };
  readonly status?: BackupStatus;
}

/**
 * A `PartiallyFailed` backup contains the store, but is missing a volume, the images, or one of several copies. If it has
 * no errors, it lacks only undecided data.
 */
const backupPhases = ["Running", "Completed", "PartiallyFailed", "Failed"] as const;

/** All timestamps are in RFC 3339 format. */
export interface BackupStatus {
  readonly phase: (typeof backupPhases)[number];
  /** Progress of a running backup. */
  readonly message?: string | undefined;
  readonly errors?: readonly string[];
  readonly attempts?: number;
  /** Orders backups without relying on clocks. A backup that starts later has a higher number. */
  readonly sequence?: number;
  /** Identifies the password and the repositories, if a credential rotation has replaced them. See generations.ts. */
  readonly passwordGeneration?: string;
  readonly startTime?: string;
  readonly completionTime?: string;
  /** Repositories that any attempt may have written to. */
  readonly repositories?: readonly PinnedRepository[];
  /** Error message, set if a repository is not the same one that earlier backups used. */
  readonly keyMismatchError?: string;
  readonly volumes?: readonly BackedUpVolume[];
  /** Storage that pods write to and that was skipped on purpose. Failures are listed in `errors`. */
  readonly skipped?: readonly SkippedSource[];
  /** `state` is the store and its keys, `objects` the objects in all namespaces, and `images` the loaded images. */
  readonly state?: readonly SnapshotCopy[];
  readonly objects?: readonly SnapshotCopy[];
  readonly images?: readonly SnapshotCopy[];
  readonly sizeBytes?: number;
  readonly addedBytes?: number;
  readonly verification?: {
    readonly request: string;
    /** Orders the verifications within a location. */
    readonly sequence?: number;
    /** When the last conclusive attempt ended. */
    readonly time?: string;
    readonly error?: string | undefined;
    readonly keyMismatchError?: string | undefined;
    /** Repositories that failed verification. Copies elsewhere are intact. Absent if no repository was checked. */
    readonly failedRepositories?: readonly RepositoryName[] | undefined;
    /** What the saved store refers to but the backup lacks, such as `the volume shop/data`. */
    readonly omissions?: readonly string[];
    /** Repositories that the last attempt could not read. The verification is retried until there are none. */
    readonly uncheckedRepositories?: readonly UncheckedRepository[];
  };
  /** Copies that reference data that their repositories have lost. Derived from the DamagedRepositories. */
  readonly damagedCopies?: readonly SnapshotCopy[];
  /** The repairs that this backup or its verification last made to a repository. */
  readonly repairs?: readonly string[];
  /** Copies that are missing from their repositories. A copy that reappears is removed from this list. */
  readonly lostCopies?: readonly SnapshotCopy[];
  /**
   * Sequence number of the location's newest backup when the last loss was detected. A backup with a higher number
   * makes up for the loss.
   */
  readonly lostAtSequence?: number;
  /** Repositories whose copies currently cannot be checked. */
  readonly uncheckedRepositories?: readonly UncheckedRepository[];
  readonly discardError?: string;
}

/**
 * Identifies a repository. `location` is the backup target, which holds one subdirectory per repository: a restic URL,
 * `node:NODE:/DIRECTORY`, or `node:NODE` for the default inside that node's data directory.
 */
export interface RepositoryName {
  readonly location: string;
  /** Name of the node that writes to the repository, or `clusterRepository`. */
  readonly name: string;
}

export interface UncheckedRepository extends RepositoryName {
  readonly error: string;
}

export interface PinnedRepository extends RepositoryName {
  /** SHA-256 of the master key, in hex. Absent if the backup did not open the repository. */
  readonly keyDigest?: string | undefined;
  /** A later backup found the repository missing and created a new one, which this backup says nothing about. */
  readonly recreated?: boolean;
}

export interface SnapshotCopy {
  readonly location: string;
  readonly snapshotId: string;
}

/** `Special`: the path is a socket or a device. `Missing`: see `BackupSource.mayBeMissing`. */
const skipReasons = ["Undecided", "Excluded", "Special", "Missing"] as const;

export interface SkippedSource {
  /** `BackupSource.id`. */
  readonly source: string;
  readonly reason: (typeof skipReasons)[number];
}

export interface BackedUpVolume {
  /** The PersistentVolume name, or `BackupSource.id` for an inline volume. */
  readonly name: string;
  /** `namespace/name`, or empty for an inline volume. */
  readonly claim: string;
  /** UID of the claim that the volume was bound to. */
  readonly claimUid?: string | undefined;
  /** Set if the source was a directory or file on the node. */
  readonly hostPath?: {
    readonly path: string;
    readonly singleFile?: boolean;
    /** If the node is gone, a cluster restore may put the files on a server without asking. */
    readonly movable?: boolean;
  };
  /** The source was NFS, a CSI volume or a device. A cluster restore does not restore such sources. */
  readonly external?: boolean;
  /** The claim was deleted and the volume was retained. */
  readonly released?: boolean;
  /** A new volume with these files is replicated too, whatever its claim's class is. */
  readonly replicated?: boolean;
  readonly node: string;
  /** Volumes that share a pod are captured at the same point in time, as a group named after its first volume. */
  readonly group: string;
  readonly capacityBytes: number;
  readonly sizeBytes: number;
  /** When a backup first found this volume empty, although it had data before. See emptied-volumes.ts. */
  readonly emptiedTime?: string;
  readonly copies: readonly SnapshotCopy[];
}

export interface BackupSchedule extends LiveObject {
  readonly spec: {
    /** Uses CronJob syntax. */
    readonly schedule: string;
    readonly target: BackupTarget;
    readonly keep?: Retention;
    readonly verificationIntervalDays?: number;
    readonly suspend?: boolean;
  };
  readonly status?: BackupScheduleStatus;
}

/**
 * Keeps the `last` backups, plus the newest backup in each of the given number of days, weeks and months. Periods
 * without a backup do not count.
 */
export interface Retention {
  readonly last?: number;
  readonly daily?: number;
  readonly weekly?: number;
  readonly monthly?: number;
}

export interface BackupScheduleStatus {
  /** Why the schedule is invalid. */
  readonly message?: string | undefined;
  readonly lastScheduleTime?: string | undefined;
  readonly lastSuccessfulTime?: string | undefined;
  readonly lastVerificationTime?: string | undefined;
  readonly nextScheduleTime?: string | undefined;
  /** Deadline after which the next complete backup is overdue. */
  readonly overdueTime?: string | undefined;
}

const setting = (description: string, value: number, minimum = 0): JSONSchemaProps => ({
  type: "integer",
  minimum,
  maximum: 1_000,
  default: value,
  description,
});
const limit = (description: string, value: number): JSONSchemaProps => ({
  ...setting(description, value, 1),
  maximum: backupLimitSecondsMax,
});
const copies = arrayProperty(objectProperty({ location: stringProperty, snapshotId: stringProperty }));
const uncheckedRepositories = arrayProperty(
  objectProperty({ location: stringProperty, name: stringProperty, error: stringProperty }),
);

export const backupTargetProperty = objectProperty(
  {
    location: {
      ...describedStringProperty(
        "nodes for the disks of other nodes, node:NODE:/DIRECTORY, or a restic URL without a password.",
      ),
      pattern: "^(nodes|node:[a-z0-9.-]+:/[^,]*|(azure|b2|gs|rclone|rest|s3|sftp|swift):[^,]+)$",
      maxLength: 1_000,
    },
    secretName: describedStringProperty(
      "A Secret in kube-system with the key password and the credentials for the location.",
    ),
    copies: setting("With the location nodes, the number of other nodes that store each backup.", 2, 1),
    hookBudgetSeconds: limit(
      "Total time allowed for hooks, per namespace and node.",
      backupLimitDefaults.hookBudgetSeconds,
    ),
    timeoutSeconds: limit(
      "Timeout for each namespace on a node, and for each repository operation.",
      backupLimitDefaults.timeoutSeconds,
    ),
  },
  ["location", "secretName"],
);

export const { reference: backups, definition: backupDefinition } = defineBundledKind<Backup>({
  kind: "Backup",
  plural: "backups",
  namespaced: false,
  description:
    "A backup of the store, its keys, the loaded images and all local volumes. Deleting the object keeps the data.",
  columns: [
    { name: "Phase", type: "string", jsonPath: ".status.phase" },
    { name: "Location", type: "string", jsonPath: ".spec.target.location" },
    { name: "Verified", type: "date", jsonPath: ".status.verification.time" },
  ],
  spec: objectProperty(
    {
      target: backupTargetProperty,
      scheduleName: describedStringProperty(
        "The schedule that created the backup, and whose retention policy deletes it.",
      ),
      verificationRequest: describedStringProperty(
        "Set a new value to make the cluster read and check all data in the backup.",
      ),
      recreate: { type: "boolean", description: "Recreate the repositories if they are missing from the target." },
      discard: { type: "boolean", description: "Delete the backup's data, and then this object." },
    },
    ["target"],
  ),
  status: objectProperty({
    phase: { type: "string", enum: [...backupPhases] },
    message: stringProperty,
    errors: arrayProperty(stringProperty),
    attempts: countProperty,
    sequence: countProperty,
    passwordGeneration: stringProperty,
    startTime: stringProperty,
    completionTime: stringProperty,
    repositories: arrayProperty(
      objectProperty({
        location: stringProperty,
        name: stringProperty,
        keyDigest: stringProperty,
        recreated: { type: "boolean" },
      }),
    ),
    keyMismatchError: stringProperty,
    volumes: arrayProperty(
      objectProperty({
        name: stringProperty,
        claim: stringProperty,
        claimUid: stringProperty,
        hostPath: objectProperty({
          path: stringProperty,
          singleFile: { type: "boolean" },
          movable: { type: "boolean" },
        }),
        external: { type: "boolean" },
        released: { type: "boolean" },
        replicated: { type: "boolean" },
        node: stringProperty,
        group: stringProperty,
        capacityBytes: countProperty,
        sizeBytes: countProperty,
        emptiedTime: stringProperty,
        copies,
      }),
    ),
    skipped: arrayProperty(
      objectProperty({ source: stringProperty, reason: { type: "string", enum: [...skipReasons] } }),
    ),
    state: copies,
    objects: copies,
    images: copies,
    sizeBytes: countProperty,
    addedBytes: countProperty,
    verification: objectProperty({
      request: stringProperty,
      sequence: countProperty,
      time: stringProperty,
      error: stringProperty,
      keyMismatchError: stringProperty,
      failedRepositories: arrayProperty(objectProperty({ location: stringProperty, name: stringProperty })),
      omissions: arrayProperty(stringProperty),
      uncheckedRepositories,
    }),
    damagedCopies: copies,
    repairs: arrayProperty(stringProperty),
    lostCopies: copies,
    lostAtSequence: countProperty,
    uncheckedRepositories,
    discardError: stringProperty,
  }),
});

export const { reference: backupSchedules, definition: backupScheduleDefinition } = defineBundledKind<BackupSchedule>({
  kind: "BackupSchedule",
  plural: "backupschedules",
  namespaced: false,
  description: "Creates and verifies Backups, and deletes old ones. Deleting the schedule keeps its Backups.",
  columns: [
    { name: "Schedule", type: "string", jsonPath: ".spec.schedule" },
    { name: "Location", type: "string", jsonPath: ".spec.target.location" },
    { name: "Suspend", type: "boolean", jsonPath: ".spec.suspend" },
    { name: "Last success", type: "date", jsonPath: ".status.lastSuccessfulTime" },
  ],
  spec: objectProperty(
    {
      schedule: describedStringProperty(
        "When to back up, in CronJob syntax (UTC). The first backup starts immediately.",
      ),
      target: backupTargetProperty,
      keep: {
        ...objectProperty({
          last: setting("Number of most recent backups to keep.", 3, 1),
          daily: setting("Number of daily backups to keep.", 7),
          weekly: setting("Number of weekly backups to keep.", 4),
          monthly: setting("Number of monthly backups to keep.", 6),
        }),
        default: {},
      },
      verificationIntervalDays: setting("Days between verifications, which read and check all data.", 7, 1),
      suspend: { type: "boolean", description: "Stop creating and deleting backups." },
    },
    ["schedule", "target"],
  ),
  status: objectProperty({
    message: stringProperty,
    lastScheduleTime: stringProperty,
    lastSuccessfulTime: stringProperty,
    lastVerificationTime: stringProperty,
    nextScheduleTime: stringProperty,
    overdueTime: stringProperty,
  }),
});
