/** Content-addressed storage for the original form of images that were loaded here or copied from other nodes. */
import { createReadStream, existsSync, linkSync, readdirSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectorySync, renameDurablySync, syncDirectory } from "#lib/base/io.ts";
import { digestMismatch, type Descriptor } from "./manifest.ts";
import { digestPattern } from "./reference.ts";
import type { ImageStore } from "./store.ts";

export type BlobDescriptor = Pick<Descriptor, "digest" | "size">;

/** Protects the blobs of an image that has no record yet from garbage collection, until it is disposed. */
export interface BlobLease extends Disposable {
  /** Reports whether the blob already exists. */
  holds(digest: string): boolean;
  /** Adds an already verified blob. Uses no extra space if `path` is on the same file system. */
  link(digest: string, path: string): Promise<void>;
  /** Adds a blob. Throws `ImagePullFailed` if its digest differs from `expected`. */
  add(content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, expected?: string): Promise<BlobDescriptor>;
}

export class BlobStore {
  readonly #directory: string;
  readonly #store: Pick<ImageStore, "temporary" | "discard" | "list">;
  /**
   * Blobs that had no image record at startup. A power failure can lose a record but keep the blobs, and the record can
   * be rebuilt from those blobs.
   */
  readonly #foundAtStart = new Set<string>();
  readonly #leases = new Set<Set<string>>([this.#foundAtStart]);

  constructor(directory: string, store: Pick<ImageStore, "temporary" | "discard" | "list">) {
    this.#directory = directory;
    this.#store = store;
  }

  start(): void {
    makeDirectorySync(this.#directory);
    const named = new Set(this.#named());
    for (const hex of readdirSync(this.#directory)) {
      if (!named.has(`sha256:${hex}`)) this.#foundAtStart.add(`sha256:${hex}`);
    }
  }

  removeLeftovers(): void {
    if (this.#leases.delete(this.#foundAtStart)) this.collect();
  }

  get(digest: string): Bun.BunFile | undefined {
    return digestPattern.test(digest) && existsSync(this.#pathOf(digest)) ? Bun.file(this.#pathOf(digest)) : undefined;
  }

  /** Reads the whole blob. A missing or unreadable blob is not intact. */
  async isIntact(digest: string, signal?: AbortSignal): Promise<boolean> {
    const hasher = new Bun.CryptoHasher("sha256");
    try {
      for await (const chunk of createReadStream(this.#pathOf(digest), { signal, highWaterMark: 1024 * 1024 })) {
        hasher.update(chunk as Buffer);
      }
    } catch {
      signal?.throwIfAborted();
      return false;
    }
    return `sha256:${hasher.digest("hex")}` === digest;
  }

  /** Removes the blob if it is damaged, so that it is fetched again. */
  async discardIfDamaged(digest: string): Promise<void> {
    if (!(await this.isIntact(digest))) this.#store.discard(this.#pathOf(digest));
  }

  lease(): BlobLease {
    const digests = new Set<string>();
    this.#leases.add(digests);
    const holds = (digest: string) => this.get(digest) !== undefined && digests.add(digest).has(digest);
    return {
      holds,
      link: async (digest, path) => {
        if (holds(digest)) return;
        try {
          linkSync(path, this.#pathOf(digest));
          digests.add(digest);
          await syncDirectory(this.#directory);
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
          await this.#add(Bun.file(path).stream(), digest, digests);
        }
      },
      add: (content, expected) => this.#add(content, expected, digests),
      [Symbol.dispose]: () => {
        this.#leases.delete(digests);
        this.collect();
      },
    };
  }

  /** Returns the blobs of tagged images. Other nodes request only these blobs. */
  #named(): readonly string[] {
    return this.#store.list().flatMap(({ repoTags, blobs = [] }) => (repoTags.length > 0 ? blobs : []));
  }

  collect(): void {
    const needed = new Set([...this.#named(), ...[...this.#leases].flatMap((digests) => [...digests])]);
    for (const hex of readdirSync(this.#directory)) {
      if (!needed.has(`sha256:${hex}`)) this.#store.discard(join(this.#directory, hex));
    }
  }

  async #add(
    content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    expected: string | undefined,
    leased: Set<string>,
  ): Promise<BlobDescriptor> {
    const directory = this.#store.temporary();
    try {
      const path = join(directory, "blob");
      await using file = await open(path, "w", 0o600);
      const hasher = new Bun.CryptoHasher("sha256");
      let size = 0;
      for await (const chunk of content) {
        hasher.update(chunk);
        size += chunk.byteLength;
        await file.writeFile(chunk);
      }
      const digest = `sha256:${hasher.digest("hex")}`;
      if (expected !== undefined && digest !== expected) throw digestMismatch(expected, digest);
      leased.add(digest);
      // A blob that exists is replaced, because it may be damaged.
      await file.datasync();
      renameDurablySync(path, this.#pathOf(digest));
      return { digest, size };
    } finally {
      this.#store.discard(directory);
    }
  }

  #pathOf(digest: string): string {
    return join(this.#directory, digest.slice("sha256:".length));
  }
}
