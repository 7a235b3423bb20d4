/** `agent recover`: makes a new cluster from one server whose cluster has permanently lost its quorum. */
import { resolve } from "node:path";
import { defaultDataDirectory, recoverNode } from "#app/index.ts";
import { formatData, isDataFormat } from "../output/format.ts";
import { isConfirmed } from "../terminal/confirm.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface RecoverOptions {
  readonly dataDir?: string;
  readonly yes?: boolean;
  readonly output?: "table" | "json" | "yaml";
}

/** Without --yes it only prints what would happen, or asks. Resolves with the exit code. */
export async function recover(io: Io, options: RecoverOptions): Promise<number> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const found = await withProgress(io, "reading the log", () => recoverNode({ dataDirectory, isDry: true }));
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
  if (!options.yes) {
    if (!io.canAsk) {
      io.error("Nothing was changed. To continue: agent recover --yes\n");
      return 1;
    }
    if (!(await isConfirmed(io, "Make a new cluster with this server? All other nodes must join again."))) return 1;
  }
  const report = await withProgress(io, "making a new log", () => recoverNode({ dataDirectory, isDry: false }));
  if (isDataFormat(options.output)) io.out(formatData(report, options.output));
  else {
    io.out(
      `${nodeName} is now the only server of the new cluster ${report.clusterId}; the old log is in ${report.kept}. Next:\n\n` +
        `  agent up --data-dir ${dataDirectory}\n\nOn the other servers: agent reset, then agent join.\n`,
    );
  }
  return 0;
}
