/** Determines the kind of a request's object. Subresources such as `scale` and `exec` have their own kinds. */
import { typeOfKind, type KindName, type ResourceDefinition, type TypeReference } from "#api/index.ts";

interface RequestedResource {
  readonly definition: ResourceDefinition;
  readonly subresource: string;
}

export function requestKindOf({ definition, subresource }: RequestedResource): KindName {
  const { group, version, kind } = definition;
  const own = definition.subresources.find((each) => each.name === subresource);
  return own === undefined
    ? { group, version, kind }
    : { group: own.group ?? group, version: own.version ?? version, kind: own.kind };
}

/** Reports whether the object has the resource's own kind, and so can be converted to its other versions. */
export const isStoredKind = (of: RequestedResource): boolean => requestKindOf(of).kind === of.definition.kind;

/** Returns undefined if there is no type information for the kind. */
export function typeOfObject(of: RequestedResource): TypeReference | undefined {
  return isStoredKind(of) ? of.definition.type : typeOfKind(requestKindOf(of));
}
