import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hasMirror, readMirroredFile, removeDurablySync, replaceFileSync, withoutMirrorSuffix } from "#lib/base/io.ts";
import { isPkiFileValid } from "./damage.ts";

/** A node's keys and certificates, as PEM files. `file` is a name such as `ca.crt`. */
export interface PkiDirectory {
  /** Path for use in messages. */
  readonly path: string;
  has(file: string): boolean;
  /** Reads the mirror of a damaged file. Throws if the file does not exist. */
  read(file: string): string;
  /** Replaces the file atomically. Only its owner can read it. */
  write(file: string, text: string): void;
  /** Does nothing if the file does not exist. */
  remove(file: string): void;
}

/** Returns the PKI directory at `path`, which is created on the first write. */
export function openPkiDirectory(path: string): PkiDirectory {
  return {
    path,
    has: (file) => existsSync(join(path, file)) || hasMirror(join(path, file)),
    read: (file) =>
      readMirroredFile(join(path, file), (text) => isPkiFileValid(file, text)) ??
      readFileSync(join(path, file), "utf8"),
    write: (file, text) => replaceFileSync(join(path, file), text),
    remove: (file) => removeDurablySync(join(path, file)),
  };
}

/** Returns the texts of all files in the PKI directory at `path`, by name. */
export function readPkiFiles(path: string): ReadonlyMap<string, string> {
  const directory = openPkiDirectory(path);
  const names = existsSync(path) ? readdirSync(path).map(withoutMirrorSuffix) : [];
  return new Map([...new Set(names)].filter((name) => directory.has(name)).map((name) => [name, directory.read(name)]));
}
