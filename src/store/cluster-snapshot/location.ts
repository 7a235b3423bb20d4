/** Snapshot locations: a directory or an S3-compatible bucket. */
import { randomBytes } from "node:crypto";
import { createReadStream, lstatSync } from "node:fs";
import { mkdtemp, open, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { RandomAccessFile } from "#store/etcd/index.ts";
import { replaceFile, syncDirectory } from "#lib/base/io.ts";
import { toDirectorySnapshotError, toS3SnapshotError } from "./causes.ts";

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

export interface S3Settings {
  readonly endpoint?: string;
  readonly region?: string;
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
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
  const client = new Bun.S3Client({ bucket, ...settings });
  const explained = async <T>(request: () => Promise<T>): Promise<T> => {
    try {
      return await request();
    } catch (error) {
      throw toS3SnapshotError({ target, endpoint: settings.endpoint }, error);
    }
  };
  /** Lists the files whose names begin with `start`. Unlike a HEAD request, a failed list request reports its cause. */
  const list = async (start: string): Promise<readonly StoredSnapshot[]> => {
    const found: StoredSnapshot[] = [];
    for (let token: string | undefined, more = true; more;) {
      const query = { ...(keyOf(start) && { prefix: keyOf(start) }), ...(token && { continuationToken: token }) };
      const page: Bun.S3ListObjectsResponse = await explained(() => client.list(query));
      for (const { key, size } of page.contents ?? []) {
        const name = key.slice(keyOf("").length);
        if (!name.includes("/")) found.push({ name, sizeBytes: size ?? 0 });
      }
      token = page.nextContinuationToken;
      more = page.isTruncated === true && token !== undefined;
    }
    return found;
  };
  const sizeOf = async (name: string) => (await list(name)).find((each) => each.name === name)?.sizeBytes;
  return {
    description: target,
    list: () => list(""),
    sizeOf,
    async put(name, from) {
      // Write-only credentials cannot list. Any other failure will recur in the upload.
      const existingBytes = await sizeOf(name).catch(() => undefined);
      if (existingBytes !== undefined) throw new Error(`${target} has a file ${name} already; try again`);
      await explained(() => client.write(keyOf(name), Bun.file(from)));
      // A login page also answers with 200. Only a store that refuses to list is taken at its word.
      const storedBytes = await sizeOf(name).catch((error: Error) =>
        (error.cause as { code?: string }).code === "AccessDenied" ? Bun.file(from).size : undefined,
      );
      if (storedBytes !== Bun.file(from).size)
        throw new Error(
          `${target} has not stored ${name}, although it accepted it; check that the endpoint is the S3 API`,
        );
    },
    async read(name, use) {
      const directory = await mkdtemp(join(tmpdir(), "kubun-backup-"));
      try {
        const path = join(directory, name);
        await explained(() => Bun.write(path, client.file(keyOf(name))));
        return await readLocal(path, use);
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    },
    remove: (name) => explained(() => client.delete(keyOf(name))),
  };
}
