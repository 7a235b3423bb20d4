import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { hostPathOfVolume, isBoundTo } from "#api/index.ts";
import { parseClaimName } from "#cli/commands/index.ts";
import { openSession } from "#cli/connection/index.ts";
import type { Io, Plan } from "#cli/index.ts";
import { backupSourceIdOf } from "../volume/rules.ts";
import { planClaimRestore } from "./claim.ts";
import { planHostPathRestore } from "./host-path.ts";
import type { PartialRestoreOptions } from "./run.ts";

const { persistentVolumeClaims: claims, persistentVolumes: volumes } = resourceReferences;

/** Restores a claim or a host path, named as in `agent volume list`. */
export async function planSourceRestore(
  io: Io,
  argument: string,
  backupName: string | undefined,
  options: PartialRestoreOptions,
): Promise<Plan> {
  const { client, namespace: usualNamespace } = await openSession(io, options);
  const id = backupSourceIdOf(argument, usualNamespace, options);
  if (id.includes(":")) return planHostPathRestore(io, client, { id, backupName }, options);
  const { namespace, name } = parseClaimName(id, usualNamespace);
  const claim = await undefinedIfNotFound(client.get(claims, { namespace, name }));
  const volumeName = claim?.spec?.volumeName;
  const volume = volumeName ? await undefinedIfNotFound(client.get(volumes, { name: volumeName })) : undefined;
  const isDirectory = volume !== undefined && isBoundTo(volume, claim!) && hostPathOfVolume(volume) !== undefined;
  if (isDirectory) return planHostPathRestore(io, client, { id, backupName, volume }, options);
  if (options.path !== undefined) return planHostPathRestore(io, client, { id, backupName }, options);
  return planClaimRestore(io, name, backupName, { ...options, namespace });
}
