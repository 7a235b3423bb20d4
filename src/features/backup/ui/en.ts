/** English texts for the Backups page. */
export const backupEnglish = {
  backupSkipped: "Skipped",
  backups: "Backups",
  backupSchedules: "Schedules",
  backupTimes: "When",
  backupSuspended: "Suspended",
  backupSize: "Size",
  location: "Location",
  noBackups: "No schedule yet.",
  setUpBackups: "Set up backups",
  backupTarget: "Back up to",
  backupTargets: {
    nodes: "Other nodes",
    directory: "A directory on a node",
    s3: "S3",
    sftp: "SFTP",
    rest: "A restic REST server",
  },
  backupTargetHints: {
    directory: "Use a separate disk.",
    sftp: "Without a key and host keys, each node uses those of root.",
  },
  backupDirectory: "Directory",
  backupAddress: "Address",
  backupCredentials: {
    AWS_ACCESS_KEY_ID: "Access key ID",
    AWS_SECRET_ACCESS_KEY: "Secret access key",
    RESTIC_REST_USERNAME: "User name",
    RESTIC_REST_PASSWORD: "Server password",
    caCertificate: "CA certificate, if it is private",
    sshKey: "Private key",
    knownHosts: "Host keys (known_hosts)",
  },
  backupTargetFaults: {
    Empty: "Enter an address.",
    Dash: "A host or user name cannot begin with a dash.",
    Comma: "The location cannot contain a comma.",
    Scheme: "Enter an address like the example.",
  },
  backupTimesHint: "A cron schedule in UTC.",
  invalidBackupSchedule: 'Enter a schedule such as "0 3 * * *", "@hourly" or "@every 15m".',
  scheduleEffect: (cron: string) => `Later backups follow the schedule "${cron}".`,
  scheduleReplaced: (location: string) => `The schedule no longer backs up to ${location}.`,
  backupPassword: "Backup password",
  backupPasswordHint: "If empty, the cluster chooses one.",
  backupPasswordRefusals: {
    Replaced: "A credential rotation has replaced this password. Leave the field empty.",
    Different: "The backups in this location use another password. Leave the field empty.",
    Missing: "The cluster has lost the password of the backups in this location. Enter the one that you kept.",
  },
  keepBackupPassword:
    "Keep the backup password outside the cluster: you cannot restore a lost cluster without it. It is not shown again.",
  backupPasswordKept: "I have stored the password.",
  backupOutcomes: {
    Running: "Backing up. You can leave this page.",
    Completed: "The backup is complete.",
    Incomplete: "The backup lacks data that you have neither included nor excluded.",
    Failed: "The backup failed.",
  },
  resticMissing: 'Backups need the program restic on every node. Install the package "restic", and back up again.',
  verifying: "Verifying",
  backupStates: {
    Waiting: "Waiting",
    Running: "Running",
    Completed: "Complete",
    Incomplete: "Incomplete",
    PartiallyFailed: "Partly failed",
    CopyLost: "Copy lost",
    Lost: "Lost",
    Failed: "Failed",
    Deleting: "Deleting",
  },
  backUpNow: "Back up now",
  backUpPrompt: (location: string) => `Back up to ${location === "nodes" ? "the other nodes" : location} now?`,
  backUpText: "Pods that write to a local volume may be paused briefly.",
  verify: "Verify",
  verified: "Verified",
  verificationUnknown: "Unknown",
  repositoryDamaged: (name: string, location: string) =>
    `The repository ${name} in ${location} is damaged. The next backup repairs it, or fails and says what to do.`,
  repositoryLostData: (name: string, location: string) =>
    `The repository ${name} in ${location} has lost data. The backups that need it are marked as failed.`,
  verifyPrompt: (name: string) => `Verify ${name}?`,
  verifyText:
    "The cluster reads and checks all data in this backup's repositories, and opens the saved store as a restore does.",
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof backupEnglish> {}
}
