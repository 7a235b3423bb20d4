/**
 * The files of the offline caches. Each is a version, a nonce, and its content under AES-256-GCM. The version, the owner and
 * the name are authenticated, so a file that is damaged, renamed, or from another node or cluster cannot be read.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { mkdir, open, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { concatBytes, formats, Semaphore } from "#lib/base/index.ts";
import { writePrivate } from "#lib/base/io.ts";

const cacheFileBytesMax = 64 * 1024 * 1024;

const nonceBytes = 12;
const keyPattern = /^[0-9a-f]{64}$/;
const version = formats.offlineCache.writes;

export interface CacheFile {
  readonly owner: string;
  readonly name: string;
}

export class CacheFolder {
  readonly #path: string;
  readonly #keyPath: string;
  readonly #turn = new Semaphore(1);

  constructor(paths: { readonly offline: string; readonly offlineKey: string }) {
    this.#path = paths.offline;
    this.#keyPath = paths.offlineKey;
  }

  has(name: string): boolean {
    return existsSync(join(this.#path, name));
  }

  /** Resolves with undefined if there is no such file. */
  read(file: CacheFile): Promise<Uint8Array | undefined> {
    return this.#turn.run(async () => {
      if (!this.has(file.name)) return undefined;
      const path = join(this.#path, file.name);
      const bytes = await readFile(path);
      try {
        const cipher = cipherOf(file, bytes.subarray(0, 1 + nonceBytes));
        if (bytes[0] !== version) throw new Error(`its format is ${bytes[0]}`);
        return new Uint8Array(await crypto.subtle.decrypt(cipher, await this.#key(), bytes.subarray(1 + nonceBytes)));
      } catch (cause) {
        throw new Error(`${path} is damaged, or belongs to another node, cluster or version`, { cause });
      }
    });
  }

  /** Resolves when the file is durable. After a failure there is no file, because the old one is out of date. */
  write(file: CacheFile, content: Uint8Array): Promise<void> {
    return this.#turn.run(async () => {
      const path = join(this.#path, file.name);
      try {
        if (content.length > cacheFileBytesMax) throw new Error(`${path} would be too large`);
        const head = Uint8Array.of(version, ...crypto.getRandomValues(new Uint8Array(nonceBytes)));
        const sealed = await crypto.subtle.encrypt(cipherOf(file, head), await this.#key(), new Uint8Array(content));
        if (await mkdir(this.#path, { recursive: true, mode: 0o700 })) await syncFolder(dirname(this.#path));
        await writeFile(`${path}.new`, concatBytes([head, new Uint8Array(sealed)]), { mode: 0o600, flush: true });
        await rename(`${path}.new`, path);
        await syncFolder(this.#path);
      } catch (error) {
        await this.#remove(file.name);
        throw error;
      }
    });
  }

  remove(name: string): Promise<void> {
    return this.#turn.run(() => this.#remove(name));
  }

  /** Removes the key and all files. */
  destroy(): Promise<void> {
    return this.#turn.run(async () => {
      const present = [this.#keyPath, this.#path].filter((path) => existsSync(path));
      for (const path of present) rmSync(path, { recursive: true });
      if (present.length > 0) await syncFolder(dirname(this.#path));
    });
  }

  async #remove(name: string): Promise<void> {
    const present = [name, `${name}.new`].filter((each) => this.has(each));
    for (const each of present) await rm(join(this.#path, each));
    if (present.length > 0) await syncFolder(this.#path);
  }

  /** A key that is missing or damaged is replaced. */
  async #key(): Promise<CryptoKey> {
    let text = existsSync(this.#keyPath) ? readFileSync(this.#keyPath, "utf8") : "";
    if (!keyPattern.test(text)) {
      text = crypto.getRandomValues(new Uint8Array(32)).toHex();
      writePrivate(this.#keyPath, text);
      await syncFolder(dirname(this.#keyPath));
    }
    return crypto.subtle.importKey("raw", Uint8Array.fromHex(text), "AES-GCM", false, ["encrypt", "decrypt"]);
  }
}

const cipherOf = ({ owner, name }: CacheFile, head: Uint8Array) => ({
  name: "AES-GCM",
  iv: new Uint8Array(head.subarray(1)),
  additionalData: new TextEncoder().encode(JSON.stringify([head[0], owner, name])),
});

async function syncFolder(path: string): Promise<void> {
  await using folder = await open(path, "r");
  await folder.sync();
}
