/** Inputs that depend only on a seed and their name, and that do not compress. */
import { createCipheriv } from "node:crypto";
import { closeSync, mkdirSync, openSync, writeFileSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";

const chunkBytes = 4e6;

export class Inputs {
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
  }

  bytes(name: string, length: number): Buffer {
    const key = Bun.SHA256.hash(`${this.#seed} ${name}`) as Uint8Array;
    return createCipheriv("aes-256-ctr", key, Buffer.alloc(16)).update(Buffer.alloc(length));
  }

  /** `name` must differ for files whose contents must differ. */
  writeFile(path: string, length: number, name: string = path): void {
    mkdirSync(dirname(path), { recursive: true });
    const fd = openSync(path, "w");
    for (let at = 0; at < length; at += chunkBytes)
      writeSync(fd, this.bytes(`${name} ${at}`, Math.min(chunkBytes, length - at)));
    closeSync(fd);
  }

  /** Writes files of 4 kB, 300 in each directory. */
  writeSmallFiles(root: string, count: number, name: string = root): void {
    for (let index = 0; index < count; index++) {
      const directory = join(root, String(Math.floor(index / 300)));
      if (index % 300 === 0) mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, String(index)), this.bytes(`${name} ${index}`, 4000));
    }
  }
}
