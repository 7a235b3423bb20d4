/** Serves a directory over version 2 of restic's REST backend protocol. restic can also open the directory directly. */
import { createHash, randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { link, open, readdir, rm, stat, statfs } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import pLimit from "p-limit";
import { type DiskReserve } from "#lib/base/index.ts";
import { findDiskShortage, makeDirectory, replaceFile, reservesOn, syncDirectory } from "#lib/base/io.ts";
import { pathsOnRemoteFileSystems } from "#lib/linux/io.ts";
import { matchesItsName } from "./cache.ts";
import type { KeepDamagedFiles, ListRepository, RepositoryAccess, ServedRepository, ServeRepository } from "./types.ts";

const listType = "application/vnd.x.restic.rest.v2";
const types = ["data", "index", "keys", "locks", "snapshots"];
const filePath = new RegExp(`^(?:config|(${types.join("|")})/([0-9a-f]{64}))$`);
/** Upper bound on the size of a restic pack file. */
const fileBytesMax = 256 * 2 ** 20;
/** Locks up to this size are accepted even when the disk is nearly full. */
const lockBytesMax = 4096;
const locksMax = 1_000;
/** Files in `uploads` that have not changed for this long were left by a killed process. */
const uploadMsMax = 60 * 60_000;

const answer = (status: number): Response => new Response(null, { status });

export const serveRepository: ServeRepository = async (request, path, repository) => {
  try {
    return await inTurn(repository.directory, () => route(request, path, repository));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return answer(404);
    if (code === "ENOSPC" || code === "EDQUOT") return answer(507);
    throw error;
  }
};

/** A repository without a config file or keys cannot be opened, so it is reported as having no snapshots. */
export const listRepository: ListRepository = (directory) =>
  inTurn(directory, async () => {
    const noneIfMissing = (error: NodeJS.ErrnoException): string[] => {
      if (error.code === "ENOENT" || error.code === "ENOTDIR") return [];
      throw error;
    };
    const filesOf = async (type: string) =>
      (await filesBelow(join(directory, type)).catch(noneIfMissing))
        .map((path) => basename(path))
        .filter((name) => /[0-9a-f]{64}$/.test(name));
    const hasConfig = (await readdir(directory).catch(noneIfMissing)).includes("config");
    if (!hasConfig || (await filesOf("keys")).length === 0) return { snapshotIds: [] };
    const dataFileCount = (await filesOf("data")).length + (await filesOf("index")).length;
    return { snapshotIds: await filesOf("snapshots"), dataFileCount };
  });

/** Returns what a repository, which need not exist, can grow by before pods are evicted, or undefined if that is unknown. */
export async function repositoryFreeBytes(
  directory: string,
  reserves: readonly DiskReserve[],
): Promise<number | undefined> {
  const disk = await inTurn(directory, () => statfs(directory)).catch(() => undefined);
  if (disk === undefined) return directory === "/" ? undefined : repositoryFreeBytes(dirname(directory), reserves);
  // Some FUSE file systems report no size.
  if (disk.blocks === 0) return undefined;
  const reservedBytes = Math.max(0, ...reservesOn(disk, reserves).map(({ bytes }) => bytes));
  return Math.max(0, disk.bavail * disk.bsize - reservedBytes);
}

export const keepDamagedFiles: KeepDamagedFiles = (directory, files, action) =>
  inTurn(directory, async () => {
    for (const type of ["data", "index", "snapshots"]) {
      const isNamed = (path: string) => files.some((file) => file.type === type && basename(path).startsWith(file.id));
      for (const path of (await filesBelow(join(directory, type))).filter(isNamed)) {
        if (await matchesItsName(path)) continue;

        const kept = join(directory, "damaged", type);
        await makeDirectory(kept);
        await replaceFile(join(kept, basename(path)), createReadStream(path));
        if (action === "copy") continue;
        await rm(path);
        await syncDirectory(dirname(path));
      }
    }
  });

const shareTurn = pLimit(1);

const isOnShare = async (path: string): Promise<boolean> => (await pathsOnRemoteFileSystems([path])).length > 0;

/**
 * Runs one request at a time on network shares, so that a share that hangs cannot block the whole thread pool. `work`
 * must make no synchronous call on the share.
 */
async function inTurn<T>(directory: string, work: () => Promise<T>): Promise<T> {
  return (await isOnShare(directory)) ? shareTurn(work) : work();
}

/** Reads one directory at a time. A recursive `readdir` would occupy every thread of the pool. */
async function filesBelow(directory: string): Promise<string[]> {
  const groups: string[][] = [];
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) groups.push(await filesBelow(path));
    else if (entry.isFile()) groups.push([path]);
  }
  return groups.flat();
}

