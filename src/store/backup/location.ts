/** Where backups lie: a folder, or a bucket of an S3-compatible store. */
import { createReadStream } from "node:fs";
import { mkdir, mkdtemp, open, readdir, rename, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { RandomAccess } from "#store/etcd/index.ts";

export interface StoredBackup {
  readonly name: string;
  readonly sizeBytes: number;
}

export interface BackupLocation {
  /** The description is a folder's path, or `s3://bucket/prefix`. */
  readonly description: string;
  list(): Promise<readonly StoredBackup[]>;
  /** Copies the local file `path`. The copy gets its name when it is complete. */
  put(name: string, path: string): Promise<void>;
  /** Calls `use` with the file. Files of S3 are downloaded first. */
  read<T>(name: string, use: (file: RandomAccess) => Promise<T>): Promise<T>;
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

export function openLocation(target: string, s3: S3Settings): BackupLocation {
  return isS3(target) ? s3Location(target, s3) : folder(target);
}

/** Splits `place/name` into its two parts. */
export function splitTarget(target: string): { readonly location: string; readonly name: string } {
  if (!isS3(target)) return { location: dirname(target), name: basename(target) };
  const at = target.lastIndexOf("/");
  return { location: target.slice(0, at), name: target.slice(at + 1) };
}

/** Writes the file under another name, syncs it, and renames it. Resolves with the size. */
export async function writeFileDurably(path: string, chunks: Iterable<Uint8Array>): Promise<number> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const aside = `${path}.tmp`;
  const file = await open(aside, "w", 0o600);
  let sizeBytes = 0;
  try {
    for (const chunk of chunks) {
      await file.write(chunk);
      sizeBytes += chunk.length;
    }
    await file.sync();
  } catch (error) {
    await rm(aside, { force: true });
    throw error;
  } finally {
    await file.close();
  }
  await rename(aside, path);
  const directory = await open(dirname(path), "r");
  await directory.sync().finally(() => directory.close());
  return sizeBytes;
}

async function readLocal<T>(path: string, use: (file: RandomAccess) => Promise<T>): Promise<T> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    return await use({
      sizeBytes: size,
      async read(offset, length) {
        const bytes = new Uint8Array(length);
        const { bytesRead } = await file.read(bytes, 0, length, offset);
        if (bytesRead < length) throw new Error(`${path} ends before it should`);
        return bytes;
      },
    });
  } finally {
    await file.close();
  }
}

function folder(path: string): BackupLocation {
  return {
    description: path,
    async list() {
      const names = await readdir(path).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return [];
        throw error;
      });
      const files = await Promise.all(names.map(async (name) => ({ name, stats: await stat(join(path, name)) })));
      return files.filter(({ stats }) => stats.isFile()).map(({ name, stats }) => ({ name, sizeBytes: stats.size }));
    },
    async put(name, from) {
      const to = join(path, name);
      if (to !== from) await writeFileDurably(to, await chunksOf(from));
    },
    read: (name, use) => readLocal(join(path, name), use),
    remove: (name) => rm(join(path, name)),
  };
}

async function chunksOf(path: string): Promise<Iterable<Uint8Array>> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of createReadStream(path)) chunks.push(chunk as Uint8Array);
  return chunks;
}

function s3Location(target: string, settings: S3Settings): BackupLocation {
  const [bucket = "", ...rest] = target.slice(s3Scheme.length).split("/");
  const prefix = rest.filter((part) => part !== "").join("/");
  const keyOf = (name: string): string => (prefix === "" ? name : `${prefix}/${name}`);
  const client = new Bun.S3Client({ bucket, ...settings });
  return {
    description: target,
    async list() {
      const found: StoredBackup[] = [];
      for (let token: string | undefined, more = true; more;) {
        const page: Bun.S3ListObjectsResponse = await client.list({
          ...(prefix === "" ? {} : { prefix: `${prefix}/` }),
          ...(token === undefined ? {} : { continuationToken: token }),
        });
        for (const { key, size } of page.contents ?? []) {
          const name = key.slice(prefix === "" ? 0 : prefix.length + 1);
          if (!name.includes("/")) found.push({ name, sizeBytes: size ?? 0 });
        }
        token = page.nextContinuationToken;
        more = page.isTruncated === true && token !== undefined;
      }
      return found;
    },
    async put(name, from) {
      await client.write(keyOf(name), Bun.file(from));
    },
    async read(name, use) {
      const directory = await mkdtemp(join(tmpdir(), "kubun-backup-"));
      try {
        const path = join(directory, name);
        await Bun.write(path, client.file(keyOf(name)));
        return await readLocal(path, use);
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    },
    remove: (name) => client.delete(keyOf(name)),
  };
}
