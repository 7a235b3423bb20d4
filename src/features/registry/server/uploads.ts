/** In-progress blob uploads. An upload that is interrupted, stalled or abandoned leaves nothing behind. */
import { rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { type Cancel, type DiskGuard, errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import { renameDurablySync } from "#lib/base/io.ts";
import { RegistryError } from "./errors.ts";

export const uploadLimits = {
  countMax: 64,
  /** An upload expires after this long without a request, or without data during a request. */
  idleMs: 5 * 60_000,
} as const;

interface Upload {
  readonly path: string;
  readonly hasher: Bun.CryptoHasher;
  sizeBytes: number;
  /** Undefined while a request is writing to the upload. */
  cancelExpiry: Cancel | undefined;
}

export class BlobUploads {
  readonly #world: World;
  readonly #directory: string;
  readonly #newGuard: () => DiskGuard;
  readonly #uploads = new Map<string, Upload>();
  #finishedBytes = 0;

  /** `directory` must exist and be empty. */
  constructor(world: World, directory: string, newGuard: () => DiskGuard) {
    this.#world = world;
    this.#directory = directory;
    this.#newGuard = newGuard;
  }

  /** Starts an upload and returns its ID. */
  begin(): string {
    if (this.#uploads.size >= uploadLimits.countMax) {
      throw new RegistryError("TOOMANYREQUESTS", `${uploadLimits.countMax} uploads are in progress; try again later`);
    }
    const id = this.#world.random.uuid();
    const upload = { path: join(this.#directory, id), hasher: new Bun.CryptoHasher("sha256"), sizeBytes: 0 };
    this.#uploads.set(id, { ...upload, cancelExpiry: this.#expire(id) });
    return id;
  }

  sizeOf(id: string): number {
    return this.#get(id).sizeBytes;
  }

  /** The bytes that all uploads have ever received, less those of the uploads that were discarded. */
  get receivedBytes(): number {
    return this.#finishedBytes + this.pendingBytes;
  }

  get count(): number {
    return this.#uploads.size;
  }

  get pendingBytes(): number {
    return this.#uploads.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /**
   * @param offset the position that the client claims for these bytes
   * @param checkQuota called for each chunk, after it is counted and before it is written
   */
  async append(
    id: string,
    body: ReadableStream<Uint8Array> | null,
    offset: number | undefined,
    checkQuota?: () => void,
  ): Promise<void> {
    const upload = this.#get(id);
    if (upload.cancelExpiry === undefined || (offset ?? upload.sizeBytes) !== upload.sizeBytes) {
      throw new RegistryError(
        "BLOB_UPLOAD_INVALID",
        `the upload must continue at byte ${upload.sizeBytes}, with one request at a time`,
        416,
      );
    }
    upload.cancelExpiry();
    upload.cancelExpiry = undefined;
    try {
      await this.#write(upload, body, checkQuota);
      upload.cancelExpiry = this.#expire(id);
    } catch (error) {
      this.#uploads.delete(id);
      rmSync(upload.path, { force: true });
      throw error instanceof RegistryError
        ? error
        : new RegistryError("BLOB_UPLOAD_INVALID", `the upload failed: ${errorMessage(error)}`);
    }
  }

  async #write(upload: Upload, body: ReadableStream<Uint8Array> | null, checkQuota?: () => void): Promise<void> {
    const guard = this.#newGuard();
    guard();
    await using file = await open(upload.path, "a", 0o600);
    const reader = body?.getReader();
    while (reader !== undefined) {
      const next = await raceTimeout(this.#world.clock, uploadLimits.idleMs, {
        result: reader.read(),
        late: undefined,
      });
      if (next === undefined) throw new Error("the client stopped sending data");
      if (next.done) break;
      guard(next.value.length);
      upload.hasher.update(next.value);
      upload.sizeBytes += next.value.length;
      checkQuota?.();
      await file.writeFile(next.value);
    }
    await file.datasync();
  }

  /** Moves the upload to `path` if it matches the digest. Call it right after `append`. The upload ends either way. */
  finish(id: string, digest: string, path: string): void {
    const upload = this.#get(id);
    const actual = `sha256:${upload.hasher.digest("hex")}`;
    try {
      if (actual !== digest)
        throw new RegistryError("DIGEST_INVALID", `the content has the digest ${actual}, not ${digest}`);
      renameDurablySync(upload.path, path);
      this.#finishedBytes += upload.sizeBytes;
    } finally {
      this.cancel(id);
    }
  }

  cancel(id: string): void {
    const { path, cancelExpiry } = this.#get(id);
    if (cancelExpiry === undefined)
      throw new RegistryError("BLOB_UPLOAD_INVALID", "a request is still writing to the upload", 409);
    cancelExpiry();
    this.#uploads.delete(id);
    rmSync(path, { force: true });
  }

  stop(): void {
    for (const { cancelExpiry } of this.#uploads.values()) cancelExpiry?.();
  }

  #expire(id: string): Cancel {
    return this.#world.clock.after(uploadLimits.idleMs, () => this.cancel(id));
  }

  #get(id: string): Upload {
    const upload = this.#uploads.get(id);
    if (upload) return upload;
    throw new RegistryError(
      "BLOB_UPLOAD_UNKNOWN",
      "this server has no such upload; all requests of a push must reach one server",
    );
  }
}
