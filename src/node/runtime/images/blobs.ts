/** Content-addressed storage for the original form of images that were loaded here or copied from other nodes. */
import { existsSync, linkSync, readdirSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import type { DiskGuard } from "#lib/base/index.ts";
import { makeDirectorySync, renameDurablySync, syncDirectory } from "#lib/base/io.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { sha256OfFile } from "#lib/scrub/io.ts";
import { digestMismatch, type Descriptor } from "./manifest.ts";
import { digestPattern } from "./reference.ts";
import type { ImageStore } from "./store.ts";

export type BlobDescriptor = Pick<Descriptor, "digest" | "size">;

/** Protects the blobs of an image that has no record yet from garbage collection, until it is disposed. */
export interface BlobLease extends Disposable {
  /** Reports whether the blob already exists, and is not known to be damaged. */
  holds(digest: string): boolean;
  /** Adds an already verified blob. Uses no extra space if `path` is on the same file system. */
  link(digest: string, path: string): Promise<void>;
  /** Adds a blob. Throws `ImagePullFailed` if its digest differs from `expected`. */
  add(content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, expected?: string): Promise<BlobDescriptor>;
}

export class BlobStore {
  /** The digests of the blobs that are missing, or have failed their last verification. */
  readonly damaged = new Set<string>();
  readonly #repairs: RepairLog | undefined;
  readonly #newGuard: () => DiskGuard;
  #replacements = 0;
  readonly #directory: string;
  readonly #store: Pick<ImageStore, "temporary" | "discard" | "list">;
  /**
   * Blobs that had no image record at startup. A power failure can lose a record but keep the blobs, and the record can
   * be rebuilt from those blobs.
   */
  readonly #foundAtStart = new Set<string>();
  readonly #leases = new Set<Set<string>>([this.#foundAtStart]);

  constructor(
    directory: string,
    store: Pick<ImageStore, "temporary" | "discard" | "list">,
    repairs: RepairLog | undefined,
    newGuard: () => DiskGuard,
  ) {
    this.#newGuard = newGuard;
    this.#repairs = repairs;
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

  /** The blobs that had no record at the start, until `removeLeftovers` is called. */
  get leftovers(): ReadonlySet<string> {
    return this.#foundAtStart;
  }

  removeLeftovers(): void {
    if (this.#foundAtStart.size === 0) return;
    this.#foundAtStart.clear();
    this.collect();
  }

  get(digest: string): Bun.BunFile | undefined {
    return digestPattern.test(digest) && existsSync(this.pathOf(digest)) ? Bun.file(this.pathOf(digest)) : undefined;
  }

  /** Like `get`, but returns undefined for a blob that has failed a verification. */
  getIfSound(digest: string): Bun.BunFile | undefined {
    return this.damaged.has(digest) ? undefined : this.get(digest);
  }

  /**
   * Reads the whole blob. A damaged blob stays in place until a good copy replaces it.
   *
   * @param rest awaited after each step
   */
  async isIntact(digest: string, signal?: AbortSignal, rest?: () => Promise<void>): Promise<boolean> {
    const replacements = this.#replacements;
    const hex = await sha256OfFile(this.pathOf(digest), async () => {
      signal?.throwIfAborted();
      await rest?.();
    });
    if (`sha256:${hex}` === digest) {
      this.damaged.delete(digest);
      return true;
    }
    // A slow read may have finished on a file that has been repaired in the meantime.
    if (replacements !== this.#replacements) return this.isIntact(digest, signal, rest);
    this.damaged.add(digest);
    return false;
  }

  lease(): BlobLease {
    const digests = new Set<string>();
    this.#leases.add(digests);
    const holds = (digest: string) => this.getIfSound(digest) !== undefined && digests.add(digest).has(digest);
    return {
      holds,
      link: async (digest, path) => {
        if (holds(digest)) return;
        try {
          linkSync(path, this.pathOf(digest));
          digests.add(digest);
          this.damaged.delete(digest);
          await syncDirectory(this.#directory);
        } catch (error) {
          // An existing file is damaged.
          if (!["EXDEV", "EEXIST"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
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
    for (const digest of this.damaged) if (!needed.has(digest)) this.damaged.delete(digest);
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
      const guard = this.#newGuard();
      let size = 0;
      for await (const chunk of content) {
        guard(chunk.byteLength);
        hasher.update(chunk);
        size += chunk.byteLength;
        await file.writeFile(chunk);
      }
      const digest = `sha256:${hasher.digest("hex")}`;
      if (expected !== undefined && digest !== expected) throw digestMismatch(expected, digest);
      leased.add(digest);
      // A blob that exists is replaced, because it may be damaged.
      await file.datasync();
      this.#replace(digest, path);
      return { digest, size };
    } finally {
      this.#store.discard(directory);
    }
  }

  #replace(digest: string, verifiedPath: string): void {
    const path = this.pathOf(digest);
    const exists = existsSync(path);
    const isRepair = exists ? this.damaged.has(digest) : this.#named().includes(digest);
    if (isRepair) this.#repairs?.quarantine(path);
    renameDurablySync(verifiedPath, path);
    this.damaged.delete(digest);
    if (exists || isRepair) this.#replacements++;
    if (isRepair) this.#repairs?.report({ path, damage: exists ? "checksum mismatch" : "missing", source: "peer" });
  }

  pathOf(digest: string): string {
    return join(this.#directory, digest.slice("sha256:".length));
  }
}
