/**
 * A copy of the installed restic that creates keys with cheap scrypt parameters, as restic's own tests do.
 *
 * restic calibrates each key so that opening the repository takes half a second of CPU time, which is most of the cost
 * of a backup test. No flag changes that. The parameters are stored with the key, so any restic reads the repositories.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { findCommand } from "../tools.ts";

export const fastResticDirectory = resolve(".cache/fast-restic");

/** The adjacent variables `KDFMemory` and `KDFTimeout` of restic's internal/repository/key.go. */
const kdfLimits = (megabytes: bigint, timeoutMs: bigint) =>
  Buffer.from(new BigInt64Array([megabytes, timeoutMs * 1_000_000n]).buffer);

export function writeFastRestic(): void {
  const installed = findCommand("restic");
  if (installed === undefined) throw new Error("restic is not installed");

  const binary = readFileSync(installed);
  const defaults = kdfLimits(60n, 500n);
  const offset = binary.indexOf(defaults);
  if (offset >= 0 && offset === binary.lastIndexOf(defaults)) binary.set(kdfLimits(1n, 5n), offset);
  else console.log(`Backup tests will be slower, because the scrypt limits of ${installed} cannot be lowered.`);

  // Another shard may be running the previous copy.
  const draft = join(fastResticDirectory, `restic.${process.pid}`);
  mkdirSync(fastResticDirectory, { recursive: true });
  writeFileSync(draft, binary, { mode: 0o755 });
  renameSync(draft, join(fastResticDirectory, "restic"));
}
