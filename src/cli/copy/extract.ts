/**
 * Extracts the archive sent by a container's `tar`. The container is untrusted (CVE-2018-1002100, CVE-2019-11246), so
 * it can create only files and directories, and only under the destination that the user specified.
 */
import { closeSync, constants, lstatSync, mkdirSync, openSync, rmSync, writeFileSync } from "node:fs";
import { normalize } from "node:path";
import { readTar } from "#lib/tar/index.ts";
import { UsageError } from "../errors.ts";
import { oneLine } from "../output/text.ts";

export interface ExtractArchiveOptions {
  /** Base name of the file or directory requested from the container, or `.` for a directory's contents. */
  readonly name: string;
  /** The local path that `name` is written to. */
  readonly destination: string;
  readonly warn: (text: string) => void;
}

export async function extractCopyArchive(
  archive: AsyncIterable<Uint8Array>,
  { name, destination, warn }: ExtractArchiveOptions,
) {
  // Names need not be UTF-8.
  const ownName = Buffer.from(name).toString("latin1");
  const pathOf = (parts: readonly string[]): Buffer =>
    Buffer.concat([Buffer.from(normalize(destination)), Buffer.from(["", ...parts].join("/"), "latin1")]);
  for await (const { entry, content, sparse } of readTar(archive, { encoding: "latin1" })) {
    const parts = entry.name.split("/").filter((part) => part !== "" && part !== ".");
    const isInside =
      (name === "." || parts.shift() === ownName) && !parts.includes("..") && !entry.name.startsWith("/");
    const shown = JSON.stringify(oneLine(Buffer.from(entry.name, "latin1").toString()));
    if (!isInside) throw new UsageError(`the container sent ${shown}, which was not requested; do not trust it`);
    if (sparse || (entry.type !== "file" && entry.type !== "directory")) {
      warn(`warning: skipping ${sparse ? "sparse file" : entry.type}: ${shown}\n`);
      continue;
    }
    const directories = entry.type === "directory" ? parts.length + 1 : parts.length;
    for (let depth = 0; depth < directories; depth += 1) makeDirectory(pathOf(parts.slice(0, depth)));
    if (entry.type === "file") await writeFile(pathOf(parts), entry.mode, content);
  }
}

/** Rejects existing symlinks, which could lead outside the destination. */
function makeDirectory(path: Buffer): void {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat === undefined) mkdirSync(path);
  else if (!stat.isDirectory())
    throw new UsageError(`${oneLine(path.toString())} is in the way of a directory; remove it`);
}

/** Replaces a symlink instead of writing through it. The container cannot make a file setuid or writable by others. */
async function writeFile(path: Buffer, mode: number, content: AsyncIterable<Uint8Array>): Promise<void> {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat?.isDirectory())
    throw new UsageError(`the directory ${oneLine(path.toString())} is in the way of a file; remove it`);
  if (stat?.isSymbolicLink()) rmSync(path);
  const { O_WRONLY, O_CREAT, O_TRUNC, O_NOFOLLOW } = constants;
  const file = openSync(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, (mode & 0o755) | 0o600);
  try {
    for await (const chunk of content) writeFileSync(file, chunk);
  } finally {
    closeSync(file);
  }
}
