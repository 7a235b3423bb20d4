/** The data that outlives a node in its data directory. A new or restored node starts beside it. */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";

/**
 * `providers` has the volumes of local machines, and files of the administrator. `lost+found` is there when the data
 * directory is a file system of its own.
 */
const keptPaths = /^(kubelet(\/(volumes|snapshots))?|backups|providers|encryption\.keys\.kept-.*|lost\+found)$/;

/** Returns the entries of the data directory and of its folder `kubelet`, as relative paths. */
export function entriesOf(root: string): readonly string[] {
  if (!existsSync(root)) return [];
  const kubelet = join(root, "kubelet");
  const inKubelet = statSync(kubelet, { throwIfNoEntry: false })?.isDirectory() ? readdirSync(kubelet) : [];
  return [...readdirSync(root), ...inKubelet.map((name) => `kubelet/${name}`)];
}

/** `entry` is one of `entriesOf`. */
export const isKeptData = (entry: string): boolean => keptPaths.test(entry);

/** Removes all entries but those that were `found` before, and then the topmost folder that was `made` for `root`. */
export function removeNewEntries(
  root: string,
  { found, made }: { readonly found: readonly string[]; readonly made: string | undefined },
): void {
  const paths = entriesOf(root)
    .filter((entry) => !found.includes(entry))
    .map((entry) => join(root, entry));
  for (const path of made === undefined ? paths : [...paths, made]) rmSync(path, { recursive: true, force: true });
}
