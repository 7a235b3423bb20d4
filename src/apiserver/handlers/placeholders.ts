/**
 * A placeholder is a CRD that kubun bundles for another project's API. It is hidden from a client that installs that
 * project's real CRD, so that the installation succeeds (docs/internals/api-server.md#placeholder-crds).
 */
import { isPlaceholderCrd, type KubeObject, notFound } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { requiredAttributes } from "../authz/attributes.ts";
import { resourceName } from "../registry/keys.ts";
import type { ResourceRequest } from "./request.ts";

export const isCrdRequest = ({ definition, info }: ResourceRequest): boolean =>
  definition.plural === "customresourcedefinitions" && definition.custom === undefined && info.subresource === "";

/** Reports whether `sent` is a complete new CRD that replaces a placeholder. */
export async function replacesPlaceholder(request: ResourceRequest, sent: object): Promise<boolean> {
  const { metadata, spec } = sent as Partial<CustomResourceDefinition>;
  if (spec?.versions === undefined || metadata?.uid || metadata?.resourceVersion || isPlaceholderCrd(sent))
    return false;
  const name = request.info.name || metadata?.name;
  if (!name || !(await hasPlaceholder(request, name))) return false;
  // The new schema applies to existing objects, so permission to create is not enough.
  const mayChange = (await isAllowed(request, "patch", name)) || (await isAllowed(request, "update", name));
  return mayChange && isAllowed(request, "create", name);
}

/**
 * Reports a placeholder CRD to Helm as not found. Helm rejects a chart if one of its objects already exists without the
 * Helm release name, and the server cannot know that name in advance. After a failed installation, Helm also deletes
 * the chart's objects.
 */
export async function hidePlaceholderFromHelm(request: ResourceRequest): Promise<void> {
  const { context, definition, info } = request;
  if (info.verb !== "get" && info.verb !== "delete") return;
  const isHelm = /^[^/]*helm/i.test(context.request.headers.get("user-agent") ?? "");
  if (isHelm && (await hasPlaceholder(request, info.name))) throw notFound(resourceName(definition), info.name);
}

async function hasPlaceholder({ parts, definition }: ResourceRequest, name: string): Promise<boolean> {
  const found = await parts.registry.find(definition, { namespace: "", name });
  return found !== undefined && isPlaceholderCrd(parts.versions.read(definition, found) as KubeObject);
}

async function isAllowed({ parts, context, info }: ResourceRequest, verb: string, name: string): Promise<boolean> {
  for (const attributes of requiredAttributes({ ...info, verb, name }, context.url)) {
    if (!(await parts.authorizer.authorize(context.user, attributes)).allowed) return false;
  }
  return true;
}
