/** Every change of a `VolumeRecord`. Each checks the holder, and changes nothing when it is repeated. Pure. */
import { equalJson } from "#lib/base/index.ts";
import { formatTime, parseTime } from "../meta/time.ts";
import { describeHolder, type FormerCopy, type VolumeHolder, type VolumeRecord } from "./record.ts";

/** Another operation holds the volume, or has switched it. */
export class VolumeConflictError extends Error {
  override readonly name = "VolumeConflictError";
}

/** For each of the two kinds. Older directories are reported as unknown, so that they do not pile up unnoticed. */
export const formerCopiesMax = 10;
export const epochsMax = 50;

export const isHeldBy = (record: Pick<VolumeRecord, "holder">, holder: VolumeHolder): boolean =>
  equalJson(record.holder, holder);

/**
 * Keeps pods from mounting the volume, and other operations from switching it. A restore is the user's choice of files,
 * so it ends a conflict.
 *
 * @param at where the caller has seen the volume
 */
export function holdVolume(record: VolumeRecord, holder: VolumeHolder, at: string): VolumeRecord {
  const endsConflict = record.holder?.kind === "conflict" && holder.kind === "restore";
  if (record.holder !== undefined && !isHeldBy(record, holder) && !endsConflict)
    throw new VolumeConflictError(`the volume ${describeHolder(record.holder)}`);
  if (record.current !== at) throw new VolumeConflictError("the volume was moved, restored or failed over meanwhile");
  return { ...record, holder };
}

export interface VolumeCommit {
  readonly from: string;
  readonly to: string;
  readonly nowMs: number;
  /** What becomes of the files at `from`. A move has none of this, because it deletes them. */
  readonly kept?: Omit<FormerCopy, "location"> | undefined;
}

/** Holds the volume, and points it at other files. */
export function commitVolume(record: VolumeRecord, holder: VolumeHolder, commit: VolumeCommit): VolumeRecord {
  const { from, to, nowMs, kept } = commit;
  const held = holdVolume(record, holder, record.current === to ? to : from);
  const endsConflict = record.holder?.kind === "conflict";
  if (record.current === to && !endsConflict) return held;
  // Epochs must differ and ascend, whichever clock they come from.
  const epoch = formatTime(Math.max(nowMs, (parseTime(record.epochs.at(-1)) ?? 0) + 1_000));
  const former = held.former.filter(({ location }) => location !== to);
  const switched = withEpochs({ ...held, current: to, former }, [epoch]);
  return kept && from !== to ? keepCopy(switched, { ...kept, location: from }) : switched;
}

/** Does nothing unless `holder` holds the volume. */
export const releaseVolume = (record: VolumeRecord, holder: VolumeHolder): VolumeRecord =>
  isHeldBy(record, holder) ? { ...record, holder: undefined } : record;

/** Lists a copy, unless it is listed. That switches nothing, so anyone may. */
export function keepCopy(record: VolumeRecord, copy: FormerCopy): VolumeRecord {
  if ([record.current, ...record.former.map(({ location }) => location)].includes(copy.location)) return record;
  const all = [...record.former, copy];
  const latest = (isNewer: boolean) => all.filter(({ mayBeNewer }) => mayBeNewer === isNewer).slice(-formerCopiesMax);
  return { ...record, former: [...latest(false), ...latest(true)] };
}

/** Lists a copy that has writes which the files at `at` lack. If those are in use, holds the volume until a user chooses. */
export function keepNewerCopy(record: VolumeRecord, copy: FormerCopy, at: string): VolumeRecord {
  const next = keepCopy(record, copy);
  const isConflict = next !== record && record.current === at && record.holder === undefined;
  return isConflict ? holdVolume(next, { kind: "conflict" }, at) : next;
}

/** Records that the claim's annotation has the rewinds of these copies. */
export const markReported = (record: VolumeRecord, locations: readonly string[]): VolumeRecord => ({
  ...record,
  former: record.former.map((copy) => {
    const { isUnreported: _, ...reported } = copy;
    return locations.includes(copy.location) ? reported : copy;
  }),
});

export const withEpochs = (record: VolumeRecord, added: readonly string[]): VolumeRecord => ({
  ...record,
  epochs: [...new Set([...record.epochs, ...added])].toSorted().slice(-epochsMax),
});
