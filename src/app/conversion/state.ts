/**
 * A node's own record of its conversion. Every start reads this module, so it loads none of the steps.
 *
 * ```
 * kubun-conversion.new/          is being written; the data directory is unchanged
 * kubun-conversion/state.json    the decision: from here on, each start completes the conversion
 * kubun-conversion/new/          converted files that are not in place yet
 * kubun-conversion/old/          the files as they were, until the node is healthy
 * kubun-conversion/etcd.db       likewise, an external etcd
 * ```
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { decodeJson, type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";

const stateSchema = v.object({
  /** The data format before the conversion. */
  from: v.number(),
  /** What moves to `old/`. Like `installed`, these paths are relative to the data directory. */
  moved: v.array(v.string()),
  /** What then moves in from `new/`, in order. */
  installed: v.array(v.string()),
});
export type ConversionState = Infer<typeof stateSchema>;

export const conversionPathsOf = (directory: string) => ({
  state: join(directory, "state.json"),
  new: join(directory, "new"),
  old: join(directory, "old"),
  datastore: join(directory, "etcd.db"),
});

/** Returns undefined unless the node keeps files from before a conversion. */
export function readConversionState(paths: DataPaths): ConversionState | undefined {
  const { state } = conversionPathsOf(paths.conversion);
  return existsSync(state) ? decodeJson(stateSchema, readFileSync(state), state) : undefined;
}

const oldNodeFileSchema = v.object({ format: v.picklist([1, 2]) });

/** Returns the format of a `node.json` if it needs a conversion. Whoever reads any other file reports what is wrong. */
export const oldFormatOf = (nodeFile: string | Uint8Array): number | undefined =>
  tryDecodeJson(oldNodeFileSchema, nodeFile)?.format;

export function readOldFormat(paths: DataPaths): number | undefined {
  try {
    return oldFormatOf(readFileSync(paths.node));
  } catch {
    return undefined;
  }
}

export const needsConversion = (paths: DataPaths): boolean =>
  readOldFormat(paths) !== undefined || existsSync(conversionPathsOf(paths.conversion).new);
