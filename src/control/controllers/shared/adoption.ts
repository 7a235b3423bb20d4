/** Applies the result of claim.ts by adding and removing owner references. */
import { conflict, isReason, type KubeObject, type LiveObject, newControllerRef } from "#api/index.ts";
import { apiVersionOf, type Client, type ResourceReference } from "#api/client/index.ts";
import type { OwnershipClaim } from "./claim.ts";

export interface AdoptionOptions<O extends LiveObject, T extends LiveObject> {
  readonly client: Client;
  readonly owner: O;
  readonly ownerResource: ResourceReference<O>;
  readonly childResource: ResourceReference<T>;
  readonly claim: OwnershipClaim<T>;
  /** Added to adopted objects. */
  readonly finalizer?: string | undefined;
}

/**
 * Returns the updated objects. Before adopting, confirms with the API server that the owner exists and is not
 * terminating. Otherwise the garbage collector would delete the adopted objects along with the owner.
 *
 * @throws Conflict if that check fails, so that the caller does not replace the objects that it could not adopt
 */
export async function adoptAndRelease<O extends LiveObject, T extends LiveObject>(
  options: AdoptionOptions<O, T>,
): Promise<readonly T[]> {
  const { client, owner, ownerResource, childResource, claim, finalizer } = options;
  if (claim.adopt.length === 0 && claim.release.length === 0) return [];
  if (claim.adopt.length > 0 && !(await isStillThere(client, ownerResource, owner))) {
    const { group, plural } = ownerResource;
    throw conflict({ group, resource: plural }, owner.metadata.name, "the owner has been deleted");
  }
  const reference = newControllerRef(owner, { apiVersion: apiVersionOf(ownerResource), kind: ownerResource.kind });

  const patchMetadata = async (child: T, changes: KubeObject["metadata"]) => {
    const { name, namespace, uid, resourceVersion } = child.metadata;
    // The resourceVersion makes it safe to replace the whole list, because the server rejects the patch after a
    // concurrent change.
    const patch = { metadata: { uid, resourceVersion, ...changes } };
    try {
      return await client.patch(childResource, { name, namespace }, patch, { type: "merge" });
    } catch (error) {
      if (isReason(error, "NotFound")) return undefined;
      throw error;
    }
  };
  const writes = [
    ...claim.adopt.map((each) =>
      patchMetadata(each, {
        ownerReferences: [...otherOwnersOf(each, owner), reference],
        ...(finalizer && { finalizers: [...new Set(each.metadata.finalizers).add(finalizer)] }),
      }),
    ),
    ...claim.release.map((each) => patchMetadata(each, { ownerReferences: otherOwnersOf(each, owner) })),
  ];
  return (await Promise.all(writes)).filter((each) => each !== undefined);
}

function otherOwnersOf({ metadata }: LiveObject, owner: LiveObject) {
  return (metadata.ownerReferences ?? []).filter(({ uid }) => uid !== owner.metadata.uid);
}

async function isStillThere<O extends LiveObject>(client: Client, resource: ResourceReference<O>, owner: O) {
  const { name, namespace, uid } = owner.metadata;
  try {
    const live = await client.get(resource, { name, namespace });
    return live.metadata.uid === uid && !live.metadata.deletionTimestamp;
  } catch (error) {
    if (isReason(error, "NotFound")) return false;
    throw error;
  }
}
