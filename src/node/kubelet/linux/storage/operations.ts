/**
 * `agent storage-operation NAME` runs one call that may block. It reads its parameters as JSON from stdin, because
 * command-line arguments are visible to other users. It prints JSON lines, the last of which is the result.
 */
import { writeSync } from "node:fs";
import { DiskShortageError, errorMessage } from "#lib/base/index.ts";
import { measureDiskUsage, processControl, setOomScoreAdj, unmountTree } from "#lib/linux/io.ts";
import { PR, signals } from "#lib/linux/index.ts";
import { InconsistentCopyError } from "../../storage/storage-host.ts";
import { findBrokenMounts } from "./broken-mounts.ts";
import { growDisk, mountDisk } from "./disks.ts";
import {
  beginHostPathRestore,
  discardHostPathRestore,
  commitHostPathRestore,
  inspectHostPaths,
} from "./host-directories.ts";
import {
  beginVolumeRestore,
  copyLocalVolumes,
  commitVolumeRestore,
  prepareLocalVolume,
  receiveLocalVolume,
  removeStaleVolumeDirectories,
  removeLocalVolume,
} from "./local-disk.ts";
import { mountCifs } from "./mount-cifs.ts";
import { mountNfs } from "./mount-nfs.ts";
import { pathOperations } from "./path-operations.ts";
import { directoryFingerprintOf, mountIdleVolumes } from "./idle-volumes.ts";
import { findDamage, scrubPool } from "./pool-damage.ts";
import { awaitFreedSpace, openPool, remountPool, resizePool } from "./pool.ts";
import { bindMountResolvedPath } from "./symlinks.ts";

export const storageOperations = {
  ...pathOperations,
  bind: bindMountResolvedPath,
  mountNfs,
  mountCifs,
  mountDisk,
  growDisk,
  unmount: unmountTree,
  findBrokenMounts,
  openPool,
  resizePool,
  remountPool,
  scrubPool,
  findDamage,
  prepareLocal: prepareLocalVolume,
  copyLocal: copyLocalVolumes,
  mountIdleVolumes,
  fingerprintOf: directoryFingerprintOf,
  receiveLocal: receiveLocalVolume,
  beginFill: beginVolumeRestore,
  endFill: commitVolumeRestore,
  measureTree: measureDiskUsage,
  inspectHostPaths,
  beginHostPathRestore,
  commitHostPathRestore,
  discardHostPathRestore,
  removeLocal: removeLocalVolume,
  awaitFreedSpace,
  removeLeftovers: removeStaleVolumeDirectories,
};

export type StorageOperations = typeof storageOperations;

export type StorageOperationReport =
  | { readonly isFrozen: boolean }
  | { readonly result?: unknown }
  | { readonly error: string; readonly isInconsistent: boolean; readonly missingBytes?: number | undefined };

/** Only `copyLocal` freezes pods, so only it receives `onFreeze`. */
export function callStorageOperation(
  name: keyof StorageOperations,
  parameters: readonly unknown[],
  onFreeze: (isFrozen: boolean) => void,
): unknown {
  const operation = storageOperations[name] as (...of: readonly unknown[]) => unknown;
  return name === "copyLocal" ? operation(...parameters, onFreeze) : operation(...parameters);
}

export async function runStorageOperation([name = "", argument = ""]: readonly string[]): Promise<void> {
  // Exit when the kubelet exits. The next kubelet repeats the operation, and must not race with this process.
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  // These operations decode untrusted input, which can expand in memory. If this process kept the agent's OOM
  // score, the kernel would kill pods instead of this process.
  if (["receiveLocal", "sendLocal", "archive"].includes(name)) setOomScoreAdj(1000);
  if (name === "sendLocal") return sendLocal(argument);
  if (name === "archive") return (await import("./archiver.ts")).runArchiver(argument);
  const report = (line: StorageOperationReport): void => void writeSync(1, `${JSON.stringify(line)}\n`);
  try {
    const parameters = (await Bun.stdin.json()) as unknown[];
    report({
      result: await callStorageOperation(name as keyof StorageOperations, parameters, (isFrozen) =>
        report({ isFrozen }),
      ),
    });
  } catch (error) {
    report({
      error: errorMessage(error),
      isInconsistent: error instanceof InconsistentCopyError,
      missingBytes: error instanceof DiskShortageError ? error.missingBytes : undefined,
    });
  }
}

/** Reads another node's request from stdin, and writes the response to stdout. */
async function sendLocal(path: string): Promise<void> {
  const { sendTree } = await import("./tree/send-tree.ts");
  for (const chunk of sendTree(path, await Bun.stdin.bytes())) await Bun.write(Bun.stdout, chunk);
}
