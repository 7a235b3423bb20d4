/**
 * Disk space set aside for the log as a file of zeros, where no other process can take it. When the disk is full, the
 * file becomes the next log segment, so that pods and objects can still be deleted.
 */
import pLimit from "p-limit";
import type { Disk } from "./disk.ts";
import { isDiskFullError } from "./disk.ts";

export interface SpaceReserveOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly sizeBytes: number;
}

const name = "reserve";
const stepBytes = 512 * 1024;

export class SpaceReserve {
  readonly sizeBytes: number;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #turns = pLimit(1);

  constructor({ disk, directory, sizeBytes }: SpaceReserveOptions) {
    this.sizeBytes = sizeBytes;
    this.#disk = disk;
    this.#directory = directory;
  }

  /**
   * Passes the file to `use`, which renames it. It may be smaller than `sizeBytes`. Returns false if there is no
   * reserve.
   */
  take(use: (path: string) => Promise<void>): Promise<boolean> {
    return this.#turns(async () => {
      if (!(await this.#names()).includes(name)) return false;
      await use(this.#path);
      return true;
    });
  }

  /** Grows the file to its full size. Returns false if the disk fills up first, keeping what was allocated. */
  fill(): Promise<boolean> {
    return this.#turns(async () => {
      const names = await this.#names();
      try {
        await this.#grow(names.includes(name));
        return true;
      } catch (error) {
        if (isDiskFullError(error)) return false;
        throw error;
      }
    });
  }

  async #grow(exists: boolean): Promise<void> {
    const file = await (exists ? this.#disk.open(this.#path) : this.#disk.create(this.#path));
    try {
      while (file.sizeBytes < this.sizeBytes) await file.write(file.sizeBytes, new Uint8Array(stepBytes));
      await file.sync();
    } finally {
      await file.close();
    }
  }

  #names(): Promise<readonly string[]> {
    return this.#disk.list(this.#directory);
  }

  get #path(): string {
    return `${this.#directory}/${name}`;
  }
}
