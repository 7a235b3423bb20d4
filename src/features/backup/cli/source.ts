/** Reads the backups in a repository without a cluster, for `--from`. */
import { existsSync } from "node:fs";
import { convertSnapshotTag, holdsPassword } from "#app/conversion/index.ts";
import { agentCommand } from "#app/index.ts";
import { type Io, UsageError, withProgress } from "#cli/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import {
  clusterRepository,
  earlyStateTag,
  repositoryHostOf,
  peerNodesBackupTarget,
  repositoryUrl,
  snapshotSequenceOf,
  snapshotContents,
  snapshotTagOf,
} from "../api/backups.ts";
import { generationOfPassword, repositoryDirectory } from "../api/generations.ts";
import { secretDataOf } from "../api/target-secret.ts";
import type { ParsedTarget } from "../api/target-url.ts";
import { ResticError, type ResticSnapshot } from "../restic/index.ts";
import { createRestic, deriveClusterPassword } from "../restic/io.ts";
import { type CredentialOptions, parseBackupTarget, readResticPasswords } from "./target.ts";

export interface RestoreSourceOptions extends CredentialOptions {
  readonly from: string;
}

export const isEarlyStateSnapshot = ({ tags = [] }: ResticSnapshot): boolean => tags.includes(earlyStateTag);

export async function openRestoreSource(io: Io, options: RestoreSourceOptions) {
  const { url, credentials } = parseBackupTarget(options.from, options);
  if (url === peerNodesBackupTarget || repositoryHostOf(url)) {
    throw new UsageError(
      "--from needs the directory itself: /var/lib/kubun/backups/nodes on a node that stores backups, a copy of it, or sftp:root@NODE:/var/lib/kubun/backups/nodes",
    );
  }
  if (url.startsWith("/") && !existsSync(url)) throw new UsageError(`the directory ${url} does not exist`);
  const [password, ...marked] = readResticPasswords(options);
  if (password === undefined)
    throw new UsageError("the backup password is required; pass --password-file FILE, or set RESTIC_PASSWORD");
  const open = (each: string) => openWithPassword(io, { url, credentials }, each);
  return marked.reduce(
    (opening, each) => opening.catch((error: unknown) => (isWrongPassword(error) ? open(each) : Promise.reject(error))),
    open(password),
  );
}

const isWrongPassword = (error: unknown): boolean => error instanceof ResticError && error.reason === "WrongPassword";

async function openWithPassword(io: Io, { url, credentials }: ParsedTarget, password: string) {
  using stack = new DisposableStack();
  const { path: directory } = stack.use(temporaryDirectory("kubun-restore-"));
  const name = repositoryDirectory(clusterRepository, generationOfPassword(password));
  const label = `the repository ${name} in ${url}`;
  const restic = createRestic({ directory, ...(process.platform === "linux" && { agentCommand: agentCommand() }) });
  const location = { url: repositoryUrl(url, name), label, credentials };
  const warn = (id: string) =>
    io.error(`Warning: the snapshot ${id} in ${label} is unreadable, so a backup may be missing.\n`);
  // Nodes never learn the derived password, so they cannot forge a repository that this password opens.
  let repository = restic.open({ ...location, password: await deriveClusterPassword(password) }, io.signal);
  const readAsFormat1 = async (error: unknown) => {
    if (!isWrongPassword(error)) throw error;
    repository = restic.open({ ...location, password }, io.signal);
    const snapshots = await repository.snapshots(warn);
    const exports = snapshots.filter((each) => snapshotTagOf(each, "part") === snapshotContents.objects);
    for (const { id } of exports.toReversed())
      if (await holdsPassword(repository.dump(id, snapshotContents.objects), password)) return snapshots;
    throw error;
  };
  const all = await withProgress(io, `reading ${url}`, () => repository.snapshots(warn).catch(readAsFormat1));
  const stored = all
    .map((each) => ({ ...each, tags: each.tags?.map(convertSnapshotTag) ?? [] }))
    .filter((each) => snapshotTagOf(each, "part") === snapshotContents.state)
    .sort((a, b) => snapshotSequenceOf(a) - snapshotSequenceOf(b));
  // A backup's final snapshot of the store supersedes its early snapshot.
  const lastOfBackups = new Set(new Map(stored.map((each) => [snapshotTagOf(each, "uid"), each])).values());
  const states = stored.filter((each) => lastOfBackups.has(each));
  if (states.length === 0) throw new UsageError(`${url} contains no finished backup`);
  const kept = stack.move();
  return {
    url,
    directory,
    repository,
    repositoryUrl: location.url,
    states,
    secret: secretDataOf(password, credentials),
    [Symbol.dispose]: () => kept.dispose(),
  };
}
