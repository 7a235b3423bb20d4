/** `agent snapshot …`: backups of the store, in files or in a bucket of an S3 store. */
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { askAgent, dataPaths, defaultDataDirectory, restoreNode, s3FromEnvironment } from "#app/index.ts";
import {
  type Backup,
  BackupError,
  backupName,
  backupNames,
  type BackupLocation,
  isS3,
  openLocation,
  readBackup,
  splitTarget,
} from "#store/backup/index.ts";
import { findDataDirectory } from "../connection/local-node.ts";
import { UsageError } from "../errors.ts";
import { formatBytes } from "../output/bytes.ts";
import { formatData, isDataFormat } from "../output/format.ts";
import { formatTable } from "../output/table.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface SnapshotOptions {
  readonly dataDir?: string;
  readonly nodeName?: string;
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
  readonly output?: "table" | "json" | "yaml";
}

/** `target` is a file, a folder or `s3://bucket/prefix`. The default is a folder in the data directory. */
export async function saveSnapshot(io: Io, target: string | undefined, options: SnapshotOptions): Promise<void> {
  const dataDirectory = findDataDirectory(options);
  const path = target === undefined || isS3(target) ? undefined : fileOf(target);
  const backup = await withProgress(io, "saving the store", () => askAgent({ dataDirectory }, "backup", { path }));
  let where = backup.path;
  if (target !== undefined && isS3(target)) {
    const location = locationOf(target, options);
    const name = backupName(backup.info.time);
    await withProgress(io, `copying to ${target}`, () => location.put(name, backup.path));
    await openLocation(join(backup.path, ".."), {}).remove(name);
    where = `${target.replace(/\/+$/, "")}/${name}`;
  }
  const saved = { path: where, sizeBytes: backup.sizeBytes, ...backup.info };
  if (isDataFormat(options.output)) io.out(formatData(saved, options.output));
  else io.out(`saved ${saved.keys} keys at revision ${saved.revision} to ${where} (${formatBytes(saved.sizeBytes)})\n`);
}

export async function listSnapshots(io: Io, target: string | undefined, options: SnapshotOptions): Promise<void> {
  const location = locationOf(target ?? defaultFolder(options), options);
  const stored = await withProgress(io, `reading ${location.description}`, () => location.list());
  const names = backupNames(stored.map(({ name }) => name));
  const listed = names.map((name) => {
    const { sizeBytes } = stored.find((each) => each.name === name)!;
    return { name, time: timeOf(name), sizeBytes };
  });
  if (isDataFormat(options.output)) {
    io.out(formatData(listed, options.output));
  } else if (listed.length === 0) {
    io.error(`No backups in ${location.description}. Make one with "agent snapshot save".\n`);
  } else {
    const rows = listed.map(({ name, time, sizeBytes }) => [name, time, formatBytes(sizeBytes)]);
    io.out(formatTable(["NAME", "TIME", "SIZE"], rows));
  }
}

export async function verifySnapshot(io: Io, target: string, options: SnapshotOptions): Promise<void> {
  const { info, files, leases } = await readTarget(io, target, options);
  const verified = { ...info, leases: leases.length, files: files.size };
  if (isDataFormat(options.output)) {
    io.out(formatData(verified, options.output));
    return;
  }
  io.out(
    `${target} is complete: ${info.keys} keys at revision ${info.revision}, saved on node ${info.nodeName} ` +
      `at ${info.time} by kubun ${info.version}\n`,
  );
}

export async function restoreSnapshot(io: Io, target: string, options: SnapshotOptions): Promise<void> {
  const backup = await readTarget(io, target, options);
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const outcome = await withProgress(io, `restoring into ${dataDirectory}`, () =>
    restoreNode(backup, { dataDirectory, ...(options.nodeName ? { nodeName: options.nodeName } : {}) }),
  );
  if (isDataFormat(options.output)) {
    io.out(formatData(outcome, options.output));
    return;
  }
  io.out(
    `restored ${outcome.keys} keys, as of ${backup.info.time}, into ${dataDirectory}: a new cluster with one node.\n` +
      `Later writes are lost. Next:\n\n  agent up --data-dir ${dataDirectory}\n` +
      `  agent encryption import FILE --data-dir ${dataDirectory}   # for its Secrets: encryption.keys of an old server\n`,
  );
}

async function readTarget(io: Io, target: string, options: SnapshotOptions): Promise<Backup> {
  const { location, name } = splitTarget(isS3(target) ? target : resolve(target));
  try {
    return await withProgress(io, `reading ${target}`, () => locationOf(location, options).read(name, readBackup));
  } catch (error) {
    if (error instanceof BackupError)
      throw new BackupError(`${target} cannot be used: ${error.message}`, { cause: error });
    if ((error as NodeJS.ErrnoException).code === "ENOENT")
      throw new BackupError(`${target} does not exist; see "agent snapshot list"`);
    throw error;
  }
}

function locationOf(target: string, { s3Endpoint, s3Region }: SnapshotOptions): BackupLocation {
  if (!isS3(target)) return openLocation(resolve(target), {});
  if (!/^s3:\/\/[^/]+/.test(target)) throw new UsageError(`${target} names no bucket; write s3://bucket/prefix`);
  const settings = s3FromEnvironment({
    ...(s3Endpoint ? { endpoint: s3Endpoint } : {}),
    ...(s3Region ? { region: s3Region } : {}),
  });
  if (settings.accessKeyId === undefined || settings.secretAccessKey === undefined) {
    throw new UsageError("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to reach an S3 store");
  }
  return openLocation(target, settings);
}

function defaultFolder({ dataDir }: SnapshotOptions): string {
  return dataPaths(findDataDirectory({ dataDir })).backups;
}

/** If the target is a folder, the name of the file contains the time. */
function fileOf(target: string): string {
  const path = resolve(target);
  const isFolder = target.endsWith("/") || (statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false);
  return isFolder ? join(path, backupName(new Date().toISOString())) : path;
}

/** `kubun-20261201T150000Z.db` → `2026-12-01T15:00:00Z` */
function timeOf(name: string): string {
  return name.replace(/^kubun-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.db$/, "$1-$2-$3T$4:$5:$6Z");
}
