/** Finds the user data in a data directory, which outlives the node: volumes, volume snapshots and backups. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { measureDiskUsage } from "#lib/linux/io.ts";
import { siblingPath, localDirectories, parseVolumeMetadata, poolPathsOf } from "#node/kubelet/index.ts";
import { scanDataDirectory } from "../config/data-directory/ownership.ts";
import { dataPaths } from "../config/data-directory/paths.ts";

export interface UserData {
  readonly type: "volume" | "replicated volumes" | "snapshot" | "backup" | "keys" | "revocations" | "path records";
  readonly path: string;
  /** For a volume, the `namespace/name` of the PersistentVolumeClaim through which it was last mounted. A pool lists all. */
  readonly claim?: string;
}

/** After a reset, the node's encryption keys are kept under this prefix plus a timestamp. */
export const preservedKeysPrefix = "encryption.keys.kept-";

/** Includes the data of machines that the autoscaler's local provider created on this machine. */
export function findUserData(dataDirectory: string): readonly UserData[] {
  // Skip the volumes' label files.
  const paths = scanDataDirectory(dataDirectory).data.filter((path) => !basename(path).startsWith("."));
  return paths.map((path): UserData => {
    const parent = basename(dirname(path));
    if (basename(path).startsWith(preservedKeysPrefix)) return { type: "keys", path };
    if (path === dataPaths(dirname(path)).revocations) return { type: "revocations", path };
    if (parent === "kubelet" && basename(path).startsWith("pool"))
      return { type: "replicated volumes", path, ...claimsInPoolOf(dirname(path)) };
    if (parent === "kubelet") return { type: "path records", path };
    if (parent === localDirectories.localVolumes) return { type: "volume", path, ...claimOf(path) };
    return { type: parent === localDirectories.localSnapshots ? "snapshot" : "backup", path };
  });
}

/** Returns the disk usage in bytes, or undefined if it cannot be measured. */
export async function userDataSizeBytes({ path }: UserData): Promise<number | undefined> {
  return (await measureDiskUsage(path, { pauseMs: 0 }).catch(() => undefined))?.bytes;
}

/** A pool in an image can be read only while it is mounted. */
function claimsInPoolOf(kubeletDirectory: string): Pick<UserData, "claim"> {
  const parent = join(poolPathsOf(kubeletDirectory).root, localDirectories.localVolumes);
  const names = existsSync(parent) ? readdirSync(parent).filter((name) => !name.startsWith(".")) : [];
  const claims = new Set(names.flatMap((name) => claimOf(join(parent, name)).claim ?? []));
  return claims.size === 0 ? {} : { claim: [...claims].join(",") };
}

function claimOf(volume: string): Pick<UserData, "claim"> {
  const label = siblingPath(volume, "label");
  const { claim } = parseVolumeMetadata(existsSync(label) ? readFileSync(label) : undefined);
  return claim === undefined ? {} : { claim };
}
