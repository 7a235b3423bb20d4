/**
 * Makes point-in-time copies of volumes on a file system without snapshots (docs/internals/volumes.md#snapshots).
 *
 * ```
 * copy ──► copy changes ──► freeze the pods ──► copy changes ──► compare stamps ──► thaw
 *            │ nothing has changed
 *            └──► done, without freezing any pod
 * ```
 */
import { closeSync } from "node:fs";
import { InconsistentCopyError, type VolumeWriters } from "#node/kubelet/storage/storage-host.ts";
import { freezePods } from "../freezer.ts";
import { syncFileContent } from "./content.ts";
import { mmapWritesUpdateMtime, timestampGranularityMs, SourceTree } from "./source-tree.ts";
import type { CopyPassResult, TargetTree } from "./target-tree.ts";

/** Each pass that runs before the pods are frozen shortens the freeze. More passes than this gain little. */
const livePassesMax = 3;

export interface CopyHooks {
  /** Called before the pods are frozen, and after they are thawed. */
  readonly onFreeze: (isFrozen: boolean) => void;
  /** Called repeatedly while data is copied. May throw to abort. */
  readonly onData: () => void;
}

/**
 * Copies all sources as of the same point in time.
 *
 * @throws InconsistentCopyError if the sources cannot be kept still
 */
export async function copyTrees(
  directories: readonly { readonly from: string; readonly target: TargetTree }[],
  { podUids, freezeMsMax }: VolumeWriters,
  { onFreeze, onData }: CopyHooks,
): Promise<void> {
  using sources = new DisposableStack();
  const trees = directories.map(({ from, target }) => ({ source: sources.use(new SourceTree(from)), target }));
  const hasExactTimes = podUids.length === 0 || directories.every(({ from }) => mmapWritesUpdateMtime(from));
  const hasLivePassChanges = () =>
    trees.map((tree) => copyChanges(tree, { isLive: true, onProgress: onData })).some(({ changes }) => changes > 0);
  const finish = () => trees.forEach(({ target }) => target.finish());
  hasLivePassChanges();
  for (const { target } of trees) target.sync();
  for (let passes = 1; passes < livePassesMax && hasExactTimes; passes++) {
    if (!hasLivePassChanges()) return finish();
  }
  if (!hasExactTimes) for (const { target } of trees) target.distrustFiles();

  const freezer = await freezePods(podUids, freezeMsMax, onFreeze);
  if (freezer === undefined) {
    // The last changes may have come from a pod that has just exited.
    await Bun.sleep(timestampGranularityMs);
    hasLivePassChanges();
    if (!hasLivePassChanges()) return finish();
    throw new InconsistentCopyError(
      "the volume keeps changing, and the process that writes to it cannot be frozen: it is not in a pod that uses " +
        "this claim, or its container was started by an older version of kubun; stop or restart it",
    );
  }
  try {
    const onProgress = (): void => {
      freezer.checkTime();
      onData();
    };
    const outcomes = trees.map((tree) => copyChanges(tree, { isLive: false, onProgress }));
    const isComplete = outcomes.every(({ misses }) => misses === 0);
    if (!isComplete || !trees.every(({ source, target }) => target.matches(source.entries())) || !freezer.isFrozen()) {
      freezer.checkTime();
      throw new InconsistentCopyError(
        "the volume changed while its pods were frozen; stop the other process that writes to it, such as a pod with a " +
          "hostPath",
      );
    }
  } finally {
    await freezer.thaw();
  }
  finish();
}

function copyChanges(
  { source, target }: { readonly source: SourceTree; readonly target: TargetTree },
  { isLive, onProgress }: { readonly isLive: boolean; readonly onProgress: () => void },
): CopyPassResult {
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
        syncFileContent({ source: opened.fd, target: fd, size: entry.size }, onProgress);
      } finally {
        closeSync(fd);
      }
    }
    target.install(entry, opened.details);
  }
  return target.endPass();
}
