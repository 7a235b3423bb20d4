/** Compares the claims in the Compose files with the existing ones. */
import { resourceReferences } from "#api/client/index.ts";
import {
  isReason,
  isReplicatedVolume,
  type KubeObject,
  type Manifest,
  replicatedClassName,
  storageBytes,
} from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { findObject, isClaim } from "#features/releases/api/index.ts";
import { defaultClaimSize } from "../convert/mounts.ts";
import type { ProjectHandle } from "./observer.ts";

type Claim = Manifest<PersistentVolumeClaim>;

function liveClaimOf(object: KubeObject, present: readonly KubeObject[]): Claim | undefined {
  const live = isClaim(object) ? findObject(present, object) : undefined;
  return live?.metadata.deletionTimestamp ? undefined : (live as Claim | undefined);
}

/**
 * Returns what to apply for a declared object. An existing claim keeps its class, which is immutable. A claim that the
 * user has expanded is not reset to the default size. Pure.
 */
export function adaptToLiveClaim(object: KubeObject, present: readonly KubeObject[]): KubeObject | undefined {
  const live = liveClaimOf(object, present);
  if (live === undefined) return object;
  const { spec } = object as Claim;
  const { requests } = spec.resources!;
  if (
    requests!["storage"] === defaultClaimSize &&
    storageBytes(live.spec.resources?.requests) >= storageBytes(requests)
  )
    return undefined;
  const adapted = { ...object, spec: { ...spec, storageClassName: live.spec.storageClassName } };
  return spec.storageClassName === undefined ? object : adapted;
}

/** Returns an error for each claim that lacks its declared class. A converted volume is replicated despite its class. */
export async function findClassChanges(
  handle: ProjectHandle,
  declared: readonly KubeObject[],
  present: readonly KubeObject[],
): Promise<readonly string[]> {
  const errors: string[] = [];
  for (const object of declared) {
    const live = liveClaimOf(object, present);
    const wanted = live && (object as Claim).spec.storageClassName;
    if (live === undefined || wanted === undefined || wanted === live.spec.storageClassName) continue;
    const { name } = live.metadata;
    const fact = `the volume ${name} has the class ${live.spec.storageClassName}, which cannot change to ${wanted}`;
    if (!live.spec.volumeName) {
      errors.push(`${fact}; it has no files yet, so run "agent delete pvc ${name} -n ${handle.namespace}" first`);
      continue;
    }
    if (wanted !== replicatedClassName) {
      errors.push(`${fact}; use a volume with another name, and copy the files`);
      continue;
    }
    const command = `"agent volume move ${name} -n ${handle.namespace} --replicate"`;
    const isConverted = await isReplicated(handle, live.spec.volumeName);
    if (isConverted === undefined) handle.warn(`${fact}; it is replicated only if an administrator has run ${command}`);
    else if (!isConverted) errors.push(`${fact}; to replicate it, run ${command} first`);
  }
  return errors;
}

/** Returns undefined if the caller may not read PersistentVolumes. */
async function isReplicated({ client }: ProjectHandle, volumeName: string): Promise<boolean | undefined> {
  try {
    return isReplicatedVolume(await client.get(resourceReferences.persistentVolumes, { name: volumeName }));
  } catch (error) {
    if (isReason(error, "Forbidden")) return undefined;
    if (isReason(error, "NotFound")) return false;
    throw error;
  }
}
