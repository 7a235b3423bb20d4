/** Converts local files to tar entries. */
import { createReadStream, lstatSync, readdirSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import type { NewTarEntry } from "#lib/tar/index.ts";
import { UsageError } from "../errors.ts";

/**
 * Yields `path` and everything under it, renamed to `name`. Symlinks are preserved; sockets and devices are skipped.
 */
export function* tarEntriesOf(path: string, name: string): Iterable<NewTarEntry> {
  const stat = lstatSync(path);
  const mode = stat.mode & 0o777;
  if (stat.isSymbolicLink()) yield { type: "symlink", name, mode, target: readlinkSync(path) };
  else if (stat.isFile()) yield { type: "file", name, mode, size: stat.size, read: () => read(path, stat.size) };
  else if (stat.isDirectory()) {
    // A directory that only receives the contents keeps its own mode.
    if (name !== ".") yield { type: "directory", name, mode };
    for (const child of readdirSync(path).sort()) yield* tarEntriesOf(join(path, child), posix.join(name, child));
  }
}

/** Yields exactly the `size` bytes that the tar header declares, or throws. */
async function* read(path: string, size: number): AsyncIterable<Uint8Array> {
  if (size === 0) return;
  const stream = createReadStream(path, { end: size - 1 });
  yield* stream;
  if (stream.bytesRead < size) throw new UsageError(`${path} shrank while it was being copied; copy it again`);
}
