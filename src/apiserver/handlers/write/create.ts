/** POST of a new object. */
import type { KubeObject } from "#api/index.ts";
import type { UnvalidatedObject } from "../../registry/shortcuts/template-cache.ts";
import type { StoredObject } from "../../registry/object-store.ts";
import { decodeObject, isDryRun } from "./decode.ts";
import { setNamespace, writeRequest, type ClientWriteRequest, type ResourceRequest } from "../request.ts";
import { objectResponse } from "../response/responses.ts";
import { isCrdRequest, replacesPlaceholder } from "../placeholders.ts";

export async function handleCreate(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition } = request;
  const write = writeRequest(request, isDryRun(context));
  const stored = (await createFromTemplate(request, write)) ?? (await createObject(request, write));
  // Generated names are known only now.
  if (context.audit && !context.audit.object?.name) {
    context.audit.noteObject(parts.versions.read(definition, stored).metadata);
  }
  return objectResponse({ context, versions: parts.versions, definition }, stored, 201);
}

async function createObject(request: ResourceRequest, write: ClientWriteRequest): Promise<StoredObject> {
  const { parts, context, definition, info } = request;
  const object = await decodeObject(context, definition);
  setNamespace(object, definition, info.namespace);
  const isReplacement = isCrdRequest(request) && (await replacesPlaceholder(request, object));
  return parts.registry.create(definition, object, isReplacement ? { ...write, isReplacement } : write);
}

/** Returns undefined if the template cache does not apply, in which case the object takes the regular path. */
async function createFromTemplate(
  request: ResourceRequest,
  write: ClientWriteRequest,
): Promise<StoredObject | undefined> {
  const { parts, context, definition } = request;
  const { templateCache } = parts;
  const sent = templateCache && sentTemplate(request, write);
  if (!sent) return undefined;
  // The query is part of the key, because it sets how strictly the object is decoded.
  const key = templateCache.keyOf(`${context.url.pathname}${context.url.search}`, sent, write);
  const copy = templateCache.copy(key, sent.metadata!, write.nowMs);
  const stored = copy && (await parts.registry.insertEncoded(definition, copy, write));
  if (stored !== undefined) return stored;
  // The template is new, or the name is taken, which `createObject` reports.
  const created = await createObject(request, write);
  if (isReusable(request, write, created)) templateCache.keep(key, parts.versions.read(definition, created));
  return created;
}

/**
 * Only batch items use the template cache, because the clients that create many pods from one template send them in
 * batches.
 */
function sentTemplate(
  { context, definition }: ResourceRequest,
  { dryRun }: ClientWriteRequest,
): UnvalidatedObject | undefined {
  if (definition.isSameForAllNames === undefined || dryRun) return undefined;
  const sent = context.item?.content as UnvalidatedObject | null | undefined;
  const metadata = sent?.metadata;
  if (!sent || typeof metadata !== "object" || metadata === null) return undefined;
  // managedFields sent by the client have their own timestamps.
  return metadata.managedFields === undefined ? sent : undefined;
}

/** Reports whether the next object from the template would be identical except for name, UID and timestamps. */
function isReusable(request: ResourceRequest, write: ClientWriteRequest, created: StoredObject): boolean {
  const { parts, context, definition, info } = request;
  // Do not cache a result that came with warnings or audit annotations, because every copy would have to repeat them.
  if (context.warnings.length > 0 || context.audit?.isAnnotated) return false;
  const object = parts.versions.read(definition, created) as KubeObject;
  const { name = "" } = object.metadata;
  const of = { operation: "CREATE", definition, namespace: info.namespace, name, object, old: undefined } as const;
  return definition.isSameForAllNames!(object) && parts.admission.isReusable({ ...write, ...of });
}
