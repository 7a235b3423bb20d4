/** Reads every intact frame of a possibly corrupt log. Unlike `Wal.open`, it modifies no file. */
import type { Entry } from "#store/raft/index.ts";
import type { Disk } from "./disk.ts";
import { describeCorruption, readFileHeader } from "./file-header.ts";
import { findLaterFrame, readFrame, frameSequenceAt } from "./frame.ts";
import type { MemberIdentity } from "./identity.ts";
import { type FrameContents, decodeWalFrame, describeLostSuccessor, isSealed, walSegmentPattern } from "./wal.ts";

export interface SalvagedLog {
  /** Undefined if no segment has an intact header. */
  readonly identity: MemberIdentity | undefined;
  /** In ascending index order, with gaps where the log is corrupt. */
  readonly entries: readonly Entry[];
  readonly commit: number;
  /** The index of the last received snapshot, or 0. */
  readonly snapshotIndex: number;
  /** One description per corrupt region. */
  readonly damage: readonly string[];
}

/** Throws FormatError for a file of a newer format. */
export async function salvageLog({
  disk,
  directory,
}: {
  readonly disk: Disk;
  readonly directory: string;
}): Promise<SalvagedLog> {
  const names = (await disk.list(directory)).filter((name) => walSegmentPattern.test(name)).sort();
  const damage = names.length === 0 ? [`${directory} holds no log`] : [];
  let identity: MemberIdentity | undefined;
  let entries: Entry[] = [];
  let commit = 0;
  let snapshotIndex = 0;
  for (const name of names) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path);
    const bytes = await file.read(0, file.sizeBytes).catch((error: unknown) => {
      damage.push(describeCorruption(error));
    });
    await file.close();
    if (bytes === undefined) continue;
    const start = startOf(bytes, path, damage);
    if (start === undefined) continue;
    identity ??= start.identity;
    const segment = { ...start, path, sequence: Number.parseInt(name, 16), isLast: name === names.at(-1) };
    for (const frame of framesOf(bytes, segment, damage)) {
      ({ commit } = frame.hardState);
      if (frame.snapshotIndex !== undefined) {
        ({ snapshotIndex } = frame);
        entries = [];
      }
      // A new leader's entries replace those from the same index on.
      const first = frame.entries[0]?.index ?? Infinity;
      while (entries.length > 0 && entries.at(-1)!.index >= first) entries.pop();
      for (const entry of frame.entries) entries.push(entry);
    }
  }
  return { identity, entries, commit, snapshotIndex, damage };
}

interface SegmentStart {
  readonly identity?: MemberIdentity;
  readonly seed: number;
  readonly offset: number;
}

/**
 * Reads a segment's header. The seed can often be recovered from a corrupt header. A wrong seed is harmless, because no
 * checksum then matches.
 */
function startOf(bytes: Uint8Array, path: string, damage: string[]): SegmentStart | undefined {
  try {
    const { header, frame } = readFileHeader(bytes, { path, type: "log" });
    return { identity: header, seed: header.seed, offset: frame.end };
  } catch (error) {
    damage.push(describeCorruption(error));
    const [, seed] = /"seed":(\d{1,10})\b/.exec(new TextDecoder().decode(bytes.subarray(0, 512))) ?? [];
    return seed === undefined ? undefined : { seed: Number(seed) >>> 0, offset: 0 };
  }
}

function* framesOf(
  bytes: Uint8Array,
  start: SegmentStart & { readonly path: string; readonly sequence: number; readonly isLast: boolean },
  damage: string[],
): Iterable<FrameContents> {
  const { path, seed } = start;
  for (let { offset, sequence } = start; ;) {
    const frame = readFrame(bytes, offset, { seed, sequence });
    // Past a damaged region, the next frame may be the seal or the end mark.
    if (frame?.payload.length === 0) return;
    if (frame !== undefined) {
      yield decodeWalFrame(frame.payload);
      offset = frame.end;
      sequence++;
      continue;
    }
    if (start.isLast && isSealed(bytes, offset, { seed, sequence })) damage.push(describeLostSuccessor(path));
    const later = findLaterFrame(bytes, offset, { seed, sequence: sequence - 1 });
    if (later === undefined) return;
    if (offset > 0) damage.push(`${path} is damaged between byte ${offset} and byte ${later}`);
    offset = later;
    sequence = frameSequenceAt(bytes, later);
  }
}
