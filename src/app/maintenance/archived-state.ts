/**
 * Replaces a node's membership files with those of a new membership, without deleting any. It is crash-safe at every
 * step:
 *
 * 1. The new files are written to `rejoin/`, with `node.json` last. Until then, the old membership is in effect.
 * 2. The old files move to `rejoin/old/`, which is then renamed to `former-N/`.
 * 3. The new files move into place, with `node.json` last.
 *
 * Every start completes steps 2 and 3. The data directory always has a `node.json`.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { removeMirror, replaceFileSync } from "#lib/base/io.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import { CacheDirectory } from "#node/offline-mode/io.ts";
import type { Disk } from "#store/member/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { firstUnusedPath } from "../config/data-directory/free-name.ts";
import { type NodeFile, writeNodeFile } from "../config/data-directory/node-file.ts";
import { type DataPaths, dataPaths } from "../config/data-directory/paths.ts";

type Moves = Pick<Disk, "rename" | "syncDirectory">;

export interface ArchivedNodeState {
  /** Directory with the old log, keys and `node.json`. */
  readonly directory: string;
  /** File with the old encryption keys. Workers have none. */
  readonly encryptionKeys: string | undefined;
}

const formerDirectoriesMax = 10;

/** Throws ConfigError if too many former memberships are already kept. */
export function checkArchivedStateLimit({ root }: DataPaths): void {
  if (readdirSync(root).filter((name) => /^former-\d+$/.test(name)).length < formerDirectoriesMax) return;
  throw new ConfigError(
    `${root} holds the logs and keys of ${formerDirectoriesMax} former memberships; delete the former-N directories that you no longer need, and try again`,
  );
}

/** Completes step 1. The caller must have written the other new files to `paths.rejoin`. */
export async function commitRejoin(paths: DataPaths, file: NodeFile, disk: Moves): Promise<void> {
  const staged = dataPaths(paths.rejoin);
  mkdirSync(join(staged.root, "old"), { recursive: true, mode: 0o700 });
  for (const directory of [staged.pki, staged.root, paths.root]) await disk.syncDirectory(directory);
  writeNodeFile(staged.node, file);
  await disk.syncDirectory(staged.root);
}

/** Performs steps 2 and 3 if step 1 is complete. Returns the old files' new locations if this call moved them. */
export async function finishRejoin(paths: DataPaths, disk: Moves): Promise<ArchivedNodeState | undefined> {
  const staged = dataPaths(paths.rejoin);
  if (!existsSync(staged.node)) return undefined;
  // The cached pods are obsolete: the cluster has replaced the former member's pods.
  await new CacheDirectory(paths).destroy();
  const old = join(staged.root, "old");
  const setAside = existsSync(old) ? await moveOldFiles(paths, old, disk) : undefined;
  for (const file of ["pki", "encryptionKeys", "node"] as const) await move(staged[file], paths[file], disk);
  removeTreeDurablySync(staged.root);
  return setAside;
}

async function moveOldFiles(paths: DataPaths, old: string, disk: Moves): Promise<ArchivedNodeState> {
  const { root, member, pki, history, upgrade, kubeconfig } = paths;
  for (const path of [member, pki, history, upgrade, kubeconfig, paths.kubeletKubeconfig]) {
    await move(path, join(old, basename(path)), disk);
  }
  replaceFileSync(dataPaths(old).node, readFileSync(paths.node));
  // These may be the only keys for the Secrets in a backup, so rename the file to a name that a later reset does not
  // delete.
  const keys = existsSync(paths.encryptionKeys) ? firstUnusedPath(`${paths.encryptionKeys}.kept`) : undefined;
  if (keys !== undefined) await move(paths.encryptionKeys, keys, disk);
  const directory = firstUnusedPath(join(root, "former"));
  await move(old, directory, disk);
  return { directory, encryptionKeys: keys };
}

/** Does nothing if the file does not exist, for example because an earlier attempt moved it. */
async function move(from: string, to: string, disk: Moves): Promise<void> {
  if (!existsSync(from)) return;
  for (const path of [from, to]) removeMirror(path);
  await disk.rename(from, to);
  for (const path of [to, from]) await disk.syncDirectory(join(path, ".."));
}
