/** `agent chaos …`: runs clusters of this binary under faults, and checks the history of requests. */
import { readFileSync } from "node:fs";
import { askAgent } from "#app/index.ts";
import {
  type ChaosReport,
  checkHistory,
  faults,
  type PartFaultsReport,
  runChaos,
  runPartFaults,
} from "#lab/chaos/index.ts";
import { parseDuration } from "../arguments/duration.ts";
import { parseWholeNumber } from "../arguments/whole-number.ts";
import { UsageError } from "../errors.ts";
import { formatData, isDataFormat } from "../output/format.ts";
import { formatTable } from "../output/table.ts";
import { ownCommand } from "../own-command.ts";
import type { Io } from "../terminal/io.ts";

export interface ChaosCommandOptions {
  readonly nodes?: string;
  readonly for?: string;
  readonly seed?: string;
  readonly history?: string;
  readonly only: readonly string[];
  readonly inside?: boolean;
  readonly output?: "table" | "json" | "yaml";
}

/** Resolves with the exit code. */
export async function runChaosCommand(io: Io, options: ChaosCommandOptions): Promise<number> {
  requireRoot();
  const nodes = parseWholeNumber("--nodes", options.nodes ?? "3", { min: 1, max: 9 });
  const seed = parseSeed(options.seed);
  const names = faults.map(({ name }) => name);
  const unknown = options.only.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`there is no fault ${JSON.stringify(unknown)}; use ${names.join(", ")}`);
  if (!options.inside) return startInside(seed);
  const report = await runChaos({
    nodes,
    seed,
    only: options.only,
    forMs: parseDuration(options.for ?? "1m"),
    command: ownCommand(),
    ...(options.history ? { historyFile: options.history } : {}),
    onProgress: (words) => io.error(`${words}\n`),
  });
  io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatReport(report));
  return report.violations.length === 0 ? 0 : 1;
}

export interface PartFaultsCommandOptions {
  readonly for?: string;
  readonly every?: string;
  readonly seed?: string;
  readonly inside?: boolean;
  readonly output?: "table" | "json" | "yaml";
}

/** Resolves with the exit code. */
export async function runPartFaultsCommand(io: Io, options: PartFaultsCommandOptions): Promise<number> {
  requireRoot();
  const seed = parseSeed(options.seed);
  if (!options.inside) return startInside(seed);
  const report = await runPartFaults({
    seed,
    forMs: parseDuration(options.for ?? "10m"),
    everyMs: parseDuration(options.every ?? "1m"),
    command: ownCommand(),
    control: {
      processes: async (dataDirectory) => (await askAgent({ dataDirectory }, "status")).agent.parts,
      injectError: (dataDirectory, part) => askAgent({ dataDirectory }, "injectError", { part }),
      buildSelfImage: (dataDirectory) => askAgent({ dataDirectory }, "buildSelfImage"),
    },
    onProgress: (words) => io.error(`${words}\n`),
  });
  io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatPartFaults(report));
  return report.violations.length === 0 ? 0 : 1;
}

export function checkChaosCommand(io: Io, path: string): number {
  const violations = checkHistory(readFileSync(path));
  io.out(violations.length === 0 ? `${path}: all checks passed\n` : violations.map((each) => `${each}\n`).join(""));
  return violations.length === 0 ? 0 : 1;
}

function requireRoot(): void {
  if (process.getuid?.() === 0) return;
  throw new UsageError("a chaos run creates network namespaces and needs root; run it with sudo");
}

function parseSeed(text = String(Math.floor(Math.random() * 1_000_000))): number {
  return parseWholeNumber("--seed", text);
}

/** Runs this command again in its own network namespace, which the kernel removes when the process ends. */
async function startInside(seed: number): Promise<number> {
  const words = [...process.argv.slice(2), "--inside", "--seed", String(seed)];
  const child = Bun.spawn(["unshare", "--net", "--mount", "--", ...ownCommand(), ...words], {
    stdin: "inherit",
    stdout: "inherit",
    stderr: "inherit",
  });
  return child.exited;
}

function formatReport(report: ChaosReport): string {
  const { seed, nodes, seconds, store, api, healedMs, leaderChanges, violations } = report;
  return [
    `seed ${seed}, ${nodes} nodes, ${seconds} s`,
    `faults        ${formatCounts(report.faults)}; ${leaderChanges} changes of leader`,
    `store         ${store.operations} operations, ${store.acknowledgedWrites} writes acknowledged, ${store.refused} rejected, ` +
      `${store.unknown} without an answer; longest gap ${store.longestGapMs} ms`,
    `watches       ${store.watches}, over ${store.revisions} revisions`,
    `API           ${api.acknowledged} objects acknowledged, ${api.errors} errors; longest gap ${api.longestGapMs} ms`,
    `recovered     ${healedMs} ms after the last fault`,
    formatViolations(violations),
    "",
  ].join("\n");
}

function formatPartFaults({ seed, seconds, faults: injected, clients, violations }: PartFaultsReport): string {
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

function formatViolations(violations: readonly string[]): string {
  if (violations.length === 0) return "all checks passed";
  return `CHECKS FAILED:\n${violations.map((each) => `  ${each}`).join("\n")}`;
}
