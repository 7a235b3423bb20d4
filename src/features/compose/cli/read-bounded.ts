import { closeSync, openSync, readSync } from "node:fs";
import { composeFileBytesMax } from "../api/index.ts";

/**
 * Reads at most `composeFileBytesMax` + 1 bytes, because a pipe or a device may never end. A number is an open file
 * descriptor.
 */
export function readBounded(file: string | number): Uint8Array {
  const descriptor = typeof file === "number" ? file : openSync(file, "r");
  try {
    const buffer = Buffer.allocUnsafe(composeFileBytesMax + 1);
    let length = 0;
    while (length < buffer.length) {
      const count = readSync(descriptor, buffer, length, buffer.length - length, null);
      if (count === 0) break;
      length += count;
    }
    return new Uint8Array(buffer.subarray(0, length));
  } finally {
    if (descriptor !== file) closeSync(descriptor);
  }
}
