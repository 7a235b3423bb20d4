import { type ImageSelection, isDigestReference } from "#api/index.ts";
import { snapshotContents } from "../../api/backups.ts";
import type { Backup } from "../../api/kinds/backup.ts";
import type { BackupContext } from "../engine.ts";
import { BackupRepositories } from "../repositories.ts";
import { readFromAnyCopy } from "./restore-copies.ts";

/** Loads all images in the backup, or those in `selection` that the cluster lacks. */
export async function restoreImages(context: BackupContext, backup: Backup, selection?: ImageSelection) {
  const { images } = context.engine;
  if (images === undefined)
    throw new Error("the leader cannot load images because it does not use the embedded runtime");
  using repositories = await BackupRepositories.of(context, backup);
  const { names, skipped } = await readFromAnyCopy("loaded images", backup.status!.images, async (name, snapshotId) =>
    images.load((await repositories.onLeader(name, "read")).dump(snapshotId, snapshotContents.images), selection),
  );
  const warnings = skipped.map(({ reference, reason }) => `the image ${reference} was not loaded: ${reason}`);
  const count = names.filter((name) => !isDigestReference(name)).length || names.length;
  return { message: `${count} ${count === 1 ? "image was" : "images were"} loaded`, warnings };
}
