/**
 * Some subprocesses keep serving their ports after the agent exits, so that a restart drops no traffic. For each such
 * subprocess, a file lists its running processes and their sockets (docs/internals/ingress.md#the-proxys-process).
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { decodeJson, dictionary, type Infer } from "#lib/base/schema/index.ts";
import { isProcessAlive, type ProcessIdentity } from "#lib/linux/io.ts";
import type { DataPaths } from "./paths.ts";

export const detachedSubprocesses = ["services", "ingress"] as const;
export type DetachedSubprocessName = (typeof detachedSubprocesses)[number];

const socketsFileSchema = v.object({
  /** Oldest first. All but the last are draining their requests. */
  processes: v.array(v.object({ pid: v.number(), startId: v.string() })),
  /** Socket inodes, keyed by address. */
  inodes: dictionary(v.number()),
});
export type SocketsFile = Infer<typeof socketsFileSchema>;

export const socketsFileOf = ({ sockets }: DataPaths, name: DetachedSubprocessName): string =>
  join(sockets, `${name}.json`);

/**
 * Returns an empty record if the file is missing or truncated. It is never synced, because its processes do not survive
 * a machine crash either.
 */
export function readSocketsFile(path: string): SocketsFile {
  try {
    return decodeJson(socketsFileSchema, readFileSync(path), path);
  } catch {
    return { processes: [], inodes: {} };
  }
}

/** File system errors are thrown to the caller. */
export function writeSocketsFile(path: string, file: SocketsFile): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(`${path}.new`, JSON.stringify(file));
  renameSync(`${path}.new`, path);
}

/** Returns this data directory's live port-serving subprocesses, including those whose agent has exited. */
export const findDetachedProcesses = (paths: DataPaths): readonly ProcessIdentity[] =>
  detachedSubprocesses.flatMap((name) => readSocketsFile(socketsFileOf(paths, name)).processes.filter(isProcessAlive));
