/** Image archives: what `docker save` writes, and OCI layouts. */
import { closeSync, createReadStream, createWriteStream, openSync, readSync, rmSync } from "node:fs";
import { join, posix } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import type { DiskGuard } from "#lib/base/index.ts";
import { createDiskGuard, guardChunks } from "#lib/base/io.ts";
import { RuntimeError } from "../types.ts";
import { digestOf } from "./digest.ts";
import { digestMismatch, layoutPathOf, type ParsedManifest, parseManifest } from "./manifest.ts";
import { normalizeImageName } from "./reference.ts";
import { applyExtensions, blockBytes, cString, paddedSize, parseHeader, parsePax } from "#lib/tar/index.ts";

export interface ArchivedImage {
  readonly names: readonly string[];
  readonly manifest: ArchivedManifest;
}

/** `text` is empty for an image that only Docker's `manifest.json` describes. */
export type ArchivedManifest = ParsedManifest & { readonly text: string };

/** An entry of Docker's `manifest.json`. `Config` and `Layers` are paths in the archive. */
interface DockerImage {
  readonly Config: string;
  readonly RepoTags: readonly string[] | null;
  readonly Layers: readonly string[];
}

interface ArchiveEntry {
  readonly offset: number;
  readonly size: number;
}

const documentBytesMax = 8 * 1024 * 1024;

export class ImageArchive implements Disposable {
  readonly #path: string;
  readonly #temporary: string;
  readonly #entries: ReadonlyMap<string, ArchiveEntry>;
  /** Maps digests to paths for Docker archives, whose manifest names layers only by path. */
  readonly #aliases = new Map<string, string>();

  private constructor(path: string, temporary: string) {
    this.#path = path;
    this.#temporary = temporary;
    this.#entries = indexEntries(path);
  }

