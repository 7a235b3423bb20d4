/** English texts for the Backups page. */
export const backupEnglish = {
  backupSkipped: "Skipped",
  backups: "Backups",
  backupSchedules: "Schedules",
  backupTimes: "When",
  backupSuspended: "Suspended",
  backupSize: "Size",
  location: "Location",
  noBackups: "No schedule yet. This command backs up now and then every night:",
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
  backUpPrompt: (location: string) => `Back up to ${location} now?`,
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
