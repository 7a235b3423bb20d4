/**
 * The files that `agent backup restore` reads from a backup, and the files that it writes for the new cluster's first
 * start.
 */
import { readFileSync } from "node:fs";
import type { DataPaths } from "#app/config/index.ts";
import { keyFile, readEncryptionKeyFile } from "#app/config/io.ts";
import { formatVersions } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { decodeVersionedJson } from "#lib/base/schema/index.ts";
import { type RestoredBackup, restoredBackupSchema } from "./adopt-restored-backup.ts";

/** File names inside the state snapshot. */
export const stateFiles = {
  store: "cluster.db",
  keys: "encryption.keys",
  backup: "backup.json",
  passwords: "passwords",
} as const;

/** Writes the store's encryption keys and the list of volumes and images to restore into a new data directory. */
export function writePendingRestore(paths: DataPaths, restored: RestoredBackup, keysFile: string): void {
  keyFile(paths.encryptionKeys, paths.retiredEncryptionKeys).write(readEncryptionKeyFile(keysFile));
  replaceFileSync(paths.pendingRestore, JSON.stringify({ format: formatVersions.dataDirectory.writes, ...restored }));
}

export function readPendingRestore(path: string): RestoredBackup {
  return decodeVersionedJson("dataDirectory", restoredBackupSchema, readFileSync(path), path) as RestoredBackup;
}

/** Returns the host paths that a pending restore will restore, or an empty list if no restore is pending. */
export function readPendingHostPaths(path: string): readonly string[] {
  try {
    return (readPendingRestore(path).backup.status?.volumes ?? []).flatMap(({ hostPath }) => hostPath?.path ?? []);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
