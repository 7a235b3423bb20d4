/**
 * `last-failure.json` records why the agent last failed, so that `agent status` can report it while the agent is down.
 */
import { existsSync, readFileSync } from "node:fs";
import * as v from "valibot";
import { errorMessage, UnreadableFormatError } from "#lib/base/index.ts";
import { removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { isSystemdService } from "./data-disk.ts";
import type { DataPaths } from "./paths.ts";

const lastFailureSchema = v.object({
  /** RFC 3339. */
  time: v.string(),
  message: v.string(),
});
export type LastFailure = Infer<typeof lastFailureSchema>;

const messageLengthMax = 2_000;

/** The installed node falls back to tmpfs, because the failure may be its disk. */
const filesOf = ({ root, lastFailure }: DataPaths): readonly string[] =>
  isSystemdService(root) ? [lastFailure, "/run/kubun/last-failure.json"] : [lastFailure];

/** Writes only if the directory holds a node. Never throws, so that it cannot mask the failure being recorded. */
export function recordLastFailure(paths: DataPaths, error: unknown): void {
  // Do not modify a data directory that belongs to another version.
  if (error instanceof UnreadableFormatError) return;
  const message = errorMessage(error).slice(0, messageLengthMax);
  // Skip repeated failures: a crash loop must not wear out the disk, and the first timestamp shows when it began.
  if (!existsSync(paths.node) || readLastFailure(paths)?.message === message) return;
  clearLastFailure(paths);
  for (const path of filesOf(paths)) {
    try {
      replaceFileSync(path, JSON.stringify({ time: new Date().toISOString(), message }));
      return;
    } catch {
      // The disk is full or read-only, which `agent status` also checks for itself.
    }
  }
}

/** Returns undefined if the last start succeeded, or the record cannot be read. */
export function readLastFailure(paths: DataPaths): LastFailure | undefined {
  try {
    const path = filesOf(paths).findLast(existsSync);
    return path === undefined ? undefined : tryDecodeJson(lastFailureSchema, readFileSync(path));
  } catch {
    return undefined;
  }
}

export function clearLastFailure(paths: DataPaths): void {
  try {
    for (const path of filesOf(paths).toReversed().filter(existsSync)) removeDurablySync(path);
  } catch {
    // A read-only disk must not stop a running node. It is reported separately.
  }
}
