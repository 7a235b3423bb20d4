/** `agent local`. Every run of `agent` loads this file, so it imports the code lazily. */
import { type CommandEntry, defineCommand } from "#cli/index.ts";

export const localCommands: readonly CommandEntry[] = [
  defineCommand("local", "clusters in Docker, without root").subcommands([
    { name: "create", load: async () => (await import("./create.ts")).localCreateCommand },
    { name: "list", load: async () => (await import("./list.ts")).localListCommand },
    { name: "stop", load: async () => (await import("./stop.ts")).localStopCommand },
    { name: "start", load: async () => (await import("./start.ts")).localStartCommand },
    { name: "delete", load: async () => (await import("./delete.ts")).localDeleteCommand },
  ]),
];
