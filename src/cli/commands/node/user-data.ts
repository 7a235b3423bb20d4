/** Lists a node's volumes and backups, for the commands that remove the node. */
import { type PreservedPath, loadUserDataModule, type UserData } from "#app/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { formatTable } from "../../output/table.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

/** Returns a table of the user data in a data directory, or an empty string if there is none. */
async function describeUserData(io: Io, dataDirectory: string): Promise<string> {
  const { findUserData, userDataSizeBytes } = await loadUserDataModule();
  const rowOf = async (data: UserData) => {
    const bytes = await userDataSizeBytes(data);
    return [data.type, data.claim ?? "-", bytes === undefined ? "?" : formatBytes(bytes), data.path];
  };
  const rows = await withProgress(io, "measuring volumes and backups", async () => {
    const measured: string[][] = [];
    for (const data of findUserData(dataDirectory)) measured.push(await rowOf(data));
    return measured;
  });
  return rows.length === 0 ? "" : formatTable(["TYPE", "CLAIM", "SIZE", "PATH"], rows, { indent: "  " });
}

/** Prints what `--delete-volumes` will delete, before the confirmation prompt. */
export async function printDeletionWarning(io: Io, dataDirectory: string): Promise<void> {
  const table = await describeUserData(io, dataDirectory);
  if (table !== "") io.error(`--delete-volumes permanently deletes these:\n\n${table}\n`);
}

/** Lists the volumes and backups left in the data directory, and how to delete them. */
export async function reportPreservedData(
  io: Io,
  dataDirectory: string,
  remedy = `To delete all of this: agent reset --delete-volumes --data-dir ${dataDirectory}`,
): Promise<void> {
  const table = await describeUserData(io, dataDirectory);
  if (table === "") return;
  io.out(
    `These were kept:\n\n${table}\nA node that starts in ${dataDirectory} reports the volumes to its cluster. ` +
      `${remedy}\n`,
  );
}

const reasons: Readonly<Record<PreservedPath["type"], string>> = {
  foreign: "not created by kubun",
  mount: "a mounted file system",
  "link target": "the target of a symbolic link",
};

export function reportPreservedPaths(io: Io, left: readonly PreservedPath[]): void {
  if (left.length === 0) return;
  const rows = left.map(({ type, path }) => [path, reasons[type]]);
  io.out(`These were left untouched:\n\n${formatTable(["PATH", "REASON"], rows, { indent: "  " })}\n`);
}
