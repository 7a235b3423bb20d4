/**
 * Stores an upgrade's binaries on a server, by SHA-256 checksum. An administrator uploads them in chunks. When the
 * upgrade starts, they move to a directory named after its ID, from which the other nodes download them.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { KeyedLock } from "#lib/base/index.ts";
import { makeDirectorySync, renameDurablySync } from "#lib/base/io.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { readBinaryChunk, receivedBytes, receiveBinaryChunk } from "./binaries.ts";
import type { Binary } from "./records.ts";
import { uploadDirectory } from "./state.ts";

export class BinaryStore {
  readonly #directory: string;
  readonly #uploading = new KeyedLock();

  /** @param directory `<data-dir>/upgrade` */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /**
   * Appends the chunk only if the upload is at `offset`, so repeated requests are harmless. Returns the number of bytes
   * received. Rejects with `ChecksumError` if the complete file has the wrong checksum.
   */
  upload(binary: Omit<Binary, "architecture">, offset: number, piece: Uint8Array): Promise<number> {
    const path = this.#uploadPath(binary.sha256);
    return this.#uploading.run(path, async () => {
      if (!existsSync(path) && offset === receivedBytes(path)) await receiveBinaryChunk(path, piece, binary);
      return receivedBytes(path);
    });
  }

  isUploaded({ sha256, sizeBytes }: Binary): boolean {
    const path = this.#uploadPath(sha256);
    return existsSync(path) && receivedBytes(path) === sizeBytes;
  }

  /** Assigns these uploads to the upgrade `id`, and removes all others. */
  assign(id: string, binaries: readonly Binary[]): void {
    makeDirectorySync(join(this.#directory, id));
    for (const { sha256 } of binaries) renameDurablySync(this.#uploadPath(sha256), join(this.#directory, id, sha256));
    this.removeUploads();
  }

  removeUploads(): void {
    removeTreeSync(uploadDirectory(this.#directory));
  }

  /** Reads one chunk of a binary of the upgrade `id`. Returns undefined if this server lacks the binary. */
  async read(id: string, sha256: string, offset: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const path = join(this.#directory, id, sha256);
    return existsSync(path) ? readBinaryChunk(path, offset) : undefined;
  }

  #uploadPath(sha256: string): string {
    return join(uploadDirectory(this.#directory), sha256);
  }
}
