/** PUT of an object or of a subresource that has the object as its body. */
import { badRequest, isReason, type KubeObject } from "#api/index.ts";
import { cloneJson } from "#lib/base/index.ts";
import type { StoredObject } from "../../registry/object-store.ts";
import type { UpdateStrategy } from "../../registry/update-strategy.ts";
import { checkName, type ResourceRequest, setNamespace, writeRequest } from "../request.ts";
import { authorizeCreation } from "./apply.ts";
import { decodeObject, isDryRun } from "./decode.ts";

export async function updateResource(
  request: ResourceRequest,
  strategy: UpdateStrategy,
): Promise<{ readonly stored: StoredObject; readonly isCreated: boolean }> {
  const { parts, context, definition, info } = request;
  const dryRun = isDryRun(context);
  const object = await decodeObject(context, definition);
  if (!object.metadata.name) throw badRequest(`the object has no name; the name on the URL is ${info.name}`);
  checkName(object, info.name);
  setNamespace(object, definition, info.namespace);
  const write = writeRequest(request, dryRun);
  // The UID in a PUT distinguishes the object from another with the same name.
  const { uid } = object.metadata;
  const replace = async () => {
    const options = { ...write, strategy, preconditions: uid ? { uid } : {} };
    return {
      stored: await parts.registry.update(definition, info, () => cloneJson(object), options),
      isCreated: false,
    };
  };
  if (!definition.allowsCreateOnUpdate || info.subresource !== "" || uid) return replace();
  try {
    return await replace();
  } catch (error) {
    if (!isReason(error, "NotFound")) throw error;
  }
  await authorizeCreation(request);
  try {
    return { stored: await parts.registry.create(definition, withoutVersion(object), write), isCreated: true };
  } catch (error) {
    // Another client created it first.
    if (!isReason(error, "AlreadyExists")) throw error;
    return replace();
  }
}

function withoutVersion(object: KubeObject): KubeObject {
  const copy = cloneJson(object);
  delete copy.metadata.resourceVersion;
  return copy;
}
