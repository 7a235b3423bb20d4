/** Looks up objects in the watch cache by group and resource. */
import type { KubeObject, ResourceDefinition, ResourceName } from "#api/index.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import { objectKey, type ObjectKey } from "../registry/keys.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { convertEntries } from "./custom-conversion.ts";
import { deriveFromCache } from "./derived.ts";
import type { ResourceCache } from "./resource-cache.ts";
import type { WatchCache } from "./watch-cache.ts";

export class CachedObjects {
  readonly #cache: WatchCache;
  readonly #versions: ApiScheme;

  constructor(cache: WatchCache, versions: ApiScheme) {
    this.#cache = cache;
    this.#versions = versions;
  }

  /** Returns the storage version, or undefined where the kind is not served. */
  definition({ group, resource }: ResourceName): ResourceDefinition | undefined {
    const definition = this.#versions.groups.get(group)?.find((each) => each.plural === resource);
    return definition && this.#versions.storageOf(definition);
  }

  /** Returns undefined where the kind is not served. */
  resource(of: ResourceName): ResourceCache | undefined {
    const definition = this.definition(of);
    return definition && this.#cache.resource(definition);
  }

  get(of: ResourceName, key: ObjectKey): DeepReadonly<KubeObject> | undefined {
    const definition = this.definition(of);
    if (definition === undefined) return undefined;
    const resource = this.#cache.resource(definition);
    const entry = resource.get(objectKey(resource.prefix, key));
    return entry && this.#versions.read(definition, entry);
  }

  list(of: ResourceName, namespace: string): readonly DeepReadonly<KubeObject>[] {
    const definition = this.definition(of);
    if (definition === undefined) return [];
    const resource = this.#cache.resource(definition);
    if (resource.size === 0) return [];
    return resource.list(namespace).map((entry) => this.#versions.read(definition, entry));
  }

  /** Returns copies in the definition's version. Without a name, returns all objects of the namespace. */
  async copies(definition: ResourceDefinition, { namespace, name }: ObjectKey): Promise<readonly KubeObject[]> {
    const resource = this.#cache.resource(definition);
    const one = name === "" ? undefined : resource.get(objectKey(resource.prefix, { namespace, name }));
    const entries = name === "" ? resource.list(namespace) : one ? [one] : [];
    return (await convertEntries(definition, entries)).map((entry) => this.#versions.decode(definition, entry));
  }

  /**
   * Returns a function that computes a value from all objects of a resource, and caches it until one of them changes.
   */
  derived<T extends KubeObject, Derived>(of: ResourceName, derive: (objects: readonly T[]) => Derived): () => Derived {
    const resource = this.resource(of);
    return resource === undefined ? () => derive([]) : deriveFromCache(resource, derive);
  }

  /** Returns a counter that increases whenever an object of these resources changes. */
  changes(resources: readonly ResourceName[]): () => number {
    let count = 0;
    const changed = () => {
      count += 1;
    };
    for (const each of resources) this.resource(each)?.follow({ set: changed, delete: changed, clear: changed });
    return () => count;
  }
}
