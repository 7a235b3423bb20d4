/** The executables of pause processes and monitors. */
import { chmodSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { architecture, cloneMountTree } from "#lib/linux/io.ts";
import { MOUNT_ATTR, MS } from "#lib/linux/index.ts";
import { pauseProgram } from "../../pause-program.ts";
import { monitorProgram } from "../monitor-plan.ts";
import { type RuntimePaths, helperBinaryPath } from "../records.ts";

const sources = { pause: pauseProgram, monitor: monitorProgram };

export type OpenHelperBinary = (name: keyof typeof sources) => number;

/** Writes each executable on first use, because a shim must be able to adopt sandboxes on a full disk. */
export function createHelperBinaries(paths: RuntimePaths): OpenHelperBinary {
  const opened: Partial<Record<keyof typeof sources, number>> = {};
  return (name) => (opened[name] ??= install(helperBinaryPath(paths, name), sources[name](architecture())));
}

function install(path: string, program: Uint8Array): number {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(`${path}.tmp`, program);
  // An ordinary user may execute the program but not read it. The kernel therefore makes the process non-dumpable, so a
  // container that runs as the same user cannot trace the process.
  chmodSync(`${path}.tmp`, 0o111);
  renameSync(`${path}.tmp`, path);
  // Use a read-only mount, so that a container cannot modify the executable of other pods through `/proc/1/exe`.
  return cloneMountTree(path, { set: MOUNT_ATTR.RDONLY, clear: MOUNT_ATTR.NOEXEC, propagation: MS.PRIVATE });
}
