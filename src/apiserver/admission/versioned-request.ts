/** Converts a request's objects to the version that a webhook or policy matched. */
import { groupVersion, type KindName, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import { replaceJsonMembers } from "#lib/base/index.ts";
import { isStoredKind, requestKindOf } from "./kinds.ts";
import type { AdmissionRequest, PluginContext } from "./plugin.ts";

export interface VersionedRequest {
  readonly definition: ResourceDefinition;
  readonly object: KubeObject | undefined;
  readonly old: KubeObject | undefined;
}

export async function convertRequest(
  context: PluginContext,
  { definition: from, subresource, object, old }: AdmissionRequest,
  definition: ResourceDefinition,
): Promise<VersionedRequest> {
  const of = { from, to: definition, subresource };
  return {
    definition,
    object: object && (await convertObject(context, object, of)),
    old: old && (await convertObject(context, old, of)),
  };
}

/** The result has apiVersion and kind, which clients may leave out. */
export async function convertObject(
  { convert }: PluginContext,
  object: KubeObject,
  of: { readonly from: ResourceDefinition; readonly to: ResourceDefinition; readonly subresource: string },
): Promise<KubeObject> {
  const { from, to, subresource } = of;
  const isSame = from === to || !isStoredKind({ definition: from, subresource });
  return withKind(isSame ? object : await convert(object, from, to), requestKindOf({ definition: to, subresource }));
}

function withKind(object: KubeObject, { kind, ...of }: KindName): KubeObject {
  const { apiVersion: _a, kind: _k, ...rest } = object;
  return { apiVersion: groupVersion(of), kind, ...rest };
}

/** Changes the object in place: the handler and other plugins hold a reference to it. */
export function replaceObjectContent(object: KubeObject, next: KubeObject): void {
  replaceJsonMembers(object, next);
}
