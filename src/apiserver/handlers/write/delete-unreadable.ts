/**
 * DELETE with `ignoreStoreReadErrorWithClusterBreakingPotential`: removes an object that cannot be decrypted. Its
 * finalizers and dependents are unknown and therefore ignored, and admission is skipped.
 */
import { badRequest } from "#api/index.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { accessDeniedError, requiredAttributes } from "../../authz/attributes.ts";
import { isUnreadable } from "#apiserver/encryption/index.ts";
import { mapStorageErrors } from "../../registry/errors.ts";
import { objectKey, resourceName, resourcePrefix } from "../../registry/keys.ts";
import type { ResourceRequest } from "../request.ts";
import { unsafeDeleteOption } from "./decode.ts";

/** As upstream, permission to delete is not enough. */
const verb = "unsafe-delete-ignore-read-errors";
const others = ["gracePeriodSeconds", "preconditions", "orphanDependents", "propagationPolicy", "dryRun"] as const;

/** Returns false if the object is readable or does not exist. The regular deletion then applies. */
export async function deleteCorruptObject(request: ResourceRequest, options: DeleteOptions): Promise<boolean> {
  const { parts, context, definition, info } = request;
  const other = others.find((name) => options[name] !== undefined);
  if (other !== undefined) throw badRequest(`${unsafeDeleteOption} cannot be set together with ${other}`);
  for (const attributes of requiredAttributes({ ...info, verb }, context.url)) {
    const { allowed, reason } = await parts.authorizer.authorize(context.user, attributes);
    if (!allowed) throw accessDeniedError(context.user, attributes, reason);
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
