/** Lists a node's volumes and backups, for the commands that remove the node. */
import { type PreservedPath, loadUserDataModule } from "#app/index.ts";
import { formatBytes, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { formatTable } from "../../output/table.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

interface MeasuredData {
  readonly type: string;
  readonly claim: string | undefined;
  readonly path: string;
  /** Undefined if it could not be measured. */
  readonly sizeBytes: number | undefined;
}

export async function measureUserData(io: Io, dataDirectory: string): Promise<readonly MeasuredData[]> {
  const { findUserData, userDataSizeBytes } = await loadUserDataModule();
  return withProgress(io, "measuring volumes and backups", async () => {
    const measured: MeasuredData[] = [];
    for (const data of findUserData(dataDirectory))
      measured.push({ type: data.type, claim: data.claim, path: data.path, sizeBytes: await userDataSizeBytes(data) });
    return measured;
  });
}

export const describeDeletedData = (deleted: readonly MeasuredData[]): string =>
  deleted.length === 0 ? "" : `--delete-volumes permanently deletes these:\n\n${formatUserData(deleted)}\n`;

/** Lists the volumes and backups left in the data directory, and how to delete them. */
export function describeKeptData(
  kept: readonly MeasuredData[],
  dataDirectory: string,
  remedy = `To delete all of this: agent reset --delete-volumes --data-dir ${shellQuoteIfNeeded(dataDirectory)}`,
): string {
  if (kept.length === 0) return "";
  return (
    `These were kept:\n\n${formatUserData(kept)}\n` +
    `A node that starts in ${dataDirectory} reports the volumes to its cluster. ${remedy}\n`
  );
}

function formatUserData(all: readonly MeasuredData[]): string {
  const sizeOf = (bytes: number | undefined) => (bytes === undefined ? "?" : formatBytes(bytes));
  const rows = all.map(({ type, claim, sizeBytes, path }) => [type, claim ?? "-", sizeOf(sizeBytes), path]);
  return formatTable(["TYPE", "CLAIM", "SIZE", "PATH"], rows, { indent: "  " });
}

const reasons: Readonly<Record<PreservedPath["type"], string>> = {
  foreign: "not created by kubun",
  mount: "a mounted file system",
  "link target": "the target of a symbolic link",
};

export function describeUntouchedPaths(untouched: readonly PreservedPath[]): string {
  if (untouched.length === 0) return "";
  const rows = untouched.map(({ type, path }) => [path, reasons[type]]);
  return `These were left untouched:\n\n${formatTable(["PATH", "REASON"], rows, { indent: "  " })}\n`;
}
