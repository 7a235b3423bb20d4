/** The subcommands of `agent volume`. Every run of `agent` loads this file, so it imports the code lazily. */
import type { CommandEntry } from "#cli/index.ts";

export const volumeListCommands: readonly CommandEntry[] = [
  { name: "list", load: async () => (await import("./list.ts")).volumeListCommand },
];

export const volumeTransferCommands: readonly CommandEntry[] = [
  { name: "import", load: async () => (await import("./transfer/import.ts")).volumeImportCommand },
  { name: "export", load: async () => (await import("./transfer/export.ts")).volumeExportCommand },
];

/** Commands that restore or accept files, and that delete the files that a restore set aside. */
export const volumeRecoveryCommands: readonly CommandEntry[] = [
  { name: "restore", load: async () => (await import("./restore.ts")).volumeRestoreCommand },
  { name: "accept", load: async () => (await import("./accept.ts")).volumeAcceptCommand },
  { name: "delete", load: async () => (await import("./delete.ts")).volumeDeleteCommand },
];

/** Not subcommands: they stand beside `agent delete`. */
export const undeleteCommands: readonly CommandEntry[] = [
  { name: "undelete", load: async () => (await import("./undelete/undelete.ts")).undeleteCommand },
  { name: "erase", load: async () => (await import("./undelete/erase.ts")).eraseCommand },
];
