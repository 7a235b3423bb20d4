/**
 * Stores the offline cache files. Each file consists of a version, a nonce and the AES-256-GCM ciphertext. The version,
 * owner and name are authenticated, so a file that is damaged, renamed, or from another node or cluster cannot be read.
 */
import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import pLimit from "p-limit";
import { checkFormat, formatVersions } from "#lib/base/index.ts";
import { removeDurablySync, replaceFile, replaceFileSync } from "#lib/base/io.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";

const cacheFileBytesMax = 64 * 1024 * 1024;

const nonceBytes = 12;
const keyPattern = /^[0-9a-f]{64}$/;

export interface CacheFile {
  readonly owner: string;
  readonly name: string;
}

export class CacheDirectory {
  readonly #path: string;
  readonly #keyPath: string;
  readonly #turn = pLimit(1);

  constructor(paths: { readonly offline: string; readonly offlineKey: string }) {
    this.#path = paths.offline;
    this.#keyPath = paths.offlineKey;
  }

  has(name: string): boolean {
    return existsSync(join(this.#path, name));
  }

  /** Returns undefined if the file does not exist. */
  read(file: CacheFile): Promise<Uint8Array | undefined> {
    return this.#turn(async () => {
      if (!this.has(file.name)) return undefined;
      const path = join(this.#path, file.name);
      const bytes = await readFile(path);
      try {
        const cipher = cipherOf(file, bytes.subarray(0, 1 + nonceBytes));
        checkFormat("offlineCache", path, bytes[0]);
        return new Uint8Array(await crypto.subtle.decrypt(cipher, await this.#key(), bytes.subarray(1 + nonceBytes)));
      } catch (cause) {
        throw new Error(`${path} is damaged, or belongs to another node, cluster or version`, { cause });
      }
    });
  }

  /** Writes a file durably. On failure, it removes the previous file, which is now stale. */
  write(file: CacheFile, content: Uint8Array): Promise<void> {
    return this.#turn(async () => {
      const path = join(this.#path, file.name);
      try {
        if (content.length > cacheFileBytesMax) throw new Error(`${path} would be too large`);
        const head = Uint8Array.of(
          formatVersions.offlineCache.writes,
          ...crypto.getRandomValues(new Uint8Array(nonceBytes)),
        );
        const sealed = await crypto.subtle.encrypt(cipherOf(file, head), await this.#key(), new Uint8Array(content));
        await replaceFile(path, [head, new Uint8Array(sealed)]);
      } catch (error) {
        this.#remove(file.name);
        throw error;
      }
    });
  }

  remove(name: string): Promise<void> {
    return this.#turn(async () => this.#remove(name));
  }

  /** Removes the key and all files. */
  destroy(): Promise<void> {
    return this.#turn(async () => {
      for (const path of [this.#keyPath, this.#path]) removeTreeDurablySync(path);
    });
  }

  #remove(name: string): void {
    for (const each of [name, `${name}.new`]) removeDurablySync(join(this.#path, each));
  }

  /** Returns the key, replacing it if it is missing or damaged. */
  async #key(): Promise<CryptoKey> {
    let text = existsSync(this.#keyPath) ? readFileSync(this.#keyPath, "utf8") : "";
    if (!keyPattern.test(text)) {
      text = crypto.getRandomValues(new Uint8Array(32)).toHex();
      replaceFileSync(this.#keyPath, text);
    }
    return crypto.subtle.importKey("raw", Uint8Array.fromHex(text), "AES-GCM", false, ["encrypt", "decrypt"]);
  }
}

const cipherOf = ({ owner, name }: CacheFile, head: Uint8Array) => ({
  name: "AES-GCM",
  iv: new Uint8Array(head.subarray(1)),
  additionalData: new TextEncoder().encode(JSON.stringify([head[0], owner, name])),
});
