import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isBoundTo, isLocalVolume } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { UsageError } from "#cli/errors.ts";

/** Returns undefined if the PersistentVolumeClaim is not bound. Rejects if its volume is not a local volume. */
export async function localVolumeOf(
  client: Client,
  claim: PersistentVolumeClaim,
): Promise<PersistentVolume | undefined> {
  const name = claim.spec?.volumeName;
  const volume = name
    ? await undefinedIfNotFound(client.get(resourceReferences.persistentVolumes, { name }))
    : undefined;
  if (volume === undefined || !isBoundTo(volume, claim)) return undefined;
  if (isLocalVolume(volume)) return volume;
  throw new UsageError(
    `the claim ${claim.metadata.name} has no local volume: it is bound to ${name}. If it is backed up, "agent backup restore --claim ${claim.metadata.name} --as NAME" restores a copy`,
  );
}

/** Parses `NAME`, or `NAMESPACE/NAME` as `agent volume list` prints it. */
export function parseClaimName(argument: string, usualNamespace: string): { namespace: string; name: string } {
  const [, namespace = usualNamespace, name = argument] = /^([a-z0-9-]+)\/(.+)$/.exec(argument) ?? [];
  return { namespace, name };
}

/** Tells the user what to do with the set-aside files in `location`, which has the form `NODE/DIRECTORY`. */
export const describeSetAside = (namespace: string, claimName: string, location: string): string =>
  `Its former files are kept in ${location}. An administrator can bring them back, or delete them:\n` +
  `  agent volume restore -n ${namespace} ${claimName} --directory ${location}\n` +
  `  agent volume delete ${location}\n`;
