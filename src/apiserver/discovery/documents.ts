/** Builds discovery documents: the legacy one for each group version, and the aggregated one. Pure. */
import { compareVersions, groupVersion, type ResourceDefinition, type Subresource } from "#api/index.ts";
import type { APIGroup, APIGroupList, APIResource, APIResourceList, APIVersions } from "#api/types/meta.v1.ts";
import { discoveryPriorities, versionPriority, type ApiServicePriority } from "../aggregation/priorities.ts";
import { storageVersionHash } from "./storage-version-hash.ts";
import type { APIGroupDiscovery, APIResourceDiscovery } from "#api/types/apidiscovery.v2.ts";

export interface DiscoverySource {
  readonly catalogue: {
    readonly groups: ReadonlyMap<string, readonly ResourceDefinition[]>;
    storageOf(definition: ResourceDefinition): ResourceDefinition;
  };
  /** The `host:port` at which clients reach this server. */
  readonly serverAddress: string;
  /** Group versions served by extension servers. They override local definitions of the same version. */
  readonly remotes: readonly RemoteVersion[];
}

export interface RemoteVersion extends GroupVersion {
  readonly priority: ApiServicePriority;
}

/** Returns an extension server's resources, or undefined if it is unreachable. */
export type RemoteResources = (of: RemoteVersion) => readonly APIResource[] | undefined;

export function apiVersions({ serverAddress }: DiscoverySource): APIVersions {
  const serverAddressByClientCIDRs = [{ clientCIDR: "0.0.0.0/0", serverAddress }];
  return { kind: "APIVersions", versions: ["v1"], serverAddressByClientCIDRs };
}

export function apiGroupList(source: DiscoverySource): APIGroupList {
  const groups = groupNames(source, "groups");
  return { kind: "APIGroupList", apiVersion: "v1", groups: groups.map((group) => groupEntry(source, group)) };
}

export function apiGroup(source: DiscoverySource, group: string): APIGroup | undefined {
  if (group === "" || prioritizedVersionsOf(source, group).length === 0) return undefined;
  return { kind: "APIGroup", apiVersion: "v1", ...groupEntry(source, group) } as APIGroup;
}

export function apiResourceList(source: DiscoverySource, of: GroupVersion): APIResourceList | undefined {
  const definitions = definitionsOf(source, of);
  if (definitions.length === 0) return undefined;
  const resources = definitions.flatMap((definition) => [
    { ...resourceEntry(definition), ...storageHashOf(source, definition) },
    ...definition.subresources.map((subresource) => subresourceEntry(definition, subresource)),
  ]);
  return { kind: "APIResourceList", apiVersion: "v1", groupVersion: groupVersion(of), resources };
}

/** Returns `/api` (core) or `/apis` (all others) in one document. */
export function aggregatedDiscovery(
  source: DiscoverySource,
  which: "core" | "groups",
  version: "v2" | "v2beta1",
  remoteResources: RemoteResources,
): unknown {
  return {
    kind: "APIGroupDiscoveryList",
    apiVersion: `apidiscovery.k8s.io/${version}`,
    metadata: {},
    items: groupNames(source, which).map((group) => groupDiscovery(source, group, remoteResources)),
  };
}

interface GroupVersion {
  readonly group: string;
  readonly version: string;
}

/** Returns the groups by priority, since kubectl takes the first group that has a resource of the given name. */
function groupNames({ catalogue, remotes }: DiscoverySource, which: "core" | "groups"): readonly string[] {
  const priorities = discoveryPriorities(catalogue.groups);
  for (const { group, priority } of remotes) {
    priorities.set(group, Math.max(priority.group, priorities.get(group) ?? 0));
  }
  return [...priorities]
    .filter(([group]) => (group === "") === (which === "core"))
    .sort(([a, left], [b, right]) => right - left || (a < b ? -1 : 1))
    .map(([group]) => group);
}

/** Sorts the versions by priority, then by stability and age. The first is the preferred version. */
export function prioritizedVersionsOf({ catalogue, remotes }: DiscoverySource, group: string): readonly string[] {
  const priorities = new Map<string, number>();
  for (const each of catalogue.groups.get(group) ?? []) {
    priorities.set(each.version, versionPriority(group, each.version));
  }
  for (const each of remotes) if (each.group === group) priorities.set(each.version, each.priority.version);
  return [...priorities]
    .sort(([a, left], [b, right]) => right - left || compareVersions(a, b))
    .map(([version]) => version);
}

function groupEntry(source: DiscoverySource, group: string): APIGroup {
  const versions = prioritizedVersionsOf(source, group).map((version) => ({
    groupVersion: `${group}/${version}`,
    version,
  }));
  return { name: group, versions, preferredVersion: versions[0]! };
}

function definitionsOf({ catalogue }: DiscoverySource, of: GroupVersion): readonly ResourceDefinition[] {
  return (catalogue.groups.get(of.group) ?? []).filter((each) => each.version === of.version);
}

