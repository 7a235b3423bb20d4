import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { readBounded } from "#lib/base/io.ts";
import { composeFileBytesMax, isWithinDirectory, type ProjectFileSystem } from "../api/index.ts";

export const localFiles: ProjectFileSystem = {
  home: homedir(),
  // Pipes, as from `-f <(…)`, are allowed too.
  read: (path) =>
    statSync(path, { throwIfNoEntry: false })?.isDirectory() === false
      ? readBounded(path, composeFileBytesMax)
      : undefined,
  list: (path) => (statSync(path, { throwIfNoEntry: false })?.isDirectory() ? readdirSync(path) : []),
  escapes: (path, directory) =>
    isWithinDirectory(path, directory) &&
    existsSync(path) &&
    !isWithinDirectory(realpathSync(path), realpathSync(directory)),
  stat(path) {
    const stat = statSync(path, { throwIfNoEntry: false });
    if (stat === undefined) return undefined;
    const { size: sizeBytes, mode, uid, gid } = stat;
    const permissions = process.platform === "win32" ? undefined : { mode: mode & 0o777, uid, gid };
    return { isFile: stat.isFile(), sizeBytes, permissions };
  },
};

/** A project is loaded once for its name and again with its stored variables, but a pipe can be read only once. */
const pipes = new Map<string, Uint8Array | undefined>();

/** Like `localFiles`, and reads the file `-` from standard input. */
export const projectFiles: ProjectFileSystem = {
  ...localFiles,
  read(path) {
    const isStdin = path === resolve("-");
    if (!isStdin && localFiles.stat(path)?.isFile !== false) return localFiles.read(path);
    if (!pipes.has(path)) pipes.set(path, isStdin ? readBounded(0, composeFileBytesMax) : localFiles.read(path));
    return pipes.get(path);
  },
};
