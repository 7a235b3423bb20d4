/** Snapshot locations: a directory or an S3-compatible bucket. */
import { randomBytes } from "node:crypto";
import { createReadStream, lstatSync } from "node:fs";
import { mkdtemp, open, readdir, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { RandomAccessFile } from "#store/etcd/index.ts";
import { replaceFile, syncDirectory } from "#lib/base/io.ts";
import { codeOf, toDirectorySnapshotError, toS3SnapshotError } from "./causes.ts";
import { S3Bucket, type S3Settings } from "./s3-bucket.ts";

export interface StoredSnapshot {
  readonly name: string;
  readonly sizeBytes: number;
}

export interface SnapshotLocation {
  /** A directory path, or `s3://bucket/prefix`. */
  readonly description: string;
  list(): Promise<readonly StoredSnapshot[]>;
  /** Returns undefined if there is no such file. */
  sizeOf(name: string): Promise<number | undefined>;
  /** Copies the local file `path`. The copy appears under `name` only when complete. Throws if the name is taken. */
  put(name: string, path: string): Promise<void>;
  /** Calls `use` with the file. S3 objects are downloaded first. */
  read<T>(name: string, use: (file: RandomAccessFile) => Promise<T>): Promise<T>;
  remove(name: string): Promise<void>;
}

const s3Scheme = "s3://";

export function isS3(target: string): boolean {
  return target.startsWith(s3Scheme);
}

export function openSnapshotLocation(target: string, s3: S3Settings): SnapshotLocation {
  return isS3(target) ? s3Location(target, s3) : directoryLocation(target);
}

/** Splits `location/name` into its two parts. */
export function splitSnapshotPath(target: string): { readonly location: string; readonly name: string } {
  if (!isS3(target)) return { location: dirname(target), name: basename(target) };
  const at = target.lastIndexOf("/");
  return { location: target.slice(0, at), name: target.slice(at + 1) };
}

/**
 * Writes a file to a user-specified path and returns its size in bytes. Replaces an existing file only with
 * `mayReplace`. Errors include a remedy.
 */
export async function writeFileDurably(
  path: string,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  { mayReplace = false } = {},
): Promise<number> {
  // Use a random name, because the user's directory may already contain a file with the default temporary name.
  const temporary = `${path}.${randomBytes(4).toString("hex")}.tmp`;
  try {
    refuseExisting(path, { mayReplace });
    return await replaceFile(path, chunks, { temporary, isExclusive: !mayReplace });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") refuseExisting(path, { mayReplace });
    throw toDirectorySnapshotError(dirname(path), error);
  }
}

/** Throws if `path` exists, unless it is a regular file that may be replaced. */
function refuseExisting(path: string, { mayReplace }: { readonly mayReplace: boolean }): void {
  const existing = lstatSync(path, { throwIfNoEntry: false });
  if (existing === undefined || (mayReplace && existing.isFile())) return;
  const advice = existing.isFile() ? "name another file, or pass --force to replace it" : "name a regular file";
  throw new Error(`${path} exists; ${advice}`);
}

async function readLocal<T>(path: string, use: (file: RandomAccessFile) => Promise<T>): Promise<T> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    return await use({
      sizeBytes: size,
      async read(offset, length) {
        const bytes = new Uint8Array(length);
        const { bytesRead } = await file.read(bytes, 0, length, offset);
        if (bytesRead < length) throw new Error(`${path} is truncated`);
        return bytes;
      },
    });
  } finally {
    await file.close();
  }
}

function directoryLocation(path: string): SnapshotLocation {
  const sizeOf = async (name: string): Promise<number | undefined> => {
    const stats = await stat(join(path, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
    return stats?.isFile() ? stats.size : undefined;
  };
  return {
    description: path,
    async list() {
      const names = await readdir(path).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return [];
        throw error;
      });
      const files = await Promise.all(names.map(async (name) => ({ name, sizeBytes: await sizeOf(name) })));
      return files.flatMap(({ name, sizeBytes }) => (sizeBytes === undefined ? [] : [{ name, sizeBytes }]));
    },
    sizeOf,
    put: async (name, from) => {
      await writeFileDurably(join(path, name), createReadStream(from));
    },
    read: (name, use) => readLocal(join(path, name), use),
    async remove(name) {
      await rm(join(path, name));
      await syncDirectory(path);
    },
  };
}

function s3Location(target: string, settings: S3Settings): SnapshotLocation {
  const [bucket = "", ...rest] = target.slice(s3Scheme.length).split("/");
  const prefix = rest.filter((part) => part !== "").join("/");
  const keyOf = (name: string): string => (prefix === "" ? name : `${prefix}/${name}`);
  const client = new S3Bucket(bucket, settings);
  const explained = async <T>(request: () => Promise<T>): Promise<T> => {
    try {
      return await request();
    } catch (error) {
      throw toS3SnapshotError({ target, endpoint: settings.endpoint }, error);
    }
  };
  /** Lists the files whose names begin with `start`. Unlike a HEAD request, a failed list request reports its cause. */
  const list = async (start: string): Promise<readonly StoredSnapshot[]> =>
    (await explained(() => Array.fromAsync(client.list(keyOf(start)))))
      .map(({ key, sizeBytes }) => ({ name: key.slice(keyOf("").length), sizeBytes }))
      .filter(({ name }) => !name.includes("/"));
  const sizeOf = async (name: string) => (await list(name)).find((each) => each.name === name)?.sizeBytes;
  return {
    description: target,
    list: () => list(""),
    sizeOf,
    async put(name, from) {
      const file = Bun.file(from);
      // Write-only credentials cannot list.
      const listedSize = (otherwise: number | undefined) =>
        sizeOf(name).catch((error: Error) =>
          codeOf(error.cause) === "AccessDenied" ? otherwise : Promise.reject(error),
        );
      if ((await listedSize(undefined)) !== undefined)
        throw new Error(`${target} has a file ${name} already; try again`);
      await explained(() => client.put(keyOf(name), file));
      if ((await listedSize(file.size)) !== file.size)
        throw new Error(`${target} has accepted ${name}, but has not stored it; check that the endpoint is the S3 API`);
    },
    async read(name, use) {
      const directory = await mkdtemp(join(tmpdir(), "kubun-backup-"));
      try {
        const path = join(directory, name);
        await explained(async () => writeFile(path, (await client.get(keyOf(name))).body ?? ""));
        return await readLocal(path, use);
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    },
    async remove(name) {
      await explained(() => client.delete(keyOf(name)));
      if ((await sizeOf(name)) !== undefined) throw new Error(`${target} still has ${name} after its deletion`);
    },
  };
}
