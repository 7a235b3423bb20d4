/**
 * Reads and writes web assets in a directory, which may be embedded in the binary:
 *
 * ```
 * <name>/index.json    a WebAssetIndex
 * <name>/<hash>        a body, and <hash>.br if Brotli makes it smaller
 * ```
 */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { webAssetResponseFor } from "./response.ts";
import { DownloadLimiter } from "./downloads.ts";
import type { WebAssets, WebAssetIndex, StoredFile } from "./types.ts";

/** Returns undefined if the assets were not built. */
export type ServeWebAssets = (request: Request, url: URL) => Promise<Response | undefined>;

const downloadsMax = 500;

/** Reads the index on the first request. Bodies are never kept in memory. */
export function openWebAssets(directory: string): ServeWebAssets {
  let index: WebAssetIndex | undefined;
  const downloads = new DownloadLimiter(downloadsMax);
  return async ({ method, headers }, url) => {
    index ??= await readIndex(directory);
    if (index === undefined) return undefined;
    const { body, ...head } = webAssetResponseFor(index, { method, url, headers });
    if (body === undefined) return new Response(null, head);
    if ("text" in body) return new Response(body.text, head);
    const file = Bun.file(join(directory, body.file));
    const response = new Response(method === "HEAD" ? null : downloads.stream(file), head);
    response.headers.set("content-length", String(file.size));
    return response;
  };
}

async function readIndex(directory: string): Promise<WebAssetIndex | undefined> {
  const file = Bun.file(join(directory, "index.json"));
  return (await file.exists()) ? ((await file.json()) as WebAssetIndex) : undefined;
}

/** Replaces the contents of `directory`. */
export async function writeWebAssets(directory: string, { files, ...rest }: WebAssets): Promise<void> {
  if (rest.fallback && !files.has(rest.fallback.file))
    throw new Error(`the web assets have no file ${rest.fallback.file}`);
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  const stored = await Promise.all(
    [...files].map(async ([path, content]) => [path, await writeBody(directory, path, Buffer.from(content))] as const),
  );
  const index: WebAssetIndex = { ...rest, files: Object.fromEntries(stored) };
  await Bun.write(join(directory, "index.json"), JSON.stringify(index));
}

/** Brotli's highest quality, 11, saves another tenth and takes ten times as long. */
const brotliQuality = 9;

async function writeBody(directory: string, path: string, content: Buffer): Promise<StoredFile> {
  // Imported lazily so that servers do not load zlib. Only the build compresses.
  const { brotliCompressSync, constants } = await import("node:zlib");
  const hash = Bun.SHA256.hash(content, "hex").slice(0, 24);
  const compressed = brotliCompressSync(content, { params: { [constants.BROTLI_PARAM_QUALITY]: brotliQuality } });
  const isCompressed = compressed.length < content.length * 0.9;
  await Bun.write(join(directory, hash), content);
  if (isCompressed) await Bun.write(join(directory, `${hash}.br`), compressed);
  return { hash, type: Bun.file(path).type, isCompressed };
}