  /** `temporary` is an empty directory for the inflated copy of a compressed archive. */
  static async open(path: string, temporary: string, guard = createDiskGuard(temporary, [])): Promise<ImageArchive> {
    try {
      const plain = isGzip(path) ? await inflate(path, join(temporary, "archive.tar"), guard) : path;
      return new ImageArchive(plain, temporary);
    } catch (error) {
      rmSync(temporary, { recursive: true, force: true });
      if (error instanceof RangeError) throw malformed(error.message);
      throw error;
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.#temporary, { recursive: true, force: true });
  }

  /**
   * Returns the images. One malformed image in Docker's `manifest.json` makes the whole call fail. `isLayout` reads
   * only the OCI layout.
   */
  async images({ isLayout = false } = {}): Promise<readonly ArchivedImage[]> {
    if (this.#entries.has("manifest.json") && !isLayout) return this.#dockerImages();
    if (this.#entries.has("index.json")) return this.#layoutImages();
    throw malformed("neither manifest.json nor index.json is in the archive");
  }

  has(digest: string): boolean {
    return this.#entries.has(this.#blobPath(digest));
  }

  /** Returns a manifest or an index. Throws if it does not have this digest. */
  async manifest(digest: string): Promise<ArchivedManifest> {
    const text = (await this.#document(this.#blobPath(digest))).toString();
    if (digestOf(text) !== digest) throw digestMismatch(digest, digestOf(text));
    return { ...parseManifest(text), text };
  }

  /** Returns the first bytes of a blob, which tell its compression. */
  head(digest: string): Promise<Uint8Array> {
    const { offset, size } = this.#entry(this.#blobPath(digest));
    return Bun.file(this.#path)
      .slice(offset, offset + Math.min(size, 4))
      .bytes();
  }

  blob(digest: string): ReadableStream<Uint8Array> {
    return readRange(this.#path, this.#entry(this.#blobPath(digest)));
  }

  async #layoutImages(): Promise<readonly ArchivedImage[]> {
    const index = parseManifest((await this.#document("index.json")).toString());
    if (index.type !== "index") throw malformed("index.json is not an image index");
    return Promise.all(
      index.manifests.map(async ({ digest, annotations }) => {
        // The annotation holds a bare tag or a full name, depending on the tool. A bare tag names no image.
        const candidates = [
          annotations["io.containerd.image.name"],
          annotations["org.opencontainers.image.ref.name"],
        ].filter((name) => name?.includes("/") || name?.includes(":"));
        return { names: candidates.slice(0, 1) as string[], manifest: await this.manifest(digest) };
      }),
    );
  }

  /** Returns the layout's image manifests, without its indexes. Docker's archives may have no layout, or a broken one. */
  async #layoutManifests(): Promise<readonly ArchivedImage[]> {
    try {
      const images = await Promise.all((await this.#layoutImages()).map((image) => this.#platformsOf(image)));
      return images.flat();
    } catch (error) {
      if (error instanceof RuntimeError) return [];
      throw error;
    }
  }

  async #platformsOf({ names, manifest }: ArchivedImage): Promise<readonly ArchivedImage[]> {
    if (manifest.type === "manifest") return [{ names, manifest }];
    const present = new Set(manifest.manifests.map(({ digest }) => digest).filter((digest) => this.has(digest)));
    return Promise.all(Array.from(present, async (digest) => ({ names, manifest: await this.manifest(digest) })));
  }

  async #dockerImages(): Promise<readonly ArchivedImage[]> {
    const entries = JSON.parse((await this.#document("manifest.json")).toString()) as readonly DockerImage[];
    const originals = await this.#layoutManifests();
    return Promise.all(
      entries.map(async (entry) => {
        const original = findOriginal(entry, originals);
        if (original) return original;

        const bytes = await this.#document(entry.Config);
        const configDigest = digestOf(bytes);
        this.#aliases.set(configDigest, entry.Config);
        const diffIds = (JSON.parse(bytes.toString()) as { rootfs: { diff_ids: string[] } }).rootfs.diff_ids;
        const layers = entry.Layers.map((path, index) => {
          const digest = diffIds[index] ?? "";
          this.#aliases.set(digest, path);
          return { mediaType: "", digest, size: 0, annotations: {} };
        });
        const config = { mediaType: "", digest: configDigest, size: bytes.byteLength, annotations: {} };
        return {
          names: entry.RepoTags ?? [],
          manifest: { type: "manifest" as const, manifest: { config, layers }, text: "" },
        };
      }),
    );
  }

  #blobPath(digest: string): string {
    return this.#aliases.get(digest) ?? layoutPathOf(digest);
  }

  #entry(path: string): ArchiveEntry {
    const found = this.#entries.get(path);
    if (!found) throw malformed(`${path} is missing`);
    return found;
  }

  async #document(path: string): Promise<Buffer> {
    const { offset, size } = this.#entry(path);
    if (size > documentBytesMax) throw malformed(`${path} is too large`);
    return Buffer.from(
      await Bun.file(this.#path)
        .slice(offset, offset + size)
        .arrayBuffer(),
    );
  }
}

/** Returns the image with its manifest from the layout, if the layout has one for exactly these files. */
function findOriginal(
  { Config, RepoTags, Layers }: DockerImage,
  layout: readonly ArchivedImage[],
): ArchivedImage | undefined {
  const candidates = layout.filter(
    ({ manifest: parsed }) =>
      parsed.type === "manifest" &&
      [parsed.manifest.config, ...parsed.manifest.layers].map(({ digest }) => layoutPathOf(digest)).join() ===
        [Config, ...Layers].join(),
  );
  const tags = RepoTags ?? [];
  const tag = normalizeImageName(tags[0] ?? "") ?? "";
  const found = candidates.find(({ names }) => names.includes(tag)) ?? candidates[0];
  if (found === undefined) return undefined;

  // Docker's list cannot hold a name with a digest.
  const digestNames = found.names.filter((name) => name.endsWith(`@${digestOf(found.manifest.text)}`));
  return { names: tags.length > 0 ? tags : digestNames, manifest: found.manifest };
}

/** Reads a part of a file. With Bun 1.4.5, a process whose stdin is a slice of a Bun.file gets the whole file. */
function readRange(path: string, { offset, size }: ArchiveEntry): ReadableStream<Uint8Array> {
  const fd = openSync(path, "r");
  let position = offset;
  return new ReadableStream({
    pull(controller) {
      const buffer = Buffer.alloc(Math.min(chunkBytes, offset + size - position));
      const length = readSync(fd, buffer, 0, buffer.byteLength, position);
      if (length === 0) {
        closeSync(fd);
        controller.close();
        return;
      }
      position += length;
      controller.enqueue(buffer.subarray(0, length));
    },
    cancel: () => closeSync(fd),
  });
}

const chunkBytes = 256 * 1024;

/** Reads headers only. */
function indexEntries(path: string): ReadonlyMap<string, ArchiveEntry> {
  const entries = new Map<string, ArchiveEntry>();
  const links: [string, string][] = [];
  const fd = openSync(path, "r");
  try {
    const read = (offset: number, length: number) => {
      const buffer = Buffer.alloc(length);
      return readSync(fd, buffer, 0, length, offset) === length ? buffer : undefined;
    };
    let pax: ReadonlyMap<string, Uint8Array> = new Map();
    let gnuName: string | undefined;
    let gnuLink: string | undefined;
    for (let offset = 0; ;) {
      const block = read(offset, blockBytes);
      const header = block && parseHeader(block);
      if (!block || !header) break;
      const content = offset + blockBytes;
      offset = content + paddedSize(header.size);
      if (header.type === "pax") pax = parsePax(read(content, header.size) ?? Buffer.alloc(0));
      else if (header.type === "gnuName") gnuName = cString(read(content, header.size) ?? Buffer.alloc(0));
      else if (header.type === "gnuLink") gnuLink = cString(read(content, header.size) ?? Buffer.alloc(0));
      else {
        const entry = applyExtensions(header, { pax, gnuName, gnuLink });
        const name = entry.name.replace(/^\.\//, "");
        if (entry.type === "file") entries.set(name, { offset: content, size: entry.size });
        // docker save deduplicates layers with links. Symlinks are relative.
        if (entry.type === "hardlink") links.push([name, entry.linkName.replace(/^\.\//, "")]);
        if (entry.type === "symlink") links.push([name, posix.join(name, "..", entry.linkName)]);
        offset = content + paddedSize(entry.size);
        pax = new Map();
        gnuName = gnuLink = undefined;
      }
    }
  } finally {
    closeSync(fd);
  }
  for (const [name, target] of links) {
    const found = entries.get(target);
    if (found) entries.set(name, found);
  }
  return entries;
}

function isGzip(path: string): boolean {
  const fd = openSync(path, "r");
  try {
    const head = Buffer.alloc(2);
    readSync(fd, head, 0, 2, 0);
    return head[0] === 0x1f && head[1] === 0x8b;
  } finally {
    closeSync(fd);
  }
}

async function inflate(from: string, to: string, guard: DiskGuard): Promise<string> {
  await pipeline(
    createReadStream(from),
    createGunzip(),
    (chunks: AsyncIterable<Uint8Array>) => guardChunks(chunks, guard),
    createWriteStream(to),
  );
  return to;
}

function malformed(detail: string): RuntimeError {
  return new RuntimeError("ImagePullFailed", `malformed image archive: ${detail}`);
}
