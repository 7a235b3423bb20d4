/** DELETE of one object or of a collection. */
import {
  badRequest,
  type FieldError,
  groupVersion,
  invalid,
  invalidValue,
  isInt64,
  isReason,
  notSupported,
  type ResourceDefinition,
} from "#api/index.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { controllerUser } from "#api/kubun/index.ts";
import type { ResolvedDeleteOptions } from "../../registry/object-store.ts";
import { decodeDeleteOptions, isDryRun, unsafeDeleteOption } from "./decode.ts";
import { deleteCorruptObject } from "./delete-unreadable.ts";
import { listCacheEntries } from "../read/list.ts";
import { selectionPredicateOf, writeRequest, type ResourceRequest } from "../request.ts";
import {
  documentResponse,
  listResponse,
  negotiateObjectFormat,
  objectResponse,
  successStatus,
} from "../response/responses.ts";

export async function deleteObject(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition, info } = request;
  const options = await decodeDeleteOptions(context);
  const dryRun = isDryRun(context, options.dryRun);
  if (options[unsafeDeleteOption] && (await deleteCorruptObject(request, options))) {
    return statusResponse(request, undefined);
  }
  const deletion = resolveDeleteOptions(definition, options);
  const stored = await parts.registry.delete(definition, info, deletion, writeRequest(request, dryRun, options));
  if (!stored.isRemoved || definition.returnsDeleted)
    return objectResponse({ context, versions: parts.versions, definition }, stored, 200);
  const { uid } = parts.versions.read(definition, stored).metadata;
  return statusResponse(request, uid);
}

function statusResponse({ context, definition, info }: ResourceRequest, uid: string | undefined): Response {
  const { group, plural } = definition;
  // A Status looks the same whether the client requested a table or metadata.
  const { encoding } = negotiateObjectFormat(context, definition, false);
  const status = successStatus({ name: info.name, ...(group ? { group } : {}), kind: plural, ...(uid ? { uid } : {}) });
  context.audit?.noteStatus(status);
  return documentResponse(context, status, { encoding, code: 200 });
}

/** Number of concurrent deletions per collection. */
const deleteWorkers = 16;

export async function deleteCollection(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition } = request;
  const options = await decodeDeleteOptions(context);
  const dryRun = isDryRun(context, options.dryRun);
  const deletion = resolveDeleteOptions(definition, options);
  const selection = selectionPredicateOf(request);
  const { entries, metadata } = await listCacheEntries({
    ...parts,
    selection,
    parameters: context.url.searchParams,
    pageKeys: parts.limits.listPageKeys,
  });
  const queue = entries.values();
  const pause = context.eventLoop.pauses();
  const work = async () => {
    for (const { namespace, name, value } of queue) {
      await pause(value.length);
      try {
        const write = writeRequest(request, dryRun, options);
        if (isCrdCleanup(request)) await parts.registry.remove(definition, { namespace, name }, deletion, write);
        else await parts.registry.delete(definition, { namespace, name }, deletion, write);
      } catch (error) {
        if (!isGone(error)) throw error;
      }
    }
  };
  // Wait for all workers, even after an error.
  const done = await Promise.allSettled(Array.from({ length: Math.min(deleteWorkers, entries.length) }, work));
  for (const each of done) if (each.status === "rejected") throw each.reason;
  return listResponse({ ...parts, context, definition }, entries, { resourceVersion: metadata.resourceVersion });
}

/**
 * As upstream, the cleanup of a deleted CRD bypasses admission, because the operator's webhook is often gone by then.
 */
const isCrdCleanup = ({ definition, context }: ResourceRequest): boolean =>
  definition.custom?.isTerminating() === true &&
  context.user.username === controllerUser("customresourcedefinition-controller").username;

/** Checks the options and fills in defaults. */
export function resolveDeleteOptions(definition: ResourceDefinition, options: DeleteOptions): ResolvedDeleteOptions {
  const { gracePeriodSeconds, propagationPolicy, orphanDependents, preconditions } = options;
  if (gracePeriodSeconds !== undefined && !isInt64(gracePeriodSeconds))
    throw badRequest("gracePeriodSeconds must be an integer");
  if (propagationPolicy !== undefined && orphanDependents !== undefined) {
    throw invalidOptions(
      invalidValue(
        "propagationPolicy",
        propagationPolicy,
        "orphanDependents and deletionPropagation cannot be both set",
      ),
    );
  }
  return {
    // A negative period is the shortest graceful one. Zero would remove a pod that still runs.
    ...(gracePeriodSeconds === undefined
      ? {}
      : { gracePeriodSeconds: gracePeriodSeconds < 0 ? 1 : Number(gracePeriodSeconds) }),
    ...(preconditions === undefined ? {} : { preconditions }),
    propagation: propagationOf(definition, propagationPolicy, orphanDependents),
  };
}

const invalidOptions = (error: FieldError) =>
  invalid({ group: "meta.k8s.io", kind: "DeleteOptions", name: "" }, [error]);

function propagationOf(
  definition: ResourceDefinition,
  policy: string | undefined,
  orphan: boolean | undefined,
): ResolvedDeleteOptions["propagation"] {
  if (policy === "Background" || policy === "Foreground" || policy === "Orphan") return policy;
  if (policy !== undefined && policy !== "") {
    throw invalidOptions(notSupported("propagationPolicy", policy, ["Foreground", "Background", "Orphan"]));
  }
  if (orphan !== undefined) return orphan ? "Orphan" : "Background";
  return orphansByDefault.has(`${groupVersion(definition)}/${definition.plural}`) ? "Orphan" : "Keep";
}

/** Resources that orphan their dependents by default, as upstream does for old clients. */
const orphansByDefault: ReadonlySet<string> = new Set(["v1/replicationcontrollers", "batch/v1/jobs"]);

function isGone(error: unknown): boolean {
  return isReason(error, "NotFound");
}
