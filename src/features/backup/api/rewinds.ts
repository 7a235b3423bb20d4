/**
 * A rewind replaces the files of a claim that was in use, so its pods no longer see their latest writes. It is recorded
 * on the claim, because the users of a namespace can read neither volumes nor Restores.
 */
import { localVolumeAnnotations } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";

export interface Rewind {
  /** In RFC 3339, as is `backupTime`. */
  readonly time: string;
  readonly cause: "failover" | "restore";
  /** Undefined if the new files are an empty volume, or a directory of unknown age. */
  readonly backupTime: string | undefined;
  /** The replaced directory, as `NODE/DIRECTORY`. */
  readonly directory: string;
}

const rewindsMax = 5;
/** Strict, because a tenant can write the annotation, and its fields end up in alerts. */
const linePattern = /^([\dT:-]{19}Z) (failover|restore) ([\dT:-]{19}Z|-) ([a-z\d.-]{0,253}\/[a-z\d.-]{1,253})$/;

/** Returns the latest rewinds that nobody has acknowledged, oldest first. */
export function rewindsOf({ metadata }: PersistentVolumeClaim): readonly Rewind[] {
  const lines = metadata.annotations?.[localVolumeAnnotations.rewinds]?.split("\n") ?? [];
  return lines.slice(-rewindsMax).flatMap((line) => {
    const [, time = "", cause, backupTime, directory = ""] = linePattern.exec(line) ?? [];
    if (cause !== "failover" && cause !== "restore") return [];
    return [{ time, cause, backupTime: backupTime === "-" ? undefined : backupTime, directory }];
  });
}

/** Returns the claim's new annotation. A repeated attempt to replace the same directory replaces its record. */
export function rewindsAnnotationWith(claim: PersistentVolumeClaim, added: Rewind, undone?: string): string {
  return [...rewindsOf(claim).filter(({ directory }) => directory !== added.directory && directory !== undone), added]
    .slice(-rewindsMax)
    .map(({ time, cause, backupTime = "-", directory }) => `${time} ${cause} ${backupTime} ${directory}`)
    .join("\n");
}
