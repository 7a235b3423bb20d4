/** Decides what a volume's record and its directories' labels have to learn from each other. Pure. */
import {
  adoptForgottenCopies,
  firstUidOf,
  formerCopiesMax,
  keepCopy,
  type LocalDirectory,
  type VolumeRecord,
  volumeRecordOf,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";

export type LocatedDirectory = LocalDirectory & { readonly location: string };

/** Returns the UID or name of each volume that the directory's label refers to. */
export const volumeKeysOf = ({ volumeUid, setAsideFrom }: LocalDirectory): readonly string[] =>
  [volumeUid, setAsideFrom].filter((each) => each !== undefined);

/** Returns the record with the copies that only the disks know of. */
export function reviewedRecordOf(
  volume: PersistentVolume,
  record: VolumeRecord,
  directories: readonly LocatedDirectory[],
): VolumeRecord {
  const own = directories.filter(({ volumeUid }) => volumeUid === firstUidOf(volume));
  let next = adoptForgottenCopies(record, new Map(own.map((each) => [each.location, each])));
  // An import swaps directories on its node, and cannot write the record. Its label describes the files too, so it displaces no other copy.
  for (const { location, setAsideAt } of directories.filter(
    ({ setAsideFrom }) => setAsideFrom === volume.metadata.name,
  )) {
    if (next.former.filter(({ mayBeNewer }) => !mayBeNewer).length < formerCopiesMax)
      next = keepCopy(next, {
        location,
        mayBeNewer: false,
        cause: "import",
        ...(setAsideAt && { dataTime: setAsideAt }),
      });
  }
  return next;
}

/** Returns the former copies that the volume's pods have used, and whose labels do not say yet that they are superseded. */
export function unmarkedCopiesOf(
  volume: PersistentVolume,
  directories: readonly LocatedDirectory[],
): readonly string[] {
  const { former, epochs } = volumeRecordOf(volume);
  const used = new Set(former.flatMap(({ location, cause }) => (cause === "import" ? [] : location)));
  return directories
    .filter(({ location, supersededAt }) => epochs.length > 0 && used.has(location) && supersededAt === undefined)
    .filter(({ volumeUid = firstUidOf(volume) }) => volumeUid === firstUidOf(volume))
    .map(({ location }) => location);
}
