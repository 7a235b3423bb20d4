/** Subcommands of `agent image`. Every `agent` invocation loads this file, so imports are lazy. */
import type { CommandEntry } from "#cli/index.ts";

export const registryImageCommands: readonly CommandEntry[] = [
  { name: "load", load: async () => (await import("./load.ts")).imageLoadCommand },
  { name: "login", load: async () => (await import("./login.ts")).imageLoginCommand },
  { name: "save", load: async () => (await import("./save.ts")).imageSaveCommand },
];
