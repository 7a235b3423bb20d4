/**
 * `last-failure.json` records why the agent last failed, so that `agent status` can report it while the agent is down.
 */
import { existsSync, readFileSync } from "node:fs";
import * as v from "valibot";
import { errorMessage, UnreadableFormatError } from "#lib/base/index.ts";
import { removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { DataPaths } from "./paths.ts";

const lastFailureSchema = v.object({
  /** RFC 3339. */
  time: v.string(),
  message: v.string(),
});
export type LastFailure = Infer<typeof lastFailureSchema>;

const messageLengthMax = 2_000;

/** Writes only if the directory holds a node. Never throws, so that it cannot mask the failure being recorded. */
export function recordLastFailure(paths: DataPaths, error: unknown): void {
  // Do not modify a data directory that belongs to another version.
  if (error instanceof UnreadableFormatError) return;
  const message = errorMessage(error).slice(0, messageLengthMax);
  // Skip repeated failures: a crash loop must not wear out the disk, and the first timestamp shows when it began.
  if (!existsSync(paths.node) || readLastFailure(paths)?.message === message) return;
  try {
    replaceFileSync(paths.lastFailure, JSON.stringify({ time: new Date().toISOString(), message }));
  } catch {
    // The disk is full or read-only, which `agent status` checks for itself.
  }
}

/** Returns undefined if the last start succeeded, or the record cannot be read. */
export function readLastFailure(paths: DataPaths): LastFailure | undefined {
  try {
    return tryDecodeJson(lastFailureSchema, readFileSync(paths.lastFailure));
  } catch {
    return undefined;
  }
}

export function clearLastFailure(paths: DataPaths): void {
  try {
    removeDurablySync(paths.lastFailure);
  } catch {
    // A read-only disk must not stop a running node. It is reported separately.
  }
}
