/** Local files as entries of a tar archive. */
import { createReadStream, lstatSync, readdirSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import type { NewEntry } from "#lib/tar/index.ts";
import { UsageError } from "../errors.ts";

/** Returns `path` and all below it, under the name `name`. Links stay links. Sockets and devices are left out. */
export function* entriesOf(path: string, name: string): Iterable<NewEntry> {
  const stat = lstatSync(path);
  const mode = stat.mode & 0o777;
  if (stat.isSymbolicLink()) yield { type: "symlink", name, mode, target: readlinkSync(path) };
  else if (stat.isFile()) yield { type: "file", name, mode, size: stat.size, read: () => read(path, stat.size) };
  else if (stat.isDirectory()) {
    // The folder that receives only the contents keeps its mode.
    if (name !== ".") yield { type: "directory", name, mode };
    for (const child of readdirSync(path).sort()) yield* entriesOf(join(path, child), posix.join(name, child));
  }
}

/** The header has promised `size` bytes. */
async function* read(path: string, size: number): AsyncIterable<Uint8Array> {
  if (size === 0) return;
  const stream = createReadStream(path, { end: size - 1 });
  yield* stream;
  if (stream.bytesRead < size) throw new UsageError(`${path} has shrunk while it was copied; copy it again`);
}
