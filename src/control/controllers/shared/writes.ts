/**
 * Read and write helpers that tolerate expected errors. An object that was modified or deleted after it was read
 * produces a watch event, so the controller does not need to retry.
 */
import { type Draft, isReason, semanticallyEqual, type KubeObject } from "#api/index.ts";
import { type Client, type DeleteOptions, ignoreAlreadyExists, type ResourceReference } from "#api/client/index.ts";

export { undefinedIfNotFound } from "#api/client/index.ts";

/** Returns undefined if the object was modified or deleted after it was read. */
export async function ignoreConflictOrNotFound<T>(write: Promise<T>): Promise<T | undefined> {
  try {
    return await write;
  } catch (error) {
    if (isReason(error, "Conflict", "NotFound")) return undefined;
    throw error;
  }
}

/** Writes the status if it changed, and returns the updated object. Returns undefined if nothing was written. */
export async function writeStatus<T extends KubeObject & { readonly status?: unknown }>(
  client: Client,
  resource: ResourceReference<T>,
  object: T,
  status: T["status"],
): Promise<T | undefined> {
  if (semanticallyEqual(status, object.status)) return undefined;
  return ignoreConflictOrNotFound(client.update(resource, { ...object, status }, { subresource: "status" }));
}

/**
 * Deletes the object with a UID precondition, so that a successor with the same name is safe. Returns undefined if it
 * is already deleted.
 */
export function deleteObject<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  { metadata: { name = "", namespace, uid } }: T,
  options: DeleteOptions = {},
): Promise<unknown> {
  return ignoreConflictOrNotFound(client.delete(resource, { name, namespace }, { preconditions: { uid }, ...options }));
}

/** Returns false, without changing anything, if an object with that name already exists. */
export async function createIfAbsent<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  object: NoInfer<Draft<T>>,
): Promise<boolean> {
  return (await ignoreAlreadyExists(client.create(resource, object))) !== undefined;
}

/** Returns the updated object, or undefined if it was modified or deleted after it was read. */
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

/** Returns the same as `addFinalizer`. */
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
 * The resourceVersion makes it safe to replace the whole list, because the server rejects the patch after a concurrent
 * change.
 */
function writeFinalizers<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
  { metadata }: T,
  finalizers: readonly string[],
): Promise<T | undefined> {
  const { name = "", namespace, uid, resourceVersion } = metadata;
  const patch = { metadata: { uid, resourceVersion, finalizers } };
  return ignoreConflictOrNotFound(client.patch(resource, { name, namespace }, patch, { type: "merge" }));
}

/** Writes every object even if some writes fail, then throws the first error. */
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

/**
 * Maximum concurrent writes. Writes that start together block the event loop together, and one tenant object can cause
 * thousands.
 */
const writesAtOnceMax = 100;
