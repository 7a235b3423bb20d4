import { linkSync, rmSync } from "node:fs";
import type { ClusterSnapshotsOptions } from "#app/server/index.ts";
import { renameDurablySync } from "#lib/base/io.ts";

/**
 * Keeps a backup's cluster snapshot in the data directory. `agent recover` cannot read the repository, because its
 * address and password are in the damaged store. A failure is only logged, so that the backup continues.
 */
export function keepForRecovery(snapshotPath: string, { world, paths: { lastBackup } }: ClusterSnapshotsOptions): void {
  const temporary = `${lastBackup}.new`;
  try {
    rmSync(temporary, { force: true });
    linkSync(snapshotPath, temporary);
    renameDurablySync(temporary, lastBackup);
  } catch (error) {
    world.log.warn("failed to keep the backup's snapshot for recovery", { path: lastBackup, error });
  }
}
