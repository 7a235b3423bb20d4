import { existsSync, realpathSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { type ProjectFileSystem, isWithinDirectory } from "../api/index.ts";
import { readBounded } from "./read-bounded.ts";

export const localFiles: ProjectFileSystem = {
  home: homedir(),
  // Pipes, as from `-f <(…)`, are allowed too.
  read: (path) => (statSync(path, { throwIfNoEntry: false })?.isDirectory() === false ? readBounded(path) : undefined),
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
