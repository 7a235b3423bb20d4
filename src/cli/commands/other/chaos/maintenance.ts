import { agentCommand } from "#app/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { type MaintenanceReport, maintenanceOperations, runMaintenance, type StepReport } from "#lab/chaos/index.ts";
import { formatViolations, parseSeed, requireRoot, reexecInNamespaces } from "./harness.ts";

const syntax = defineCommand(
  "maintenance",
  "run an administrator's commands in random order",
  "Start a cluster in its own namespaces, and write to a volume. Join, drain, stop, upgrade and remove its nodes, and " +
    "move and restore the volume, also while a node is down and with interruptions. The run fails if a command " +
    'reports a success that it has not achieved, if a write is lost, or if "agent status" is wrong. Ctrl-C ends the ' +
    "run after the current step. Requires root and loop devices, and cleans up afterwards.",
)
  .option("--steps <number>", "commands to run (default: 30)")
  .option("--nodes <number>", "maximum size of the cluster (default: 5)")
  .option("--seed <number>", "seed of the sequence (default: random)")
  .repeatable("--only <operation>", "run only this kind of command; repeatable (default: all)")
  .option("--logs <directory>", "save the agents' logs")
  .outputs("table", "json", "yaml")
  .hiddenOption("--inside")
  .examples("sudo agent chaos maintenance --steps 200", "sudo agent chaos maintenance --only join --only leave");

type Options = OptionsOf<typeof syntax>;

export const chaosMaintenanceCommand = syntax.runs("non-destructive", maintain);

/** Returns the exit code. */
async function maintain(io: Io, options: Options): Promise<number> {
  requireRoot();
  const [binary, ...scriptArguments] = agentCommand();
  if (scriptArguments.length > 0) throw new UsageError('this command needs the compiled binary; run "npm run build"');
  const seed = parseSeed(options.seed);
  const steps = parseIntegerFlag("--steps", options.steps ?? "30", { min: 1, max: 10_000 });
  const nodes = parseIntegerFlag("--nodes", options.nodes ?? "5", { min: 1, max: 5 });
  const names = maintenanceOperations.map(({ name }) => name);
  const unknown = options.only.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`there is no operation ${JSON.stringify(unknown)}; use ${names.join(", ")}`);
  if (!options.inside) return reexecInNamespaces(seed);
  const report = await runMaintenance({
    seed,
    steps,
    nodes,
    only: options.only,
    binary: binary!,
    logDirectory: options.logs,
    signal: io.signal,
    onProgress: (words) => io.error(`${words}\n`),
  });
  io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatReport(report));
  return report.violations.length === 0 ? 0 : 1;
}

const columns: Readonly<Record<string, (step: StepReport) => boolean>> = {
  STEPS: () => true,
  "NODE DOWN": ({ condition }) => condition === "node down",
  INTERRUPTED: ({ condition }) => condition.endsWith("killed"),
  REFUSED: ({ outcome }) => outcome === "refused",
  REPEATED: ({ outcome }) => outcome === "repeated",
};

function formatReport({ seed, seconds, steps, acknowledgedWrites, remedies, violations }: MaintenanceReport): string {
  const rows = Array.from(
    Map.groupBy(steps, ({ operation }) => operation),
    ([operation, group]) => [
      operation,
      ...Object.values(columns).map((isCounted) => String(group.filter(isCounted).length)),
    ],
  );
  return [
    `seed ${seed}, ${steps.length} steps in ${seconds} s, ${acknowledgedWrites} acknowledged writes\n`,
    formatTable(["OPERATION", ...Object.keys(columns)], rows),
    ...(remedies.length > 0 ? [`remedies carried out: ${[...new Set(remedies)].join(", ")}`] : []),
    formatViolations(violations),
    "",
  ].join("\n");
}
