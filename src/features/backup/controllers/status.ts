/** Helpers for tagging a Backup's snapshots and writing its status. */
import { type Client, undefinedIfNotFound } from "#api/client/index.ts";
import { formatTime } from "#api/index.ts";
import { type Backup, backups, type BackupStatus } from "../api/kinds/backup.ts";
import type { BackupContext } from "./engine.ts";

/** Every snapshot of the backup has this tag, including snapshots from failed attempts. */
export const uidTagOf = ({ metadata }: Backup): string => `uid=${metadata.uid}`;

/** Applies a merge patch, in which null removes a field. Does nothing if the Backup was deleted. */
export async function patchBackupStatus(
  client: Client,
  { metadata: { name = "", uid } }: Backup,
  status: { readonly [Field in keyof BackupStatus]?: BackupStatus[Field] | object | null },
): Promise<void> {
  await undefinedIfNotFound(
    client.patch(backups, { name }, { metadata: { uid }, status }, { type: "merge", subresource: "status" }),
  );
}

/** Does nothing if the Backup was deleted. */
export async function requestVerification(
  { world, client }: Pick<BackupContext, "world" | "client">,
  name: string,
): Promise<void> {
  const spec = { verificationRequest: formatTime(world.clock.now()) };
  await undefinedIfNotFound(client.patch(backups, { name }, { spec }, { type: "merge" }));
}
