import { statSync } from "node:fs";

/** Sees through symlinks and bind mounts. Returns false if a path does not exist. */
export function isSameDirectory(...paths: readonly [string, string]): boolean {
  const [one, other] = paths.map((path) => statSync(path, { throwIfNoEntry: false }));
  return one !== undefined && one.dev === other?.dev && one.ino === other.ino;
}
