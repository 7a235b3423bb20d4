/** English strings for the volumes page. */
export const volumeEnglish = {
  claim: "Claim",
  capacity: "Capacity",
  directory: "Folder",
  volumeStates: {
    Present: "Present",
    New: "Not used yet",
    Moving: "Moving",
    Conflict: "Newer files elsewhere",
    Restoring: "Being restored",
    Missing: "Files missing",
    NodeLost: "Node lost",
    SetAside: "Set aside by a restore",
    NewerFiles: "Newer than the volume",
    Deleted: "Claim deleted",
    Unknown: "Unknown files",
    UnknownSnapshot: "Unknown snapshot",
    HostPath: "Host path",
    Mounted: "External storage",
    Block: "Block device",
  },
  keptUntil: "Kept until",
  howToUndelete: 'Until then, "agent undelete" can bring the claim back.',
  standby: "Standby",
  standbyLag: (seconds: number) => `${seconds} s old`,
  replicationPhases: {
    Seeding: "first copy",
    Behind: "behind",
    Unprotected: "unprotected",
    Waiting: "waiting to fail over",
    FailingOver: "failing over",
  },
  includeInBackups: "Include in backups",
  excludeFromBackups: "Exclude from backups",
  backupDecisions: { Excluded: "Excluded", Undecided: "Undecided" },
  backupDecisionText: "This applies to future backups. Existing backups keep their copies.",
  backupDecided: "Your decision is saved.",
  noBackup: "None",
  backupToRestore: "Backup",
  nothingToRestore: "No backup contains a local volume of this claim.",
  restoreEffect: (claims: string) =>
    `The pods that use ${claims} restart with the files from this backup, without what they wrote since. The current files are set aside.`,
  restoreNodeIsOff: (node: string) => `${node} is powered off, so its pods are not running.`,
  restoreNodeIsUp: (node: string) => `${node} is running. Replace the files there.`,
  restoreDamaged: "This backup failed verification.",
  restoreLacks: (claim: string) => `The pods also use ${claim}, which is not in this backup. Choose another backup.`,
  restoreLosesPod: (pod: string) => `No controller will recreate the pod ${pod}. Delete it first.`,
  restoreOutcomes: {
    Restoring: "Restoring. You can leave this page.",
    Succeeded: "The files were restored.",
    Failed: "The restore failed.",
  },
  move: "Move",
  movePrompt: (claim: string) => `Move ${claim} to another node?`,
  moveText:
    "The files are copied while the pods keep running. Then the pods stop briefly and restart on a node where they fit.",
  moveBegun: "The move has begun. If it fails, the overview says why.",
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof volumeEnglish> {}
}
