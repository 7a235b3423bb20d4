/** Decides when a disk or the pool is about to fill, and which volume must stop writing to it. Pure. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import type { DiskRoom } from "./storage-host.ts";

export interface MeasuredVolume {
  /** `namespace/name`. */
  readonly claim: string;
  readonly capacityBytes: number;
  /** Infinite if the files cannot be measured, which is usually their owner's doing. */
  readonly usedBytes: number;
}

export type Space = "disk" | "pool";

export interface Measurement extends Pick<MeasuredVolume, "usedBytes"> {
  readonly atMs: number;
  readonly roomBytes: Readonly<Record<Space, number>>;
}

/** Volumes that have taken less of the lost room are not the cause, as when a backup makes a copy. */
const culpritShareMin = 0.1;

/** Writers are stopped before kubun's own copies fail, and before deleted files are freed. */
const floor = { bytesMax: 32 * 2 ** 20, share: 0.02 };
/** A fast writer is stopped earlier, by what it writes in `ms`. One large `fallocate` looks infinitely fast. */
const lead = { ms: 1_000, bytesMax: 256 * 2 ** 20, share: 0.15 };
/** No writer fills the room between two checks. */
const fastestBytesPerMs = 4 * 2 ** 20;
/** A remedy has a limited length. */
const commandsMax = 3;
const rateHalfLifeMs = 250;
const checkMs = { filling: 20, idle: 100, max: 5_000 };
/** File systems take some blocks even for an empty directory. */
const toleratedBytes = 2 ** 20;

export const roomFloorOf = ({ totalBytes }: DiskRoom): number => Math.min(floor.bytesMax, floor.share * totalBytes);

/** Returns bytes per millisecond. A writer pauses while the kernel flushes, so a rate is forgotten only gradually. */
export function fillRateOf(last: DiskRoom & { readonly bytesPerMs: number }, now: DiskRoom, elapsedMs: number): number {
  const lostBytes = last.roomBytes > now.roomBytes ? last.roomBytes - now.roomBytes : 0;
  const remembered = last.bytesPerMs * 0.5 ** (elapsedMs / rateHalfLifeMs);
  return Math.min(fastestBytesPerMs, Math.max(lostBytes / Math.max(1, elapsedMs), remembered));
}

/** Below this room, a space that fills at the given rate is about to be full. */
export const roomLimitOf = (room: DiskRoom, bytesPerMs: number): number =>
  roomFloorOf(room) + Math.min(Math.max(0, bytesPerMs) * lead.ms, lead.bytesMax, lead.share * room.totalBytes);

/** With less room, a writer that was stopped would be stopped again at once. */
export const hasAmpleRoom = (room: DiskRoom): boolean => room.roomBytes >= 2 * roomLimitOf(room, Infinity);

export const checkDelayMsOf = (room: DiskRoom, bytesPerMs: number): number =>
  Math.min(
    checkMs.max,
    Math.max(
      bytesPerMs * lead.ms > roomFloorOf(room) ? checkMs.filling : checkMs.idle,
      (room.roomBytes - roomLimitOf(room, Infinity)) / fastestBytesPerMs,
    ),
  );

export const isOverClaim = ({ usedBytes, capacityBytes }: MeasuredVolume): boolean =>
  capacityBytes > 0 && usedBytes > capacityBytes + toleratedBytes;

/**
 * Returns which part of the room that was lost most recently has gone into the volume.
 *
 * @param of `resizedAtMs` is when the pool last took a gigabyte at once, which hides what the writers took
 */
export function shareOfLoss(
  history: readonly Measurement[],
  of: { readonly space: Space; readonly stepBytes: number; readonly resizedAtMs: number },
): number {
  const latest = history.at(-1)!;
  const lostSince = ({ roomBytes }: Measurement): number => roomBytes[of.space] - latest.roomBytes[of.space];
  const base = history.findLast((each) => lostSince(each) >= of.stepBytes) ?? history[0]!;
  if (base === latest || latest.usedBytes === Infinity) return 1;
  const grownBytes = latest.usedBytes - base.usedBytes;
  if (grownBytes <= 0) return 0;
  return lostSince(base) < of.stepBytes || base.atMs <= of.resizedAtMs ? 1 : grownBytes / lostSince(base);
}

/** Returns undefined unless stopping the volumes that are over their claims would make a difference. */
export function findFurthestOverClaim<T extends MeasuredVolume & { readonly share: number }>(
  volumes: readonly T[],
): T | undefined {
  const growing = volumes.filter((each) => isOverClaim(each) && each.share > 0);
  if (growing.reduce((sum, { share }) => sum + share, 0) < culpritShareMin) return undefined;
  return growing.toSorted((a, b) => b.usedBytes - b.capacityBytes - (a.usedBytes - a.capacityBytes))[0];
}

/** For the pod's Events and status, which its tenant reads. */
export const explainStop = (volume: MeasuredVolume): string =>
  `${describeExcess(volume)}, and the node's disk is nearly full; ${isMeasured(volume) ? `to enlarge the claim, run: ${enlargeCommandOf(volume)}` : "free up space"}`;

export function overClaimProblemOf(volumes: readonly MeasuredVolume[]): ComponentProblem {
  const commands = volumes.filter(isMeasured).slice(0, commandsMax).map(enlargeCommandOf).join("; ");
  const advice = `Free up space on the disk, or move the volume with "agent volume move CLAIM". To enlarge the claim, so that its pods use the remaining space, run: ${commands}`;
  return {
    code: "VolumeOverClaim",
    detail: volumes.map(describeExcess).join("; "),
    ...(commands && { remedy: advice }),
  };
}

const isMeasured = ({ usedBytes }: MeasuredVolume): boolean => usedBytes !== Infinity;

const describeExcess = (volume: MeasuredVolume): string =>
  isMeasured(volume)
    ? `claim ${volume.claim} asks for ${formatBytes(volume.capacityBytes)}, but holds ${formatBytes(volume.usedBytes)}`
    : `the files of claim ${volume.claim} cannot be measured`;

function enlargeCommandOf({ claim, usedBytes }: MeasuredVolume): string {
  const [namespace, name] = claim.split("/") as [string, string];
  const storage = `${Math.ceil((1.25 * usedBytes) / 2 ** 30)}Gi`;
  return `agent patch pvc ${name} -n ${namespace} -p '${JSON.stringify({ spec: { resources: { requests: { storage } } } })}'`;
}
