/**
 * DELETE with `ignoreStoreReadErrorWithClusterBreakingPotential`: removes an object whose value cannot be decrypted. The
 * server knows neither its finalizers nor its dependents, so it considers none, and asks no admission plugin.
 */
import { badRequest } from "#api/index.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { denial, requiredAttributes } from "../../authz/attributes.ts";
import { isUnreadable } from "#apiserver/encryption/index.ts";
import { mapStorageErrors } from "../../registry/errors.ts";
import { objectKey, resourceName, resourcePrefix } from "../../registry/keys.ts";
import type { ResourceRequest } from "../request.ts";
import { unsafeOption } from "./decode.ts";

/** As upstream, the right to delete does not suffice. */
const verb = "unsafe-delete-ignore-read-errors";
const others = ["gracePeriodSeconds", "preconditions", "orphanDependents", "propagationPolicy", "dryRun"] as const;

/** Resolves with false if the object is readable, or there is none. Then it is deleted as usual. */
export async function deleteUnreadable(request: ResourceRequest, options: DeleteOptions): Promise<boolean> {
  const { parts, context, definition, info } = request;
  const other = others.find((name) => options[name] !== undefined);
  if (other !== undefined) throw badRequest(`${unsafeOption} cannot be set together with ${other}`);
  for (const attributes of requiredAttributes({ ...info, verb }, context.url)) {
    const { allowed, reason } = await parts.authorizer.authorize(context.user, attributes);
    if (!allowed) throw denial(context.user, attributes, reason);
  }
  const key = objectKey(resourcePrefix(definition), info);
  const resource = resourceName(definition);
  const { kvs } = await mapStorageErrors(resource, "delete", parts.storage.range({ key }));
  const [kv] = kvs;
  if (kv === undefined || !isUnreadable(kv.value)) return false;
  const { modRevision: value } = kv;
  const removal = parts.storage.txn({
    compare: [{ key, target: "modRevision", result: "=", value }],
    success: [{ type: "delete", key }],
    failure: [],
  });
  return (await mapStorageErrors(resource, "delete", removal)).succeeded;
}
