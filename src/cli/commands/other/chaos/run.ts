import { agentCommand } from "#app/index.ts";
import { parseDuration } from "#cli/arguments/duration.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import {
  type ChaosReport,
  type FaultReport,
  faults,
  formatMinutesSeconds,
  formatSeconds,
  runChaos,
  type StatusLine,
} from "#lab/chaos/index.ts";
import { buildSelfImage, formatViolations, parseSeed, requireRoot, reexecInNamespaces } from "./harness.ts";

const syntax = defineCommand(
  "run",
  "run a cluster under faults and check it",
  "Start a cluster in its own namespaces, with an application and traffic. Kill, pause, partition and replace its " +
    "nodes, and change their machines' firewalls, routes and addresses. The run fails if the application is broken " +
    'for 30 s while "agent status" says "No problems", if the status reports a problem while nothing is wrong, or if a ' +
    "client gets a wrong response. Ctrl-C stops the faults early. Requires root, and cleans up afterwards.",
)
  .option("--nodes <number>", "agents (default: 3)")
  .option("--for <time>", "how long to inject faults, up to 24h (default: 5m)")
  .option("--seed <number>", "seed of the fault schedule (default: random)")
  .repeatable("--only <fault>", "inject only this kind of fault; repeatable (default: all)")
  .option("--history <file>", "save the history of requests and responses")
  .option("--logs <directory>", "save the agents' logs and the timeline")
  .outputs("table", "json", "yaml")
  .hiddenOption("--inside")
  // Internal: a run invokes this command on each of its machines, with that node's data directory.
  .hiddenOption("--status-of <directory>")
  .examples(
    "sudo agent chaos run --for 1h",
    'sudo agent chaos run --only "power loss"',
    "sudo agent chaos run --nodes 5 --seed 7 --history run.history",
  );

type Options = OptionsOf<typeof syntax>;

export function chaosRunCommand(readStatusLine?: ReadStatusLine): CommandDefinition {
  return syntax.runs("non-destructive", (io, options) => run(io, options, readStatusLine));
}

/** Summarizes what `agent status` reports for the node in `dataDir`. */
type ReadStatusLine = (io: Io, dataDir: string) => Promise<StatusLine>;

const runMsMax = 24 * 3_600_000;
const statusEveryMs = 3_000;

/** Returns the exit code. */
async function run(io: Io, options: Options, readStatusLine?: ReadStatusLine): Promise<number> {
  requireRoot();
  if (options.statusOf !== undefined && readStatusLine) return printStatusLines(io, options.statusOf, readStatusLine);
  const nodes = parseIntegerFlag("--nodes", options.nodes ?? "3", { min: 1, max: 9 });
  const seed = parseSeed(options.seed);
  const names = faults.map(({ name }) => name);
  const unknown = options.only.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`there is no fault ${JSON.stringify(unknown)}; use ${names.join(", ")}`);
  const forMs = parseDuration(options.for ?? "5m");
  if (forMs > runMsMax) throw new UsageError("a run keeps its history in memory; use --for 24h or less");
  if (!options.inside) return reexecInNamespaces(seed);
  const report = await runChaos({
    nodes,
    seed,
    only: options.only,
    forMs,
    command: agentCommand(),
    statusCommand: (dataDirectory) => [...agentCommand(), "chaos", "run", "--status-of", dataDirectory],
    buildSelfImage,
    signal: io.signal,
    ...(options.logs ? { logDirectory: options.logs } : {}),
    ...(options.history ? { historyFile: options.history } : {}),
    onProgress: (words) => io.error(`${words}\n`),
  });
  io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatReport(report));
  return report.violations.length === 0 ? 0 : 1;
}

/**
 * Polls the status until the run kills this process. One long-lived process is much cheaper than running `agent status`
 * repeatedly.
 */
async function printStatusLines(io: Io, dataDir: string, readStatusLine: ReadStatusLine): Promise<never> {
  for (; ; await Bun.sleep(statusEveryMs)) {
    // Use a fresh signal for each poll, because requests leave listeners on it.
    const line = await readStatusLine({ ...io, signal: new AbortController().signal }, dataDir);
    io.out(`${JSON.stringify(line)}\n`);
  }
}

function formatReport(report: ChaosReport): string {
  const { seed, nodes, seconds, store, api, leaderChanges, leftOut, checks, violations, failedBeforeFaults } = report;
  const requests = Object.entries(report.requests).map(([kind, { sent, failed }]) => `${kind} ${failed} of ${sent}`);
  const failedTotal = Object.values(report.requests).reduce((sum, { failed }) => sum + failed, 0);
  const rows = report.faults.map(formatFault);
  if (failedBeforeFaults > 0) rows.unshift(["0:00", "(none yet)", "-", "-", String(failedBeforeFaults), "-", "-"]);

  const meanings = new Map(report.faults.map(({ name, what }) => [name, what]));
  const head = ["AT", "FAULT", "NODE", "LASTED", "FAILED REQUESTS", "PODS BACK AFTER", "IN THE STATUS AFTER"];
  return [
    `seed ${seed}, ${nodes} nodes, ${seconds} s, ${report.faults.length} faults, ${leaderChanges} changes of leader\n`,
    formatTable(head, rows),
    formatTable(["FAULT", "WHAT HAPPENS"], [...meanings]),
    ...leftOut.map(({ name, why }) => `left out      "${name}", because ${why}`),
    `failed        ${failedTotal} in total: ${requests.join(", ")}`,
    `store         ${store.operations} operations, ${store.acknowledgedWrites} writes acknowledged, ${store.refused} rejected, ` +
      `${store.unknown} without an answer; longest gap ${store.longestGapMs} ms`,
    `watches       ${store.watches}, over ${store.revisions} revisions`,
    `API           ${api.acknowledged} objects acknowledged, ${api.errors} errors; longest gap ${api.longestGapMs} ms\n`,
    formatTable(
      ["CHECK", "RESULT", "WHAT MUST HOLD"],
      checks.map((each) => [each.name, each.violations.length === 0 ? "passed" : "FAILED", each.what]),
    ),
    formatViolations(violations),
    "",
  ].join("\n");
}

function formatFault(fault: FaultReport): string[] {
  const { fromMs, toMs, name, node = "all", failedRequests, brokenMs, podsBackAfterMs, reported } = fault;
  const optional = (ms: number | undefined): string => (ms === undefined ? "-" : formatSeconds(ms));
  const failed = failedRequests === 0 ? "0" : `${failedRequests} in ${formatSeconds(brokenMs)}`;
  return [
    formatMinutesSeconds(fromMs),
    name,
    node,
    formatSeconds(toMs - fromMs),
    failed,
    optional(podsBackAfterMs),
    optional(reported?.afterMs),
  ];
}
