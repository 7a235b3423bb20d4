/** Checks the disk that holds a data directory, which need not exist yet. */
import { closeSync, fdatasync, openSync, rmSync, statfsSync, statSync, type StatsFs, write } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type CheckOutcome, checkPassed } from "#app/checks/index.ts";
import { dataPaths } from "#app/config/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { nearestExistingPath } from "#lib/base/io.ts";
import { diskWarningOf, type Threshold } from "#node/kubelet/eviction/index.ts";

const elsewhere = "choose another disk with --data-dir.";

/** Keyed by the statfs(2) file system type. */
const unfitFileSystems: Readonly<Record<number, string>> = {
  0x01_02_19_94: "tmpfs, whose files are lost on reboot",
  0x69_69: "NFS, on which writes may not be durable",
  0x79_4c_76_30: "overlayfs, which is deleted with its container",
};

export function checkDisk(directory: string, thresholds: readonly Threshold[]): CheckOutcome {
  const holdsImages =
    statSync(nearestExistingPath(directory)).dev === statSync(nearestExistingPath(dataPaths(directory).runtime)).dev;
  return evaluateDiskSpace(directory, statfsSync(nearestExistingPath(directory)), { thresholds, holdsImages });
}

export function evaluateDiskSpace(
  directory: string,
  input: Pick<StatsFs, "type" | "bsize" | "blocks" | "bavail" | "files" | "ffree">,
  { thresholds, holdsImages }: { readonly thresholds: readonly Threshold[]; readonly holdsImages: boolean },
): CheckOutcome {
  const { type, bsize, blocks, bavail, files, ffree } = input;
  const percent = Math.floor((100 * bavail) / blocks);
  const space = `${directory} has ${((bavail * bsize) / 1e9).toFixed(1)} GB free (${percent}%)`;
  if (bavail * bsize < 200e6) return { code: "DiskFull", detail: space };
  const bytes = { available: bavail * bsize, capacity: blocks * bsize };
  // Some file systems, such as Btrfs, report no inodes.
  const inodes = files > 0 ? { available: ffree, capacity: files } : undefined;
  const supplies = {
    "nodefs.available": bytes,
    "nodefs.inodesFree": inodes,
    ...(holdsImages && { "imagefs.available": bytes, "imagefs.inodesFree": inodes }),
  };
  const warning = diskWarningOf(thresholds, { supplies, hasDedicatedImageFs: false }, directory);
  if (warning) return warning;
  const unfit = unfitFileSystems[type];
  return unfit === undefined
    ? checkPassed(space)
    : { code: "FileSystemUnsuitable", detail: `${directory} is on ${unfit}` };
}

const writesMax = 20;
const measureMs = 500;
/** Every write to the cluster waits for one fdatasync. */
const slowMs = 25;

/** Measures fsync latency by appending small records, as the store's log does. */
export async function checkFsyncLatency(directory: string): Promise<CheckOutcome> {
  const path = join(nearestExistingPath(directory), `.kubun-check-${crypto.randomUUID()}`);
  const timesMs: number[] = [];
  try {
    using stack = new DisposableStack();
    const fd = stack.adopt(openSync(path, "wx", 0o600), closeSync);
    // Unlink the open file before another check can block this thread, so that an interruption does not leave it behind.
    rmSync(path);
    for (const endMs = performance.now() + measureMs; timesMs.length < writesMax;) {
      await promisify(write)(fd, new Uint8Array(4096));
      const startMs = performance.now();
      await promisify(fdatasync)(fd);
      timesMs.push(performance.now() - startMs);
      if (performance.now() > endMs) break;
    }
  } catch (error) {
    return {
      code: "DiskNotWritable",
      detail: `${dirname(path)} cannot be written: ${errorMessage(error).split(",")[0]}`,
      ...(errorMessage(error).startsWith("EACCES") && { remedy: `Use sudo, or ${elsewhere}` }),
    };
  }
  timesMs.sort((a, b) => a - b);
  const medianMs = timesMs[timesMs.length >> 1]!;
  const message = `median fsync latency is ${medianMs.toFixed(1)} ms (slowest of ${timesMs.length}: ${timesMs.at(-1)!.toFixed(1)} ms)`;
  return medianMs <= slowMs
    ? checkPassed(message)
    : {
        code: "DiskSlow",
        detail: message,
        remedy: `Every write to the cluster waits this long. Use an SSD: ${elsewhere}`,
      };
}
