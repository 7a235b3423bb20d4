import type { KubeObject } from "#api/index.ts";
import { decodeStoredObject } from "../registry/stored.ts";
import type { ResourceCache } from "./resource-cache.ts";

/**
 * Returns a function that computes a value from all objects of a resource, in key order, and caches it until one of
 * them changes.
 */
export function deriveFromCache<T extends KubeObject, Derived>(
  resource: ResourceCache,
  derive: (objects: readonly T[]) => Derived,
): () => Derived {
  let derived: { readonly value: Derived } | undefined;
  const forget = () => (derived = undefined);
  resource.follow({ set: forget, delete: forget, clear: forget });
  return () => {
    derived ??= { value: derive(resource.list("").map((entry) => decodeStoredObject(entry) as T)) };
    return derived.value;
  };
}
