/**
 * Names the owner of a state directory's resources on the host, such as network devices and a daemon's containers. The
 * name is derived from the directory's first path, so a node still recognizes its resources after its data has moved.
 */
import { createHash } from "node:crypto";
import { join, resolve } from "node:path";
import { readJsonFile, replaceFileSync } from "./files.ts";

const recordOf = (directory: string): string => join(directory, "owner.json");
const firstPathOf = (directory: string) => readJsonFile<{ readonly firstPath: string }>(recordOf(directory))?.firstPath;

/** Returns a SHA-256 digest. The directory need not exist. */
export const directoryOwnerDigest = (directory: string): Buffer =>
  createHash("sha256")
    .update(firstPathOf(directory) ?? resolve(directory))
    .digest();

/** Makes the directory keep its current digest wherever it is moved. Idempotent. */
export function persistOwnerDigest(directory: string): void {
  if (firstPathOf(directory) === undefined)
    replaceFileSync(recordOf(directory), JSON.stringify({ firstPath: resolve(directory) }));
}
