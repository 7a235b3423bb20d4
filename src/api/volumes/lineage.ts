/**
 * Compares a volume's record with the labels on the nodes' disks, which a restore of the cluster does not take back
 * (docs/internals/volumes.md#copies-prove-their-age). Pure.
 */
import type { LocalDirectory } from "../bundled/local-volume-inventory.ts";
import type { VolumeRecord } from "./record.ts";
import { epochsMax, holdVolume, keepCopy, withEpochs } from "./transitions.ts";

export type LineageLabel = Pick<LocalDirectory, "volumeUid" | "epoch" | "supersededAt" | "supersededBy">;

/** Reports whether the volume was switched at `epoch` in a history that the store no longer has. */
function isForgotten({ epochs }: VolumeRecord, epoch: string | undefined): epoch is string {
  if (epoch === undefined || epochs.includes(epoch)) return false;
  return epochs.length < epochsMax || epoch > epochs[0]!;
}

/** Reports whether other files have replaced the volume's current directory, which has this label, without its record knowing. */
export const isSuperseded = (record: VolumeRecord, volumeUid: string | undefined, label: LineageLabel): boolean =>
  label.volumeUid === volumeUid && isForgotten(record, label.supersededAt);

/**
 * Lists the copies from a forgotten history. If one is newer than the current files, holds the volume until the user
 * chooses. Changes nothing while an operation holds the volume.
 *
 * @param labels the labels that name the volume, by location
 */
export function adoptForgottenCopies(record: VolumeRecord, labels: ReadonlyMap<string, LineageLabel>): VolumeRecord {
  if (record.holder !== undefined && record.holder.kind !== "conflict") return record;
  const own = labels.get(record.current);
  const copies = [
    ...[...labels].map(([location, { epoch }]) => ({ location, epoch })),
    ...[...labels.values()].map(({ supersededBy: location = "", supersededAt: epoch }) => ({ location, epoch })),
  ].flatMap(({ location, epoch }) => (isForgotten(record, epoch) ? { location, epoch } : []));
  if (copies.length === 0) return record;

  const others = copies.filter(({ location }) => location !== record.current);
  const sorted = others.toSorted((a, b) => a.epoch.localeCompare(b.epoch));
  let next = withEpochs(
    record,
    copies.map(({ epoch }) => epoch),
  );
  for (const { location, epoch } of sorted) {
    const former = next.former.filter((each) => each.location !== location);
    next = keepCopy({ ...next, former }, { location, mayBeNewer: true, cause: "found", dataTime: epoch });
  }
  // The current files are the latest choice if pods have used them in the forgotten history too, or if a user has restored them since.
  const choices = [
    ...copies.flatMap(({ location, epoch }) => (location === record.current && !own?.supersededAt ? epoch : [])),
    ...record.former.flatMap(({ cause, dataTime = "" }) => (cause === "restore" ? dataTime : [])),
  ];
  const newest = sorted.at(-1)?.epoch;
  const isConflict = newest !== undefined && choices.every((time) => time < newest);
  return isConflict ? holdVolume(next, { kind: "conflict" }, record.current) : next;
}
