/** Reads the files that users name. A pipe or a device has no size, and may never end. */
import { closeSync, openSync, readSync } from "node:fs";
import { concatBytes } from "../encoding/bytes.ts";
import { formatBinaryBytes } from "../encoding/byte-size.ts";
import { decodeText, TextError } from "../encoding/user-text.ts";

const chunkBytes = 64 * 1024;
const settingsBytesMax = 16 * 2 ** 20;

/** Stops soon after `bytesMax`. A number is an open file descriptor. */
export function readBounded(file: string | number, bytesMax: number): Uint8Array {
  const descriptor = typeof file === "number" ? file : openSync(file, "r");
  try {
    const buffer = new Uint8Array(chunkBytes);
    const chunks: Uint8Array[] = [];
    for (let length = 0; length <= bytesMax;) {
      const count = readSync(descriptor, buffer);
      if (count === 0) break;
      chunks.push(buffer.slice(0, count));
      length += count;
    }
    return concatBytes(chunks);
  } finally {
    if (descriptor !== file) closeSync(descriptor);
  }
}

/** `file` is a path, or 0 for standard input. Throws TextError if it is too large, or the error of a system call. */
export function readUserBytes(file: string | 0, bytesMax = settingsBytesMax): Uint8Array {
  const bytes = readBounded(file, bytesMax);
  if (bytes.length > bytesMax) throw new TextError(`${nameOf(file)} is larger than ${formatBinaryBytes(bytesMax)}`);
  return bytes;
}

/** Like `readUserBytes`, and throws TextError unless the file is text. */
export const readUserText = (file: string | 0, bytesMax?: number): string =>
  decodeText(readUserBytes(file, bytesMax), nameOf(file));

const nameOf = (file: string | 0): string => (file === 0 ? "standard input" : file);