/** Go's encoder writes an APIResource's group and version only if they differ from the list's. */
type ResourceEntry = Omit<APIResource, "group" | "version" | "shortNames" | "categories"> &
  Partial<Pick<APIResource, "group" | "version" | "shortNames" | "categories">>;

function resourceEntry(definition: ResourceDefinition): APIResource {
  const { plural, singular, namespaced, kind, verbs, shortNames, categories } = definition;
  const entry: ResourceEntry = {
    name: plural,
    singularName: singular,
    namespaced,
    kind,
    verbs: [...verbs].sort(),
    ...(shortNames.length > 0 ? { shortNames: [...shortNames] } : {}),
    ...(categories.length > 0 ? { categories: [...categories] } : {}),
  };
  return entry as APIResource;
}

/** Unstored kinds have no hash. They are recognized by not supporting watch. */
function storageHashOf({ catalogue }: DiscoverySource, definition: ResourceDefinition) {
  if (!definition.verbs.includes("watch")) return {};
  const { group, version, kind, custom } = catalogue.storageOf(definition);
  return { storageVersionHash: storageVersionHash(`${custom?.storageApiVersion ?? `${group}/${version}`}/${kind}`) };
}

function subresourceEntry(definition: ResourceDefinition, subresource: Subresource): APIResource {
  const { group, version } = kindOfSubresource(definition, subresource);
  const differs = group !== definition.group || version !== definition.version;
  const entry: ResourceEntry = {
    name: `${definition.plural}/${subresource.name}`,
    singularName: "",
    namespaced: definition.namespaced,
    ...(differs ? { group, version } : {}),
    kind: subresource.kind,
    verbs: [...subresource.verbs].sort(),
  };
  return entry as APIResource;
}

function kindOfSubresource(definition: ResourceDefinition, { group, version, kind }: Subresource) {
  return { group: group ?? definition.group, version: version ?? definition.version, kind };
}

function groupDiscovery(source: DiscoverySource, group: string, remoteResources: RemoteResources): APIGroupDiscovery {
  const versionDiscovery = (version: string) => {
    const remote = source.remotes.find((each) => each.group === group && each.version === version);
    if (remote === undefined) {
      const resources = definitionsOf(source, { group, version }).map(resourceDiscovery);
      return { version, resources, freshness: "Current" };
    }
    const known = remoteResources(remote);
    return {
      version,
      resources: known === undefined ? [] : remoteDiscovery(remote, known),
      freshness: known === undefined ? "Stale" : "Current",
    };
  };
  return { metadata: { name: group }, versions: prioritizedVersionsOf(source, group).map(versionDiscovery) };
}

/** Converts the legacy document, which every extension server serves. */
function remoteDiscovery(of: GroupVersion, resources: readonly APIResource[]): APIResourceDiscovery[] {
  const kindOf = ({ group, version, kind }: APIResource) => ({
    group: group || of.group,
    version: version || of.version,
    kind,
  });
  const shared = (resource: APIResource) => ({ responseKind: kindOf(resource), verbs: [...(resource.verbs ?? [])] });
  return resources
    .filter(({ name }) => !name.includes("/"))
    .map((resource) => {
      const prefix = `${resource.name}/`;
      const subresources = resources
        .filter(({ name }) => name.startsWith(prefix))
        .map((each) => ({ ...shared(each), subresource: each.name.slice(prefix.length), acceptedTypes: [] }));
      const { shortNames, categories } = resource;
      return {
        ...shared(resource),
        resource: resource.name,
        scope: resource.namespaced ? "Namespaced" : "Cluster",
        singularResource: resource.singularName,
        ...(shortNames?.length ? { shortNames } : {}),
        ...(categories?.length ? { categories } : {}),
        ...(subresources.length > 0 ? { subresources } : {}),
      } as APIResourceDiscovery;
    });
}

function resourceDiscovery(definition: ResourceDefinition): APIResourceDiscovery {
  const { plural, singular, namespaced, kind, group, version, verbs, shortNames, categories, subresources } =
    definition;
  const entry: Partial<APIResourceDiscovery> &
    Omit<APIResourceDiscovery, "shortNames" | "categories" | "subresources"> = {
    resource: plural,
    responseKind: { group, version, kind },
    scope: namespaced ? "Namespaced" : "Cluster",
    singularResource: singular,
    verbs: [...verbs].sort(),
    ...(shortNames.length > 0 ? { shortNames: [...shortNames] } : {}),
    ...(categories.length > 0 ? { categories: [...categories] } : {}),
    ...(subresources.length > 0
      ? {
          subresources: subresources.map((each) => ({
            subresource: each.name,
            responseKind: kindOfSubresource(definition, each),
            acceptedTypes: [],
            verbs: [...each.verbs].sort(),
          })),
        }
      : {}),
  };
  return entry as APIResourceDiscovery;
}
