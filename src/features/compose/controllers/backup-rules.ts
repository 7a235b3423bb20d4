/** Includes a project's bind mounts in backups. */
import { ignoreAlreadyExists } from "#api/client/index.ts";
import { isReason, parseHostPathId, pathsOverlap } from "#api/index.ts";
import { backupRules, newBackupRule } from "#features/backup/api/index.ts";
import type { ProjectHandle } from "../api/run/observer.ts";

/**
 * Creates a BackupRule for each path that the user has not excluded. The rules are created with the caller's
 * permissions, so a non-administrator cannot make a backup read a host path.
 *
 * @param paths as `NODE:/PATH`
 */
export async function includeInBackups(
  { client, namespace, report, warn }: ProjectHandle,
  paths: readonly string[],
): Promise<void> {
  if (paths.length === 0) return;
  try {
    const { items } = await client.list(backupRules, {});
    const excluded = items.flatMap(({ spec }) => (spec.action === "Exclude" && parseHostPathId(spec.source)) || []);
    for (const source of paths) {
      const { nodeName, path } = parseHostPathId(source)!;
      // An included directory is saved whole, so its rule would override an exclusion below it.
      const isExcluded = excluded.some(
        (each) => [nodeName, "*"].includes(each.nodeName) && pathsOverlap(path, each.path),
      );
      if (isExcluded || items.some(({ spec }) => spec.source === source)) continue;
      await ignoreAlreadyExists(
        client.create(backupRules, newBackupRule({ source, action: "Include", project: namespace })),
      );
      report(source, "Included in backups");
    }
  } catch (error) {
    if (!isReason(error, "Forbidden", "NotFound")) throw error;
    warn(`backups will not include ${paths.join(", ")} unless an administrator runs "agent volume include" for each`);
  }
}
