/**
 * Copies a volume as it is at one point in time, on a file system without snapshots (decision 0097).
 *
 *     copy ──► copy what has changed ──► freeze the pods ──► copy what has changed ──► compare stamps ──► thaw
 *                │ nothing has changed
 *                └──► the copy is complete, and no pod is frozen
 */
import { closeSync, statfsSync } from "node:fs";
import { InconsistentCopyError, type Writers } from "#node/kubelet/storage/storage-host.ts";
import { freezePods } from "../freezer.ts";
import { updateContent } from "./content.ts";
import { settleMs, SourceTree } from "./source-tree.ts";
import type { PassOutcome, TargetTree } from "./target-tree.ts";

/** Each pass while the pods run leaves less for the freeze. Further passes gain little. */
const livePassesMax = 3;
/** On ext4, xfs, btrfs and f2fs, a write through `mmap` to a clean page sets the times of the file. On tmpfs it does not. */
const magicsWithExactTimes: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e, 0xf2f52010]);

/** `onFreeze` is called before the pods are frozen, and after they are thawed. Throws InconsistentCopyError. */
export async function copyTree(
  from: string,
  target: TargetTree,
  { podUids, freezeMsMax }: Writers,
  onFreeze: (isFrozen: boolean) => void,
): Promise<void> {
  using source = new SourceTree(from);
  const hasExactTimes = podUids.length === 0 || magicsWithExactTimes.has(statfsSync(from).type >>> 0);
  const livePass = () => copyChanges(source, target, { isLive: true, onProgress() {} });
  livePass();
  target.sync();
  for (let passes = 1; passes < livePassesMax && hasExactTimes; passes++) {
    if (livePass().changes === 0) return target.finish();
  }
  if (!hasExactTimes) target.distrustFiles();

  const freezer = await freezePods(podUids, freezeMsMax, onFreeze);
  if (freezer === undefined) {
    // The last changes may be those of a pod that has just ended.
    await Bun.sleep(settleMs);
    livePass();
    if (livePass().changes === 0) return target.finish();
    throw new InconsistentCopyError(
      "the volume keeps changing, and the program that writes to it cannot be frozen: it is no container of a pod with " +
        "this claim, or its container is older than this version of kubun; stop or restart it",
    );
  }
  try {
    const { misses } = copyChanges(source, target, { isLive: false, onProgress: freezer.checkTime });
    if (misses > 0 || !target.matches(source.entries()) || !freezer.isFrozen()) {
      freezer.checkTime();
      throw new InconsistentCopyError(
        "the volume changed while its pods were frozen; stop the other program that writes to it, such as a pod with a " +
          "hostPath",
      );
    }
  } finally {
    await freezer.thaw();
  }
  target.finish();
}

function copyChanges(
  source: SourceTree,
  target: TargetTree,
  { isLive, onProgress }: { readonly isLive: boolean; readonly onProgress: () => void },
): PassOutcome {
  for (const entry of source.entries()) {
    onProgress();
    if (!target.offer(entry)) continue;
    using opened = source.open(entry, { isLive });
    if (opened === undefined) {
      target.miss();
      continue;
    }
    if (opened.fd !== undefined) {
      const fd = target.openFile(entry);
      try {
        updateContent({ source: opened.fd, target: fd, size: entry.size }, onProgress);
      } finally {
        closeSync(fd);
      }
    }
    target.install(entry, opened.details);
  }
  return target.endPass();
}
