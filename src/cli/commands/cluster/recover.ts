/** `agent recover`: creates a new cluster from one server after a permanent loss of quorum or damage to its store. */
import { resolve } from "node:path";
import {
  acceptLostWrites,
  defaultDataDirectory,
  type MissingNodePolicy,
  type PreviousNodesPlan,
  recoverNode,
  startCommandOf,
} from "#app/index.ts";
import { findDataDirectory } from "../../connection/local-node.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import { isConfirmed } from "../../terminal/confirm.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { restoredAccessWarning } from "./exposure-warnings.ts";
import { promptForMissingNodes, describeNodes, formatNodes, missingNodeFlags } from "./other-nodes.ts";

const syntax = defineCommand(
  "recover",
  "recover from a lost quorum or a damaged store",
  "Create a new cluster from one stopped server whose cluster has permanently lost its quorum, or whose store is " +
    "damaged. The command first shows the last intact state and what would be lost. The old log is kept, and " +
    "workers reconnect automatically.",
)
  .option("--data-dir <dir>", "data directory of the server")
  .with(missingNodeFlags)
  .option("--accept-loss", "only clear the StoreLostWrites problem; you do not need to stop the agent")
  .option("-y, --yes", "do not ask for confirmation")
  .outputs("table", "json", "yaml")
  .examples("sudo agent recover", "sudo agent recover --yes --exclude m2 --exclude m3");

type Options = OptionsOf<typeof syntax>;

export const recoverCommand = syntax.runs(recover);

const objectsShownMax = 20;

/** Without --yes, asks for confirmation or only prints what would happen. Returns the exit code. */
async function recover(io: Io, options: Options): Promise<number> {
  if (options.acceptLoss) return acceptLoss(io, options);
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const given = { dataDirectory, missingNodes: options.missingNodes, exclude: options.exclude };
  const found = await withProgress(io, "reading the log", () => recoverNode({ ...given, isDry: true }));
  const { revision, keys, members, uncertainEntries, nodeName } = found;
  if (found.damage && (!isDataFormat(options.output) || !options.yes)) io.error(describeDamage(found));
  else if (!isDataFormat(options.output)) {
    io.error(
      `${nodeName} has ${keys} keys, up to revision ${revision}; its cluster had ${members} members.\n` +
        "Writes that did not reach this server are lost.\n" +
        (uncertainEntries > 0
          ? `Its last ${uncertainEntries} log entries may never have been committed; they are kept.\n`
          : "") +
        "If a majority of the servers can still be restarted, do that instead.\n",
    );
  }
  const choice = options.yes ? {} : await confirm(io, found);
  if (choice === undefined) return 1;
  const { isDecided: _, ...report } = await withProgress(io, "writing a new log", () =>
    recoverNode({ ...given, ...choice, isDry: false }),
  );
  if (report.damage?.snapshot) io.error(restoredAccessWarning);
  if (isDataFormat(options.output)) io.out(formatData(report, options.output));
  else {
    io.out(
      `${nodeName} is now the only server of the new cluster ${report.clusterId}; the old log is in ${report.kept}. Next:\n\n` +
        `  ${startCommandOf(dataDirectory)}\n${describeNodes(report.nodes)}`,
    );
  }
  return 0;
}

function describeDamage({
  nodeName,
  keys,
  revision,
  members,
  kept,
  damage,
}: Awaited<ReturnType<typeof recoverNode>>): string {
  const { findings, snapshot, acknowledgedRevision, unreadableEntries, lostObjects } = damage!;
  const source = snapshot ? `the snapshot ${snapshot.path} of ${snapshot.time}` : "the intact part of the log";
  const losses = [
    ...(acknowledgedRevision > revision ? [`at least the revisions ${revision + 1} to ${acknowledgedRevision}`] : []),
    ...(unreadableEntries > 0 && !snapshot ? [`${unreadableEntries} log entries`] : []),
  ];
  return (
    `The store of ${nodeName} is damaged:\n${findings.map((finding) => `  ${finding}\n`).join("")}` +
    `The last intact state is ${source}: ${keys} keys at revision ${revision}.\n` +
    (losses.length > 0
      ? `Lost: ${losses.join(", in ")}.\n`
      : "Any later writes are lost, but there is no evidence of any.\n") +
    formatObjects(lostObjects) +
    `The damaged files are kept in ${kept}.\n` +
    (members > 1
      ? 'Other servers have replicas. It is better to rejoin this server to them, or to run "agent recover" on one of them.\n'
      : "")
  );
}

function formatObjects(objects: readonly string[]): string {
  if (objects.length === 0) return "";
  const more = objects.length > objectsShownMax ? [`and at least ${objects.length - objectsShownMax} more`] : [];
  const lines = [...objects.slice(0, objectsShownMax), ...more].map((line) => `  ${line}\n`);
  return `The last changes of these objects are lost:\n${lines.join("")}`;
}

async function acceptLoss(io: Io, { dataDir, output }: Options): Promise<number> {
  const dataDirectory = findDataDirectory({ dataDir });
  const accepted = await acceptLostWrites(dataDirectory);
  if (accepted === undefined) {
    throw new UsageError(
      `${dataDirectory} has no report of lost writes; run this as root on the server that "agent status" reports`,
    );
  }
  if (isDataFormat(output)) io.out(formatData(accepted, output));
  else {
    const objects = formatObjects(accepted.losses.flatMap((loss) => loss.objects));
    io.out(`${objects}Accepted the loss. The evidence is kept in ${accepted.evidence} until the next loss.\n`);
  }
  return 0;
}

/** Returns the user's additional choices, or undefined if the user declined. */
async function confirm(io: Io, { nodes, isDecided }: PreviousNodesPlan): Promise<MissingNodePolicy | undefined> {
  const asks = io.canAsk && !isDecided;
  if (!asks && nodes.length > 0) io.error(formatNodes(nodes));
  if (!io.canAsk) {
    io.error(
      "Nothing was changed. To continue: agent recover --yes, with --exclude NODE for each node that will not return\n",
    );
    return undefined;
  }
  const choice = asks ? await promptForMissingNodes(io, nodes) : {};
  return choice && (await isConfirmed(io, "Create a new cluster from this server?")) ? choice : undefined;
}
