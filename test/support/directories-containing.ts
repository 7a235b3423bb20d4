import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** Returns the top-level directories under `root` that have a file containing `text`. */
export function directoriesContaining(root: string, text: string): readonly string[] {
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((path) =>
    statSync(join(root, path), { throwIfNoEntry: false })?.isFile(),
  );
  const found = files.filter((path) => readFileSync(join(root, path)).includes(text));
  return [...new Set(found.map((path) => path.split("/")[0]))].sort();
}
