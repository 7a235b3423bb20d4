import { inspectMirroredFile, type MirroredFile, replaceFileSync, type TextValidator } from "#lib/base/io.ts";
import type { RepairLog } from "./repair.ts";

/** Rewrites a damaged file from its mirror, and returns what was found before. Throws if the disk cannot be written. */
export function repairFromMirror(path: string, repairs: RepairLog | undefined, isValid?: TextValidator): MirroredFile {
  const found = inspectMirroredFile(path, isValid);
  if (found.state === "damaged") {
    repairs?.quarantine(path);
    replaceFileSync(path, found.text, { isRepair: true, temporary: `${path}.part.new` });
    repairs?.report({ path, damage: found.damage, source: "copy" });
  }
  return found;
}
