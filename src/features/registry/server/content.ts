/**
 * Stores the registry's blobs and tags on one server's disk.
 *
 * ```
 * uploads/<id>             see uploads.ts; emptied at start
 * blobs/<hex of digest>    blobs that the runtime does not hold: pushes in progress, indexes, other architectures, artifacts
 * damaged                  the last blob that did not match its digest
 * namespaces/<name>.<uid>/ the same layout for each namespace's repositories
 * tags.json                the manifest of each tag
 * ```
 */
import { existsSync, readdirSync, rmSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { QuotaExceededError } from "./quota.ts";
import type { Clock, DiskGuard, DiskReserve } from "#lib/base/index.ts";
import {
  createDiskGuard,
  guardChunks,
  makeDirectorySync,
  readMirroredFile,
  renameDurablySync,
  replaceFile,
  replaceFileSync,
} from "#lib/base/io.ts";
import { decodeJson, dictionary, type Infer } from "#lib/base/schema/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { sha256OfFile } from "#lib/scrub/io.ts";
import type { ImageCommands } from "#node/images/index.ts";

const imageTagRecordSchema = v.object({
  /** Digest of the pushed manifest or index. */
  digest: v.string(),
  /** Blobs that are kept in this directory as long as the tag exists. */
  blobs: v.array(v.string()),
  /** The manifest that the cluster runs, and its names. Absent for an artifact. */
  image: v.optional(v.object({ digest: v.string(), references: v.array(v.string()) })),
});
export type Tag = Infer<typeof imageTagRecordSchema>;

export interface DamagedTag {
  /** `repository:tag`. */
  readonly tag: string;
  /** One of its blobs that is lost. */
  readonly path: string;
}

/** How long an untagged blob is kept after its last use, because its manifest may still arrive. */
export const untaggedBlobTtlMs = 3_600_000;

const namespaceBlobsMax = 2000;

export class RegistryContentStore {
  readonly uploadDir: string;
  /** Keyed by `repository:tag`. */
  readonly #tags: Map<string, Tag>;
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;
  readonly #images: Pick<ImageCommands, "blobPath">;
  readonly newGuard: () => DiskGuard;

  constructor(
    directory: string,
    clock: Pick<Clock, "now">,
    images: Pick<ImageCommands, "blobPath">,
    diskReserves: () => readonly DiskReserve[] = () => [],
  ) {
    this.newGuard = () => createDiskGuard(directory, diskReserves());
    this.#directory = directory;
    this.#clock = clock;
    this.#images = images;
    this.uploadDir = join(directory, "uploads");
    removeTreeSync(this.uploadDir);
    for (const path of [this.uploadDir, this.blobDir]) makeDirectorySync(path);
    const text = readMirroredFile(this.#tagsPath) ?? "{}";
    this.#tags = new Map(Object.entries(decodeJson(dictionary(imageTagRecordSchema), text, this.#tagsPath)));
  }

  get blobDir(): string {
    return join(this.#directory, "blobs");
  }

  /** One path is enough, because only one manifest or tag is written at a time. */
  get #temporaryPath(): string {
    return join(this.uploadDir, "new");
  }

  get #tagsPath(): string {
    return join(this.#directory, "tags.json");
  }

  get tags(): ReadonlyMap<string, Tag> {
    return this.#tags;
  }

  /** `digest` must already be validated. */
  pathOf(digest: string): string {
    return join(this.blobDir, digest.slice("sha256:".length));
  }

  /**
   * Returns a blob's path, in this directory or among the loaded images. Images pulled from other registries have no
   * blobs.
   */
  async find(digest: string): Promise<string | undefined> {
    const path = this.pathOf(digest);
    await this.#setAsideIfDamaged(digest);
    if (!existsSync(path)) return this.#images.blobPath(digest);
    const now = new Date(this.#clock.now());
    utimesSync(path, now, now);
    return path;
  }

  /** A client never uploads a blob that the registry claims to have. An untagged blob was verified in the last hour. */
  async #setAsideIfDamaged(digest: string, rest?: () => Promise<void>): Promise<void> {
    const path = this.pathOf(digest);
    if (!this.#tags.values().some(({ blobs }) => blobs.includes(digest))) return;
    if (`sha256:${await sha256OfFile(path, rest)}` !== digest && existsSync(path))
      renameDurablySync(path, join(this.#directory, "damaged"));
  }

  /** Verifies all tagged blobs, and awaits `rest` after each step. */
  async scrub(rest: () => Promise<void>): Promise<void> {
    for (const digest of new Set(this.#tags.values().flatMap(({ blobs }) => blobs)))
      await this.#setAsideIfDamaged(digest, rest);
  }

  /** Returns the tags that lack a blob, because it was deleted or because a scrub or a pull has set it aside. */
  damagedTags(): readonly DamagedTag[] {
    const present = new Set(existsSync(this.blobDir) ? readdirSync(this.blobDir).map((hex) => `sha256:${hex}`) : []);
    return [...this.#tags].flatMap(([tag, { blobs }]) => {
      const digest = blobs.find((each) => !present.has(each));
      return digest === undefined ? [] : { tag, path: this.pathOf(digest) };
    });
  }

  async addManifest(digest: string, bytes: Uint8Array): Promise<void> {
    this.newGuard()(bytes.length);
    await replaceFile(this.pathOf(digest), bytes, { temporary: this.#temporaryPath });
  }

  /** Passing undefined removes the tag. */
  async setTag(key: string, tag: Tag | undefined): Promise<void> {
    for (const digest of tag?.blobs ?? []) {
      // Copy the blob, because the loaded image that holds it may be removed.
      const path = await this.find(digest);
      if (path === undefined || path === this.pathOf(digest)) continue;
      await replaceFile(this.pathOf(digest), guardChunks(Bun.file(path).stream(), this.newGuard()), {
        temporary: this.#temporaryPath,
      });
    }
    if (tag) this.#tags.set(key, tag);
    else this.#tags.delete(key);
    replaceFileSync(this.#tagsPath, JSON.stringify(Object.fromEntries(this.#tags)));
  }

  /** Removes a blob immediately. Returns false if it is not in this directory, or if a tag needs it. */
  removeLoose(digest: string): boolean {
    if (!existsSync(this.pathOf(digest))) return false;
    this.collect([digest]);
    return !existsSync(this.pathOf(digest));
  }

  /** Returns the size of the blobs in this directory, for the quota of a namespace. Throws if they are too many. */
  sizeBytes(): number {
    const names = readdirSync(this.blobDir);
    if (names.length > namespaceBlobsMax)
      throw new QuotaExceededError("DENIED", `more than ${namespaceBlobsMax} blobs belong to no image; push again`);
    return names.reduce((sum, hex) => sum + statSync(join(this.blobDir, hex)).size, 0);
  }

  /** Removes all blobs that no tag needs, without waiting for their manifest. */
  removeAllLoose(): void {
    this.collect(readdirSync(this.blobDir).map((hex) => `sha256:${hex}`));
  }

  /** Removes untagged blobs that have expired or that the runtime has `adopted`. */
  collect(adopted: readonly string[] = []): void {
    const needed = new Set([...this.#tags.values()].flatMap(({ blobs }) => blobs));
    for (const hex of readdirSync(this.blobDir)) {
      const digest = `sha256:${hex}`;
      const isOld = this.#clock.now() - statSync(this.pathOf(digest)).mtimeMs > untaggedBlobTtlMs;
      if (!needed.has(digest) && (isOld || adopted.includes(digest))) rmSync(this.pathOf(digest));
    }
  }
}
