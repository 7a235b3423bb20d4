/** The ways in which tests damage a file. */
import { closeSync, openSync, readFileSync, rmSync, truncateSync, writeSync } from "node:fs";

/** Ignores the zeros at the end of a preallocated file. */
const middleOf = (bytes: Uint8Array): number => Math.floor((bytes.findLastIndex((byte) => byte !== 0) + 1) / 2);

export const damages = {
  flipped(path: string): void {
    const bytes = readFileSync(path);
    const at = middleOf(bytes);
    const fd = openSync(path, "r+");
    writeSync(fd, Uint8Array.of((bytes[at] ?? 0) ^ 1), 0, 1, at);
    closeSync(fd);
  },
  truncated: (path: string): void => truncateSync(path, middleOf(readFileSync(path))),
  deleted: (path: string): void => rmSync(path),
};
