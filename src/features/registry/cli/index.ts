/** Subcommands of `agent image`. Every `agent` invocation loads this file, so imports are lazy. */
import type { CommandEntry } from "#cli/index.ts";

export const registryImageCommands: readonly CommandEntry[] = [
  { name: "list", load: async () => (await import("./list.ts")).imageListCommand },
  { name: "load", load: async () => (await import("./load.ts")).imageLoadCommand },
  { name: "login", load: async () => (await import("./login.ts")).imageLoginCommand },
  { name: "prune", load: async () => (await import("./prune.ts")).imagePruneCommand },
  { name: "pull", load: async () => (await import("./pull.ts")).imagePullCommand },
  { name: "rm", load: async () => (await import("./rm.ts")).imageRmCommand },
  { name: "save", load: async () => (await import("./save.ts")).imageSaveCommand },
];
