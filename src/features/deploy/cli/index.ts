/** `agent deploy`. Every run of `agent` loads this file, so it imports the code lazily. */
import type { ProblemCatalog } from "#api/problems/index.ts";
import type { CommandEntry } from "#cli/index.ts";

export const deployCommands = (loadCatalog: () => Promise<ProblemCatalog>): readonly CommandEntry[] => [
  { name: "deploy", load: async () => (await import("./deploy.ts")).deployCommand(await loadCatalog()) },
];
