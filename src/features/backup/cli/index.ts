/** `agent backup` and `agent volume include|exclude`. Every `agent` invocation loads this file, so imports are lazy. */
import type { NodeComposition } from "#app/index.ts";
import { type CommandEntry, defineCommand } from "#cli/index.ts";

export const backupCommands = (node: NodeComposition): readonly CommandEntry[] => [
  defineCommand("backup", "back up and restore the cluster with restic").subcommands([
    { name: "create", load: async () => (await import("./create.ts")).backupCreateCommand },
    { name: "schedule", load: async () => (await import("./schedule.ts")).backupScheduleCommand },
    { name: "decline", load: async () => (await import("./decline.ts")).backupDeclineCommand },
    { name: "list", load: async () => (await import("./list.ts")).backupListCommand },
    { name: "verify", load: async () => (await import("./verify.ts")).backupVerifyCommand },
    { name: "restore", load: async () => (await import("./restore.ts")).backupRestoreCommand(node) },
    { name: "delete", load: async () => (await import("./delete.ts")).backupDeleteCommand },
  ]),
];

/** The `agent volume` subcommands that select what is backed up. */
export const volumeBackupCommands: readonly CommandEntry[] = [
  { name: "include", load: async () => (await import("./volume/include.ts")).volumeIncludeCommand },
  { name: "exclude", load: async () => (await import("./volume/exclude.ts")).volumeExcludeCommand },
];
