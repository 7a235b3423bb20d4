/**
 * Reads and writes whose usual refusals are no failures. An object that has changed or gone since it was read wakes its
 * key again, so the controller need not try again by itself.
 */
import { isReason, semanticallyEqual, type KubeObject } from "#api/index.ts";
import { type Client, type DeleteOptions, ifAbsent, type ResourceReference } from "#api/client/index.ts";

export { ifFound } from "#api/client/index.ts";

/** Resolves with undefined when the object has changed since it was read, or is gone. */
export async function unlessChanged<T>(write: Promise<T>): Promise<T | undefined> {
  try {
    return await write;
  } catch (error) {
    if (isReason(error, "Conflict", "NotFound")) return undefined;
    throw error;
  }
}

/**
 * Writes a status that has changed, and resolves with the object as it then is. Returns undefined when nothing was
 * written.
 */
export async function writeStatus<T extends KubeObject & { readonly status?: unknown }>(
  client: Client,
  resource: ResourceReference<T>,
  object: T,
  status: T["status"],
): Promise<T | undefined> {
  if (semanticallyEqual(status, object.status)) return undefined;
  return unlessChanged(client.update(resource, { ...object, status }, { subresource: "status" }));
}

/** Deletes this very object, not another one of the same name. Returns undefined when it is gone already. */
export function deleteObject<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  { metadata: { name = "", namespace, uid } }: T,
  options: DeleteOptions = {},
): Promise<unknown> {
  return unlessChanged(client.delete(resource, { name, namespace }, { preconditions: { uid }, ...options }));
}

/** Resolves with false if an object of that name exists already. That object stays as it is. */
export async function createIfAbsent<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  object: T,
): Promise<boolean> {
  return (await ifAbsent(client.create(resource, object))) !== undefined;
}

/** Resolves with the object as it then is; undefined when it has changed since it was read, or is gone. */
export async function addFinalizer<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  object: T,
  finalizer: string,
): Promise<T | undefined> {
  const { finalizers = [] } = object.metadata;
  return finalizers.includes(finalizer)
    ? object
    : writeFinalizers(client, resource, object, [...finalizers, finalizer]);
}

/** Resolves like `addFinalizer`. */
export async function removeFinalizer<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  object: T,
  finalizer: string,
): Promise<T | undefined> {
  const { finalizers = [] } = object.metadata;
  const others = finalizers.filter((each) => each !== finalizer);
  return finalizers.includes(finalizer) ? writeFinalizers(client, resource, object, others) : object;
}

/**
 * The version in the patch makes the replacement of the whole list safe: after another change the server refuses it.
 */
function writeFinalizers<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  { metadata }: T,
  finalizers: readonly string[],
): Promise<T | undefined> {
  const { name = "", namespace, uid, resourceVersion } = metadata;
  const patch = { metadata: { uid, resourceVersion, finalizers } };
  return unlessChanged(client.patch(resource, { name, namespace }, patch, { type: "merge" }));
}

/** An object that cannot be written does not hold up the others. Rejects with the first error when all are done. */
export async function writeAll<T>(objects: readonly T[], write: (object: T) => Promise<unknown>): Promise<void> {
  const results: PromiseSettledResult<unknown>[] = [];
  for (let start = 0; start < objects.length; start += writesAtOnceMax) {
    results.push(
      ...(await Promise.allSettled(objects.slice(start, start + writesAtOnceMax).map((each) => write(each)))),
    );
  }
  const failed = results.find((each) => each.status === "rejected");
  if (failed) throw failed.reason;
}

/** Writes that begin together hold the thread together, and one object of a tenant can cause thousands. */
const writesAtOnceMax = 100;
