/** `agent recover`: makes a new cluster from one server whose cluster has permanently lost its quorum. */
import { resolve } from "node:path";
import { defaultDataDirectory, type NodeChoice, type OtherNodes, recoverNode } from "#app/index.ts";
import { formatData, isDataFormat } from "../output/format.ts";
import { isConfirmed } from "../terminal/confirm.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";
import { askAboutNodes, describeNodes, formatNodes } from "./other-nodes.ts";

export interface RecoverOptions extends NodeChoice {
  readonly dataDir?: string;
  readonly yes?: boolean;
  readonly output?: "table" | "json" | "yaml";
}

/** Without --yes it only prints what would happen, or asks. Resolves with the exit code. */
export async function recover(io: Io, options: RecoverOptions): Promise<number> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const given = { dataDirectory, missingNodes: options.missingNodes, exclude: options.exclude };
  const found = await withProgress(io, "reading the log", () => recoverNode({ ...given, isDry: true }));
  const { revision, keys, members, uncertainEntries, nodeName } = found;
  if (!isDataFormat(options.output)) {
    io.error(
      `${nodeName} has ${keys} keys, up to revision ${revision}; its cluster had ${members} members.\n` +
        "Writes that did not reach this server are lost.\n" +
        (uncertainEntries > 0
          ? `Its last ${uncertainEntries} log entries were perhaps never committed; they are kept.\n`
          : "") +
        "If most of the servers can still be started again, do that instead.\n",
    );
  }
  const choice = options.yes ? {} : await confirm(io, found);
  if (choice === undefined) return 1;
  const { isDecided: _, ...report } = await withProgress(io, "making a new log", () =>
    recoverNode({ ...given, ...choice, isDry: false }),
  );
  if (isDataFormat(options.output)) io.out(formatData(report, options.output));
  else {
    io.out(
      `${nodeName} is now the only server of the new cluster ${report.clusterId}; the old log is in ${report.kept}. Next:\n\n` +
        `  agent up --data-dir ${dataDirectory}\n${describeNodes(report.nodes)}`,
    );
  }
  return 0;
}

/** Resolves with what the user adds to the flags, or with undefined if nothing shall be changed. */
async function confirm(io: Io, { nodes, isDecided }: OtherNodes): Promise<NodeChoice | undefined> {
  const asks = io.canAsk && !isDecided;
  if (!asks && nodes.length > 0) io.error(formatNodes(nodes));
  if (!io.canAsk) {
    io.error(
      "Nothing was changed. To continue: agent recover --yes, with --exclude NODE for each node that will not return\n",
    );
    return undefined;
  }
  const choice = asks ? await askAboutNodes(io, nodes) : {};
  return choice && (await isConfirmed(io, "Make a new cluster with this server?")) ? choice : undefined;
}
