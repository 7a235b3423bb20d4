/** Diagnostic commands. Every run of `agent` loads this file, so it imports their code lazily. */
import type { ProblemCatalog } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { NodeConfig } from "#app/index.ts";
import type { CommandEntry, Io } from "#cli/index.ts";

export const statusCommands = (loadCatalog: () => Promise<ProblemCatalog>): readonly CommandEntry[] => [
  { name: "status", load: async () => (await import("./status.ts")).statusCommand(await loadCatalog()) },
];

export const healthCommands = (loadCatalog: () => Promise<ProblemCatalog>): readonly CommandEntry[] => [
  { name: "check", load: async () => (await import("./check.ts")).checkCommand(await loadCatalog()) },
  { name: "support", load: async () => (await import("./support.ts")).supportCommand(await loadCatalog()) },
];

/** Runs the preflight checks for `agent install`. */
export async function passesPreflightChecks(io: Io, config: NodeConfig, peer: string | undefined): Promise<boolean> {
  return (await import("./check.ts")).runPreflightChecks(io, config, peer);
}

/** Tells `agent debug` when to stop waiting for its container. */
export async function findStartFailure(catalog: ProblemCatalog, pod: Pod): Promise<string | undefined> {
  return (await import("./start-failure.ts")).findStartFailure(catalog, pod);
}

/** Returns the status summary that `agent chaos run` compares with its test application's health. */
export async function readStatusLine(io: Io, catalog: ProblemCatalog, dataDir: string) {
  return (await import("./status-line.ts")).readStatusLine(io, catalog, dataDir);
}
