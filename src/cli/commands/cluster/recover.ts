/** `agent recover`: creates a new cluster from one server after a permanent loss of quorum or damage to its store. */
import { resolve } from "node:path";
import {
  acceptLostWrites,
  adviseRecovery,
  defaultDataDirectory,
  describeReplicas,
  recoverNode,
  startCommandOf,
} from "#app/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { findDataDirectory } from "../../connection/local-node.ts";
import { UsageError } from "../../errors.ts";
import type { Consent, Plan } from "../../program/plan.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { restoredAccessWarning } from "./exposure-warnings.ts";
import { promptForMissingNodes, describeNodes, formatNodes, missingNodeFlags } from "./other-nodes.ts";

const syntax = defineCommand(
  "recover",
  "recover from a lost quorum or a damaged store",
  "Create a new cluster from one stopped server whose cluster has permanently lost its quorum, or whose store is " +
    "damaged. The command first shows the last intact state, what would be lost, and which server loses least. The " +
    "old log is kept, and workers reconnect automatically.",
)
  .option("--data-dir <dir>", "data directory of the server")
  .with(missingNodeFlags)
  .option("--accept-loss", "only clear the StoreLostWrites problem; you do not need to stop the agent")
  .examples("sudo agent recover", "sudo agent recover --yes --exclude m2 --exclude m3");

type Options = OptionsOf<typeof syntax>;

export const recoverCommand = syntax.plans(planRecovery);

const objectsShownMax = 20;

type Recovery = Awaited<ReturnType<typeof recoverNode>>;

async function planRecovery(io: Io, options: Options & Consent): Promise<Plan> {
  if (options.acceptLoss) return planAcceptingLoss(findDataDirectory(options));
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const given = { dataDirectory, missingNodes: options.missingNodes, exclude: options.exclude };
  const found = await withProgress(io, "reading the log", () => recoverNode({ ...given, isDry: true }));
  const asksForNodes = io.canAsk && !options.yes && !found.isDecided;
  return {
    interaction: "confirm",
    describe() {
      const { isDecided: _, ...data } = found;
      const nodes =
        found.nodes.length === 0
          ? ""
          : `${formatNodes(found.nodes)}Pass --exclude NODE for each node that will not return.\n`;
      const state = found.damage ? describeDamage(found) : describeLostQuorum(found);
      return { text: `${state}${describeServers(found)}${nodes}This creates a new cluster from this server.\n`, data };
    },
    async apply(print) {
      const choice = asksForNodes ? await promptForMissingNodes(io, found) : {};
      const { isDecided: _, ...data } = await withProgress(io, "writing a new log", () =>
        recoverNode({ ...given, ...choice, isDry: false }),
      );
      if (data.damage?.snapshot) io.error(restoredAccessWarning);
      const text =
        `${data.nodeName} is now the only server of the new cluster ${data.clusterId}; the old log is in ${data.kept}. Next:\n\n` +
        `  ${data.isAgentWaiting ? `agent status --data-dir ${shellQuoteIfNeeded(dataDirectory)}` : startCommandOf(dataDirectory)}\n${describeNodes(data.nodes)}`;
      print({ text, data });
    },
  };
}

const describeLostQuorum = ({ nodeName, keys, revision, members, uncertainEntries }: Recovery): string =>
  `${nodeName} has ${keys} keys, up to revision ${revision}; its cluster had ${members} members.\n` +
  "Writes that did not reach this server are lost.\n" +
  (uncertainEntries > 0
    ? `Its last ${uncertainEntries} log entries may never have been committed; they are kept.\n`
    : "");

const describeServers = ({ nodeName, comparison }: Recovery): string =>
  comparison
    ? `Among the servers, ${describeReplicas(comparison)}.\n${adviseRecovery(comparison, nodeName, true)}\n`
    : "";

function describeDamage({ nodeName, keys, revision, kept, damage }: Recovery): string {
  const { findings, snapshot, acknowledgedRevision, unreadableEntries, lostObjects } = damage!;
  const kind = snapshot?.isOfBackup ? "the latest backup's snapshot" : "the snapshot";
  const source = snapshot ? `${kind} ${snapshot.path} of ${snapshot.time}` : "the intact part of the log";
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
    (snapshot?.isOfBackup
      ? ""
      : 'Only files on this machine were searched. "agent backup list --from TARGET" lists the backups.\n') +
    `The damaged files are kept in ${kept}.\n`
  );
}

function formatObjects(objects: readonly string[]): string {
  if (objects.length === 0) return "";
  const more = objects.length > objectsShownMax ? [`and at least ${objects.length - objectsShownMax} more`] : [];
  const lines = [...objects.slice(0, objectsShownMax), ...more].map((line) => `  ${line}\n`);
  return `The last changes of these objects are lost:\n${lines.join("")}`;
}

function planAcceptingLoss(dataDirectory: string): Plan {
  return {
    interaction: "quiet",
    describe: () => ({ text: `This clears any report of lost writes in ${dataDirectory}.\n`, data: { dataDirectory } }),
    async apply(print) {
      const accepted = await acceptLostWrites(dataDirectory);
      if (accepted === undefined) {
        throw new UsageError(
          `${dataDirectory} has no report of lost writes; run this as root on the server that "agent status" reports`,
        );
      }
      const objects = formatObjects(accepted.losses.flatMap((loss) => loss.objects));
      const text = `${objects}Accepted the loss. The evidence is kept in ${accepted.evidence} until the next loss.\n`;
      print({ text, data: accepted });
    },
  };
}
