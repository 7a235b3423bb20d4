/** The object history, whose versions a user can compare and restore. */
import { existsSync } from "node:fs";
import type { World } from "#lib/base/index.ts";
import { replaceFile } from "#lib/base/io.ts";
import { rewriteArchive } from "#store/history/io.ts";
import { convertValue } from "../values.ts";

/** Writes the converted copy of `history.db`. A damaged file is copied as it is, for the node to report and replace. */
export async function convertHistory(
  { log }: World,
  { source, target, from }: { readonly source: string; readonly target: string; readonly from: number },
): Promise<void> {
  for (const suffix of ["", "-wal"])
    if (existsSync(source + suffix)) await replaceFile(target + suffix, Bun.file(source + suffix).stream());
  try {
    rewriteArchive(target, (key, value) => convertValue(key, value, from));
  } catch (error) {
    const { code = "" } = error as { readonly code?: string };
    if (!/^(SQLITE_(CORRUPT|NOTADB|ERROR)|ZSTD)/.test(code)) throw error;
    log.warn("failed to convert the damaged object history", { path: source, error });
  }
}