async function route(request: Request, path: string, repository: ServedRepository): Promise<Response> {
  const { directory, access } = repository;
  const { method } = request;
  if (path === "" && method === "POST") return access === "full" ? create(directory) : answer(403);
  if (method === "GET" && types.some((type) => path === `${type}/`)) return list(join(directory, path));
  const [whole, type = "config", name] = filePath.exec(path) ?? [];
  if (whole === undefined) return answer(404);
  const file = join(directory, type === "data" ? `data/${name!.slice(0, 2)}/${name}` : path);
  if (method === "GET" || method === "HEAD") return read(request, file);
  if (!mayChange(access, method, type)) return answer(403);
  if (method === "POST") return write(request, { file, type, name }, repository);
  // restic removes an index before the packs that it references, and relies on that order.
  await rm(file, { force: true });
  await syncDirectory(dirname(file));
  return answer(200);
}

function mayChange(access: RepositoryAccess, method: string, type: string): boolean {
  if (access === "read" || (method !== "POST" && method !== "DELETE")) return false;
  return access === "full" || type === "locks" || (method === "POST" && type !== "keys" && type !== "config");
}

async function create(directory: string): Promise<Response> {
  for (const type of types) await makeDirectory(join(directory, type));
  return answer(200);
}

async function list(directory: string): Promise<Response> {
  const files: { name: string; size: number }[] = [];
  for (const path of await filesBelow(directory)) {
    // A lock may be removed concurrently.
    const found = await stat(path).catch(() => undefined);
    if (found) files.push({ name: basename(path), size: found.size });
  }
  return Response.json(files, { headers: { "Content-Type": listType } });
}

async function read({ method, headers }: Request, file: string): Promise<Response> {
  const { size } = await stat(file);
  const [range, first = "0", last = ""] = /^bytes=(\d+)-(\d*)$/.exec(headers.get("Range") ?? "") ?? [];
  const start = Number(first);
  const end = last === "" ? size : Math.min(size, Number(last) + 1);
  if (start > end || end - start > fileBytesMax) return answer(416);
  const part = Bun.file(file).slice(start, end);
  // A stream would read after the request's turn has ended.
  const readBody = async () => ((await isOnShare(file)) ? part.bytes() : part.stream());
  return new Response(method === "HEAD" ? null : await readBody(), {
    status: range ? 206 : 200,
    headers: {
      "Content-Length": String(end - start),
      ...(range && { "Content-Range": `bytes ${start}-${end - 1}/${size}` }),
    },
  });
}

interface Upload {
  readonly file: string;
  readonly type: string;
  /** The content digest, or undefined for the config file, which is the only file not named by its digest. */
  readonly name: string | undefined;
}

async function write(request: Request, { file, type, name }: Upload, repository: ServedRepository): Promise<Response> {
  const bytes = Number(request.headers.get("Content-Length") ?? NaN);
  if (!(bytes <= (type === "locks" ? lockBytesMax : fileBytesMax))) return answer(413);
  if (!(await hasSpace(repository, type, bytes))) {
    // Drain the body. Otherwise the client would see a broken connection instead of the status code.
    for await (const _ of request.body ?? []);
    return answer(507);
  }
  const uploads = join(repository.directory, "uploads");
  await makeDirectory(uploads);
  if (type === "locks") await removeStaleUploads(uploads);
  const upload = join(uploads, randomUUID());
  try {
    const digest = await receive(request, upload);
    if (name !== undefined && digest !== name) return answer(400);
    await makeDirectory(dirname(file));
    await link(upload, file);
    await syncDirectory(dirname(file));
    return answer(200);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    return answer(name === undefined ? 403 : 200);
  } finally {
    await rm(upload, { force: true });
  }
}

/** Writes the body to `path`, syncs it, and returns its SHA-256. */
async function receive({ body }: Request, path: string): Promise<string> {
  await using file = await open(path, "wx", 0o600);
  const hash = createHash("sha256");
  for await (const chunk of body ?? []) {
    hash.update(chunk);
    await file.writeFile(chunk);
  }
  await file.sync();
  return hash.digest("hex");
}

async function hasSpace({ directory, access, diskReserves = [] }: ServedRepository, type: string, bytes: number) {
  if (type === "locks") return (await readdir(join(directory, type))).length < locksMax;
  // A full share evicts no pod, and fails the write by itself.
  if (await isOnShare(directory)) return true;
  // Pruning frees space, but must be able to write its new index first.
  const isPruning = access === "full";
  const reserves = isPruning && type !== "data" ? [] : diskReserves;
  return findDiskShortage(directory, reserves, { bytes, marginShare: isPruning ? 0.25 : 1 }) === undefined;
}

async function removeStaleUploads(uploads: string): Promise<void> {
  for (const path of (await readdir(uploads)).map((name) => join(uploads, name))) {
    const { mtimeMs = Infinity } = (await stat(path).catch(() => undefined)) ?? {};
    if (mtimeMs < Date.now() - uploadMsMax) await rm(path, { force: true });
  }
}
