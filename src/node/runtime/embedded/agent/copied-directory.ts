/** Detects a runtime directory that was copied or moved while its sandboxes were running. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { readJsonFile } from "#lib/base/io.ts";
import { isProcessAlive, type ProcessIdentity } from "#lib/linux/io.ts";
import { pauseRecordPath, sandboxesPath, type ShimConfig, shimConfigPath } from "../records.ts";

/**
 * Returns an error message if `directory` records running sandboxes that were started from another path. They cannot be
 * adopted, because their shim, sockets and volumes belong to that path.
 */
export function explainCopiedDirectory(directory: string): string | undefined {
  const paths = { directory: resolve(directory), runDirectory: "" };
  for (const id of existsSync(sandboxesPath(paths)) ? readdirSync(sandboxesPath(paths)) : []) {
    const origin = readJsonFile<ShimConfig>(shimConfigPath(paths, id))?.directory ?? paths.directory;
    if (origin === paths.directory || !isProcessAlive(readJsonFile<ProcessIdentity>(pauseRecordPath(paths, id))))
      continue;
    const from = dirname(origin);
    const stop = `run "agent stop --data-dir ${shellQuoteIfNeeded(from)}"`;
    const remedy = existsSync(origin)
      ? `${stop}, and copy the directory again`
      : `move it back, ${stop}, and move it again`;
    return (
      `pods of this node still run from ${from}, so ${dirname(paths.directory)} may lack their latest writes; ` +
      `${remedy}, as described in docs/guides/maintenance.md`
    );
  }
  return undefined;
}
