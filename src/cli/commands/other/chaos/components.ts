import { agentCommand, callAdminSocket } from "#app/index.ts";
import { parseDuration } from "#cli/arguments/duration.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { type ComponentFaultsReport, runComponentFaults } from "#lab/chaos/index.ts";
import { buildSelfImage, formatViolations, parseSeed, requireRoot, reexecInNamespaces } from "./harness.ts";

const syntax = defineCommand(
  "components",
  "inject faults into a node's components",
  "Start one agent in its own network namespace. Kill, pause and break its components one at a time while clients " +
    "use all of them. Only the clients of the failing component may be affected. Requires root, and cleans up afterwards.",
)
  .option("--for <time>", "how long to inject faults (default: 10m)")
  .option("--every <time>", "interval between faults (default: 1m)")
  .option("--seed <number>", "seed of the fault schedule (default: random)")
  .outputs("table", "json", "yaml")
  .hiddenOption("--inside")
  .examples("sudo agent chaos components --for 1h");

type Options = OptionsOf<typeof syntax>;

export const chaosComponentsCommand = syntax.runs("non-destructive", failParts);

/** Returns the exit code. */
async function failParts(io: Io, options: Options): Promise<number> {
  requireRoot();
  const seed = parseSeed(options.seed);
  if (!options.inside) return reexecInNamespaces(seed);
  const report = await runComponentFaults({
    seed,
    forMs: parseDuration(options.for ?? "10m"),
    everyMs: parseDuration(options.every ?? "1m"),
    command: agentCommand(),
    control: {
      processes: async (dataDirectory) => (await callAdminSocket({ dataDirectory }, "status")).agent.parts,
      injectError: (dataDirectory, part) => callAdminSocket({ dataDirectory }, "injectError", { part }),
      buildSelfImage,
    },
    onProgress: (words) => io.error(`${words}\n`),
  });
  io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatPartFaults(report));
  return report.violations.length === 0 ? 0 : 1;
}

function formatPartFaults({ seed, seconds, faults: injected, clients, violations }: ComponentFaultsReport): string {
  const rows = clients.map(({ name, requests, ownErrors, longestMsDuringOthers }) => {
    return [name, `${requests}`, `${ownErrors}`, `${longestMsDuringOthers} ms`];
  });
  return [
    `seed ${seed}, ${seconds} s`,
    `faults  ${formatCounts(injected)}`,
    formatTable(["CLIENT", "REQUESTS", "ERRORS OF ITS PART", "LONGEST DURING OTHER FAULTS"], rows),
    formatViolations(violations),
    "",
  ].join("\n");
}

function formatCounts(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${count} × ${name}`)
    .join(", ");
}
