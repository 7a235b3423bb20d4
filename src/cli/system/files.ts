/** Reads the files and URLs given as arguments. */
import { readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { download } from "#lib/base/io.ts";
import { decodeText } from "#lib/base/index.ts";
import { PathNotFoundError, UsageError } from "../errors.ts";
import type { Files } from "../terminal/io.ts";

export const systemFiles: Files = {
  manifestsAt: async (path, isRecursive) => (isUrl(path) ? [path] : expandPath(path, isRecursive)),
  async readText(path, signal) {
    return readStreamText(path, isUrl(path) ? await openDownload(path, signal) : openFile(path));
  },
  async filesAt(path) {
    if (!statOf(path).isDirectory()) return [path];
    const paths = readdirSync(path).map((name) => join(path, name));
    return paths.filter((each) => statSync(each, { throwIfNoEntry: false })?.isFile()).toSorted();
  },
  readBytes: async (path) =>
    readAtMost(
      openFile(path),
      2 ** 20,
      `${path} is larger than 1 MiB, the limit for a ConfigMap or Secret; use a volume`,
    ),
};

const textMebibytesMax = 64;

export async function readStreamText(source: string, stream: AsyncIterable<Uint8Array>): Promise<string> {
  const refusal = `${source} is larger than ${textMebibytesMax} MiB; split it`;
  return decodeText(await readAtMost(stream, textMebibytesMax * 2 ** 20, refusal), source);
}

/** A pipe or a device has no size, and may never end. */
async function readAtMost(stream: AsyncIterable<Uint8Array>, bytesMax: number, refusal: string): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytesMax) throw new UsageError(refusal);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function openFile(path: string): AsyncIterable<Uint8Array> {
  if (statOf(path).isDirectory()) throw new UsageError(`${path} is a directory; specify a file`);
  return Bun.file(path).stream();
}

function statOf(path: string): Stats {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat) throw new PathNotFoundError(path);
  return stat;
}

async function openDownload(url: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const response = await download(url, signal).catch((error: Error) => {
    throw new UsageError(`${url} cannot be read: ${error.message}; check the URL`, { cause: error });
  });
  if (response.ok) return response.body ?? new Blob([]).stream();
  throw new UsageError(`${url}: the server returned ${response.status} ${response.statusText}; check the URL`);
}

function expandPath(path: string, isRecursive: boolean): readonly string[] {
  if (!statOf(path).isDirectory()) return [path];
  const entries = readdirSync(path, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
  return entries.flatMap((entry) => {
    const inner = join(path, entry.name);
    if (entry.isDirectory()) return isRecursive ? expandPath(inner, true) : [];
    return /\.(json|ya?ml)$/.test(entry.name) ? [inner] : [];
  });
}

const isUrl = (path: string): boolean => /^https?:\/\//.test(path);
