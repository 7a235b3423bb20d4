/** The checksum of an unpacked layer. It detects damage, not forgery, so file contents use the fast CRC-32. */
import { closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync, type Stats } from "node:fs";
import { crc32 } from "#lib/base/index.ts";
import { errnoName } from "#lib/linux/index.ts";
import { trySystemCall } from "#lib/linux/io.ts";

const SEEK_DATA = 3;
const block = Buffer.alloc(256 * 1024);
const zeros = Buffer.alloc(block.length);
const slash = Buffer.from("/");

/**
 * Covers the names, types, modes, owners, link targets and contents below `root`. It leaves out times, extended
 * attributes and the positions of holes, which a copy of the data directory may change.
 *
 * @returns a SHA-256 in hex digits
 */
export function checksumTree(root: string): string {
  const hasher = new Bun.CryptoHasher("sha256");
  // An image can have many hard links to one large file.
  const contents = new Map<number, number>();
  const describe = (path: Buffer, stats: Stats): string | number => {
    if (stats.isSymbolicLink()) return readlinkSync(path, "hex");
    if (!stats.isFile()) return stats.rdev;
    const checksum = contents.get(stats.ino) ?? checksumFile(path, stats.size);
    if (stats.nlink > 1) contents.set(stats.ino, checksum);
    return `${stats.size} ${checksum}`;
  };
  const directories = [Buffer.from(root)];
  for (const directory of directories) {
    for (const name of readdirSync(directory, { encoding: "buffer" }).sort(Buffer.compare)) {
      const path = Buffer.concat([directory, directory.at(-1) === slash[0] ? Buffer.alloc(0) : slash, name]);
      const stats = lstatSync(path);
      hasher.update(path.subarray(Buffer.byteLength(root)));
      hasher.update(`\0${stats.mode} ${stats.uid} ${stats.gid} ${describe(path, stats)}\0`);
      if (stats.isDirectory()) directories.push(path);
    }
  }
  return hasher.digest("hex");
}

/** Skips blocks of zeros, because a small archive can hold a sparse file of terabytes. */
function checksumFile(path: Buffer, sizeBytes: number): number {
  const fd = openSync(path, "r");
  try {
    let checksum = 0;
    for (let at = 0; at < sizeBytes; at += block.length) {
      const length = readSync(fd, block, 0, block.length, at);
      const bytes = block.subarray(0, length);
      if (!bytes.equals(zeros.subarray(0, length))) {
        checksum = crc32(bytes, crc32(Buffer.from(String(at)), checksum));
        continue;
      }
      const data = trySystemCall("lseek", fd, at + length, SEEK_DATA);
      if (data < 0 && errnoName(-data) === "ENXIO") break;
      at = Math.max(at, (Math.floor(data / block.length) - 1) * block.length);
    }
    return checksum;
  } finally {
    closeSync(fd);
  }
}
