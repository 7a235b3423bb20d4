/** The request type of all resource handlers, and checks that they share. */
import { ApiError, badRequest, type KubeObject, methodNotAllowed, type ResourceDefinition } from "#api/index.ts";
import { addWarning, type RequestContext } from "../context.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { SelectionPredicate } from "../cache/selection.ts";
import type { AdmissionOperation } from "../admission/plugin.ts";
import { resourceName } from "../registry/keys.ts";
import type { WriteRequest } from "../registry/registry.ts";
import type { ResourceRequestInfo } from "../request-info.ts";
import { ClientWrite } from "./write/client-request.ts";
import { fieldManagerOf } from "./write/field-manager.ts";
import type { ApiServerDependencies } from "./api-server-dependencies.ts";

export interface ResourceRequest {
  readonly parts: ApiServerDependencies;
  readonly context: RequestContext;
  readonly info: ResourceRequestInfo;
  readonly definition: ResourceDefinition;
}

/** A write on behalf of a client, which always has a field manager. */
export type ClientWriteRequest = WriteRequest & { readonly manager: string };

export function writeRequest(
  request: ResourceRequest,
  dryRun: boolean,
  deleteOptions?: DeleteOptions,
): ClientWriteRequest {
  const { context, info } = request;
  return {
    user: context.user,
    nowMs: context.nowMs,
    dryRun,
    subresource: info.subresource,
    warn: (text) => addWarning(context, text),
    leaderKey: context.leaderKey,
    // The items of a batch share one seat and one response.
    onDeferred: context.item ? undefined : () => context.seat?.leave(),
    client: new ClientWrite(request, deleteOptions),
    manager: fieldManagerOf(context),
    size: context.size,
  };
}

/**
 * Runs both admission phases for an object that is not stored: connections to a pod, and subresources with their own
 * kind.
 */
export async function admitVirtualObject(
  request: ResourceRequest,
  of: {
    readonly operation: AdmissionOperation;
    readonly object: KubeObject;
    readonly old?: KubeObject;
    readonly dryRun: boolean;
    /** Completes the object between the mutating and the validating phase. */
    readonly prepare?: () => void;
  },
): Promise<void> {
  const { parts, definition, info } = request;
  const { operation, object, old, dryRun } = of;
  const { namespace, name } = info;
  const admission = { ...writeRequest(request, dryRun), operation, definition, namespace, name, object, old };
  await parts.admission.admit(admission);
  of.prepare?.();
  await parts.admission.validate(admission);
}

/** Rejects new objects while their CRD is being deleted. */
export function checkNotTerminating(definition: ResourceDefinition): void {
  if (!definition.custom?.isTerminating()) return;
  const { status } = methodNotAllowed(resourceName(definition), "create");
  throw new ApiError({ ...status, message: "create not allowed while custom resource definition is terminating" });
}

/** Sets the namespace from the path. A namespace in the body must match it. */
export function setNamespace(object: KubeObject, definition: ResourceDefinition, namespace: string): void {
  const { metadata } = object;
  // Manifests often set a namespace on cluster-scoped objects. Drop it, as upstream does.
  if (!definition.namespaced) {
    delete metadata.namespace;
    return;
  }
  if (metadata.namespace && metadata.namespace !== namespace) {
    throw badRequest("the namespace of the provided object does not match the namespace sent on the request");
  }
  metadata.namespace = namespace;
}

export function checkName(object: KubeObject, name: string): void {
  const { metadata } = object;
  if (metadata.name && metadata.name !== name) {
    throw badRequest(`the name of the object (${metadata.name}) does not match the name on the URL (${name})`);
  }
  metadata.name = name;
}

/** Returns the objects that a request on a collection selects. */
export function selectionPredicateOf({ parts, context, definition, info }: ResourceRequest): SelectionPredicate {
  const { versions } = parts;
  const { namespace, name } = info;
  return new SelectionPredicate({ definition, versions, namespace, name, parameters: context.url.searchParams });
}
