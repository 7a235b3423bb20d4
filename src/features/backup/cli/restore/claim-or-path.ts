import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { hostPathOfVolume, isBoundTo } from "#api/index.ts";
import { openSession } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import { backupSourceIdOf } from "../volume/rules.ts";
import { restoreClaim } from "./claim.ts";
import { restoreToHostPath } from "./host-path.ts";
import type { PartialRestoreOptions } from "./run.ts";

const { persistentVolumeClaims: claims, persistentVolumes: volumes } = resourceReferences;

/** Restores a claim or a host path, named as in `agent volume list`. Returns the exit code. */
export async function restoreSource(
  io: Io,
  argument: string,
  backupName: string | undefined,
  options: PartialRestoreOptions,
): Promise<number> {
  const { client, namespace: usualNamespace } = await openSession(io, options);
  const id = backupSourceIdOf(argument, usualNamespace, options);
  if (id.includes(":")) return restoreToHostPath(io, client, { id, backupName }, options);
  const [namespace = "", name = ""] = id.split("/");
  const claim = await undefinedIfNotFound(client.get(claims, { namespace, name }));
  const volumeName = claim?.spec?.volumeName;
  const volume = volumeName ? await undefinedIfNotFound(client.get(volumes, { name: volumeName })) : undefined;
  const isDirectory = volume !== undefined && isBoundTo(volume, claim!) && hostPathOfVolume(volume) !== undefined;
  if (isDirectory) return restoreToHostPath(io, client, { id, backupName, volume }, options);
  if (options.path !== undefined) return restoreToHostPath(io, client, { id, backupName }, options);
  return restoreClaim(io, name, backupName, { ...options, namespace });
}
