/** The data of users in a data directory: volumes, their snapshots, and backups. It outlives the node. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { measureDiskUsage } from "#lib/linux/io.ts";
import { besideFolder, isFolderName, localDirectories, parseLabel } from "#node/kubelet/index.ts";
import { dataPaths } from "../config/paths.ts";

export interface UserData {
  readonly type: "volume" | "snapshot" | "backup" | "keys";
  readonly path: string;
  /** A volume has the `namespace/name` of the claim through which a pod has last mounted it. */
  readonly claim?: string;
}

/** The encryption keys of a node that was reset have this name, followed by the time. */
export const keptKeysPrefix = "encryption.keys.kept-";

/** Also finds the data of machines that the autoscaler has made inside of this one. */
export function findUserData(dataDirectory: string): readonly UserData[] {
  const paths = dataPaths(dataDirectory);
  const foldersIn = (name: string) => pathsIn(join(paths.kubelet, name), isFolderName);
  const machines = pathsIn(join(paths.providers, "local"));
  return [
    ...foldersIn(localDirectories.localVolumes).map((path) => ({ type: "volume" as const, path, ...claimOf(path) })),
    ...foldersIn(localDirectories.localSnapshots).map((path) => ({ type: "snapshot" as const, path })),
    ...pathsIn(paths.backups).map((path) => ({ type: "backup" as const, path })),
    ...pathsIn(paths.root, (name) => name.startsWith(keptKeysPrefix)).map((path) => ({ type: "keys" as const, path })),
    ...machines.flatMap((machine) => findUserData(join(machine, "data"))),
  ];
}

/** Resolves with the bytes on the disk, or with undefined if they cannot be counted. */
export async function sizeOf({ path }: UserData): Promise<number | undefined> {
  return (await measureDiskUsage(path, { pauseMs: 0 }).catch(() => undefined))?.bytes;
}

/** Returns the paths that make up the data. */
export const pathsOf = ({ type, path }: UserData): readonly string[] =>
  type === "volume" ? [path, besideFolder(path, "label")] : [path];

function pathsIn(directory: string, isWanted: (name: string) => boolean = () => true): readonly string[] {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  return names
    .filter(isWanted)
    .toSorted()
    .map((name) => join(directory, name));
}

function claimOf(volume: string): Pick<UserData, "claim"> {
  const label = besideFolder(volume, "label");
  const { claim } = parseLabel(existsSync(label) ? readFileSync(label) : undefined);
  return claim === undefined ? {} : { claim };
}
