/**
 * A rewind replaces the files of a claim that was in use, so its pods no longer see their latest writes. It is copied
 * from the volume's record to the claim, because the users of a namespace can read neither volumes nor Restores.
 */
import { localVolumeAnnotations } from "../kinds/storage/local-volumes.ts";
import type { PersistentVolumeClaim } from "../types/core.v1.ts";
import type { VolumeRecord } from "./record.ts";

export interface Rewind {
  /** In RFC 3339, as is `backupTime`. */
  readonly time: string;
  readonly cause: "failover" | "idle-failover" | "restore";
  /** Undefined if the new files are an empty volume, or a directory of unknown age. */
  readonly backupTime: string | undefined;
  /** The replaced directory, as `NODE/DIRECTORY`. */
  readonly directory: string;
}

const rewindsMax = 5;
/** Strict, because the fields end up in alerts. */
const linePattern = /^([\dT:-]{19}Z) ([a-z-]+) ([\dT:-]{19}Z|-) ([a-z\d.-]{0,253}\/[a-z\d.-]{1,253})$/;

/** Returns the latest rewinds that nobody has acknowledged, oldest first. */
export function rewindsOf({ metadata }: PersistentVolumeClaim): readonly Rewind[] {
  const lines = metadata.annotations?.[localVolumeAnnotations.rewinds]?.split("\n") ?? [];
  return lines.slice(-rewindsMax).flatMap((line) => {
    const [, time = "", cause, backupTime, directory = ""] = linePattern.exec(line) ?? [];
    if (cause !== "failover" && cause !== "idle-failover" && cause !== "restore") return [];
    return [{ time, cause, backupTime: backupTime === "-" ? undefined : backupTime, directory }];
  });
}

/** Returns the rewinds that the claim does not have yet. */
export const unreportedRewindsOf = ({ former }: VolumeRecord): readonly Rewind[] =>
  former
    .filter(({ isUnreported }) => isUnreported)
    .map(({ location, cause, dataTime = "", rewoundTo }) => ({
      time: dataTime,
      cause: cause === "failover" || cause === "idle-failover" ? cause : "restore",
      backupTime: rewoundTo,
      directory: location,
    }));

/** Returns the claim's new annotation. A rewind is no longer reported once its directory is `current` again. */
export function rewindsAnnotationWith(claim: PersistentVolumeClaim, added: readonly Rewind[], current: string): string {
  const dropped = new Set([current, ...added.map(({ directory }) => directory)]);
  return [...rewindsOf(claim).filter(({ directory }) => !dropped.has(directory)), ...added]
    .slice(-rewindsMax)
    .map(({ time, cause, backupTime = "-", directory }) => `${time} ${cause} ${backupTime} ${directory}`)
    .join("\n");
}
