/** `agent alert`. Every run of `agent` loads this file, so it imports the code lazily. */
import { type CommandEntry, defineCommand } from "#cli/index.ts";

export const alertCommands: readonly CommandEntry[] = [
  defineCommand("alert", "send problems to ntfy, Slack or Alertmanager").subcommands([
    { name: "add", load: async () => (await import("./add.ts")).alertAddCommand },
    { name: "list", load: async () => (await import("./list.ts")).alertListCommand },
    { name: "test", load: async () => (await import("./test.ts")).alertTestCommand },
    { name: "remove", load: async () => (await import("./remove.ts")).alertRemoveCommand },
  ]),
];
