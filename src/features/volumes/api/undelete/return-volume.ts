/** Gives the volume of a deleted claim to the claim that replaces it. Each step can be repeated. */
import {
  ignoreAlreadyExists,
  type ResourceReference,
  resourceReferences,
  undefinedIfNotFound,
} from "#api/client/index.ts";
import {
  type DeletedClaim,
  type DeletedNamespace,
  formatTime,
  isLocalVolumeUsed,
  type KubeObject,
  localVolumeAnnotations,
  localVolumeInventories,
  parseLocation,
  savedClaimAnnotation,
  volumeHolderOf,
} from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { FormerClaim } from "../former-claims.ts";
import type { UndeleteContext } from "./context.ts";

const { persistentVolumeClaims, persistentVolumes } = resourceReferences;

const merge = { type: "merge" } as const;
const reprieveMs = 3_600_000;

/** Tells the objects that an undelete has created. The UID of a record is not known to any tenant. */
export const markerOf = (uid: string): string => `undelete-${uid}`;

export const isUndeleted = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[restoredByAnnotation]?.startsWith(markerOf("")) ?? false;

/** Keeps a record from expiring while it is used. */
export async function postponeExpiration<T extends DeletedClaim | DeletedNamespace>(
  { client, world: { clock } }: UndeleteContext,
  resource: ResourceReference<T>,
  { metadata: { name, uid }, spec }: T,
): Promise<void> {
  const expirationTime = formatTime(clock.now() + reprieveMs);
  if (spec.expirationTime > expirationTime) return;
  const patch = { metadata: { uid }, spec: { expirationTime } };
  const patched = await undefinedIfNotFound(client.patch(resource, { name }, patch, merge));
  if (patched === undefined || patched.metadata.deletionTimestamp)
    throw new Error("the deleted data has just expired, and cannot be brought back");
}

/** Returns false if the node has freed the files meanwhile. */
export async function returnVolume(
  context: UndeleteContext,
  former: FormerClaim,
  claim: PersistentVolumeClaim,
): Promise<boolean> {
  const { client } = context;
  const { metadata, spec } = former.volume;
  const { namespace, name, uid } = claim.metadata;
  const claimRef = { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name, uid };
  if (former.record === undefined) {
    const annotations = { [savedClaimAnnotation]: null };
    const patch = { metadata: { resourceVersion: metadata.resourceVersion, annotations }, spec: { claimRef } };
    await client.patch(persistentVolumes, { name: metadata.name }, patch, merge);
    return true;
  }
  if (former.files === "Kept" && !(await keepFiles(context, former))) return false;
  const annotations = { ...metadata.annotations };
  // The operation that held the volume has ended with it. A conflict still needs the user's choice.
  if (volumeHolderOf(former.volume)?.kind !== "conflict") delete annotations[localVolumeAnnotations.moving];
  await ignoreAlreadyExists(
    client.create(persistentVolumes, { metadata: { ...metadata, annotations }, spec: { ...spec, claimRef } }),
  );
  return true;
}

/** The node decides between this and freeing the files. The leader removes the marks of the former copies later. */
async function keepFiles({ client, world }: UndeleteContext, { location, record }: FormerClaim): Promise<boolean> {
  const { nodeName, directory: name } = parseLocation(location!);
  const read = async () => {
    const inventory = await undefinedIfNotFound(client.get(localVolumeInventories, { name: nodeName }));
    return inventory?.spec.directories.find((each) => each.kind === "localVolumes" && each.name === name);
  };
  const before = await read();
  // A kubelet of an earlier release has neither marks nor the route.
  if (before?.deletedAt === undefined) return before !== undefined || !isLocalVolumeUsed(record!.spec.volume);
  try {
    await callKubelet({ world, client }, nodeName, kubeletRoutes.labelVolume, { name, deletedAt: "" });
    return true;
  } catch (error) {
    if ((await read()) === undefined) return false;
    throw new Error(`failed to reach the files in ${location}: ${errorMessage(error)}; try again`);
  }
}

export async function awaitBound(
  { client, awaitResult }: UndeleteContext,
  namespace: string,
  names: readonly string[],
): Promise<void> {
  await awaitResult({
    activity: "binding the claims",
    read: () => client.list(persistentVolumeClaims, { namespace }),
    pendingOf({ items }) {
      const bound = new Set(items.flatMap(({ metadata, status }) => (status?.phase === "Bound" ? metadata.name : [])));
      const pending = names.find((name) => !bound.has(name));
      return pending && `the claim ${pending} is not bound`;
    },
    stallMsMax: 60_000,
    advice: `"agent describe pvc -n ${namespace}" shows why.`,
  });
}
