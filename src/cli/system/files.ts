/** Reads the files and URLs given as arguments. */
import { createReadStream, readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { PathNotFoundError, UsageError } from "../errors.ts";
import type { Files } from "../terminal/io.ts";

export const systemFiles: Files = {
  manifestsAt: async (path, isRecursive) => (isUrl(path) ? [path] : expandPath(path, isRecursive)),
  async readText(path, signal) {
    if (isUrl(path)) return download(path, signal);
    if (!statSync(path, { throwIfNoEntry: false })) throw new PathNotFoundError(path);
    return Bun.file(path).text();
  },
  async filesAt(path) {
    if (!statOf(path).isDirectory()) return [path];
    const paths = readdirSync(path).map((name) => join(path, name));
    return paths.filter((each) => statSync(each, { throwIfNoEntry: false })?.isFile()).toSorted();
  },
  async readBytes(path) {
    if (statOf(path).isDirectory()) throw new UsageError(`${path} is a directory; specify a file`);
    const chunks: Buffer[] = [];
    let length = 0;
    // A pipe or a device has no size, and may never end.
    for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > dataBytesMax)
        throw new UsageError(`${path} is larger than 1 MiB, the limit for a ConfigMap or Secret; use a volume`);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  },
};

const dataBytesMax = 1024 * 1024;

function statOf(path: string): Stats {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat) throw new PathNotFoundError(path);
  return stat;
}

async function download(url: string, signal: AbortSignal): Promise<string> {
  const response = await fetch(url, { signal }).catch((error: Error) => {
    throw new UsageError(`${url} cannot be read: ${error.message}; check the URL`, { cause: error });
  });
  if (response.ok) return response.text();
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
