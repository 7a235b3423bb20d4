/** Reads the working tree, with its uncommitted changes and without the files that Git ignores. */
import { readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";

/** Returns sorted paths relative to `root`, or undefined if Git cannot list them. */
export function listSourceTree(root = "."): readonly string[] | undefined {
  if (!Bun.which("git")) return undefined;
  const command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const { success, stdout } = Bun.spawnSync(command, { cwd: root });
  // Git also lists deleted files, nested repositories, and symlinks to directories.
  const isFile = (path: string) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true;
  const paths = success ? stdout.toString().split("\0").filter(isFile) : [];
  return paths.length > 0 ? paths.toSorted() : undefined;
}

/** Returns a hash of all names and contents, or undefined if Git cannot list the files. */
export function hashSourceTree(root = "."): string | undefined {
  const paths = listSourceTree(root);
  return paths && hashFiles(paths, root);
}

/** Returns a hash of the names and contents of `paths`, which are relative to `root`. */
export function hashFiles(paths: readonly string[], root: string): string {
  const entries = paths.map((path) => `${path}\0${Bun.hash(readFileSync(join(root, path)))}`);
  return Bun.SHA256.hash(entries.join("\0"), "hex");
}

/** Returns the files that are at or below one of `paths`. Calls `reject` for a path that selects no file. */
export function filesUnderPaths(
  paths: readonly string[],
  files: readonly string[],
  reject: (path: string) => never,
): readonly string[] {
  const selected = paths.flatMap((path) => {
    const prefix = relative(".", path);
    const found = files.filter((file) => file === prefix || file.startsWith(`${prefix}/`));
    return found.length > 0 ? found : reject(path);
  });
  return [...new Set(selected)];
}

/** Returns the production modules in `src`. The current directory must be the repository root. */
export const findModules = (): readonly string[] =>
  [...new Bun.Glob("src/**/*.{ts,tsx}").scanSync()].filter((path) => !/\.(test|fixture|d)\.ts$/.test(path)).toSorted();
