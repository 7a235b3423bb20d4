/** Restores a site's saved snapshot or backup on an empty machine, with the current binary. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { paths, type Site } from "./site.ts";

export async function restoreSnapshot(site: Site): Promise<void> {
  const node = site.add();
  await site.onNode("snapshot restore --missing-nodes remove", paths.snapshot);
  await node.start();
  await site.onNode("encryption import", paths.keys);
}

export async function restoreBackup(site: Site): Promise<void> {
  const source = ["--from", paths.backups, "--password-file", paths.password];
  await site.add().restore([...source, "--missing-nodes", "remove"]);
}

/** Returns the SHA-256 of each file in a directory tree, by relative path. */
export const hashFiles = (cwd: string): Readonly<Record<string, string>> =>
  Object.fromEntries(
    [...new Bun.Glob("**").scanSync({ cwd, dot: true })].map((path) => [
      path,
      Bun.SHA256.hash(readFileSync(join(cwd, path)), "hex"),
    ]),
  );
