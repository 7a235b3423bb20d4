/** Fills the index from the watch cache. */
import type { ClusterRole, ClusterRoleBinding, Role, RoleBinding } from "#api/types/rbac.v1.ts";
import type { CacheEntry } from "../cache/entry.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import { decodeStoredObject } from "../registry/stored.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { rbacGroup, RbacIndex } from "./rbac-index.ts";

export function watchRbacIndex(cache: WatchCache, versions: ApiScheme): RbacIndex {
  const index = new RbacIndex();
  const follow = (resource: string, set: (entry: CacheEntry) => void, remove: (entry: CacheEntry) => void) => {
    const definition = versions.find({ group: rbacGroup, version: "v1", resource });
    if (definition === undefined) return;
    // The watch cache clears all resources before it reloads any object. So although the four RBAC resources share one
    // index, the follower for each resource can safely clear the whole index.
    cache.resource(definition).follow({ set, delete: remove, clear: () => index.clear() });
  };
  for (const resource of ["roles", "clusterroles"]) {
    const set = (entry: CacheEntry) => index.setRole(decodeStoredObject(entry) as Role | ClusterRole);
    follow(resource, set, (entry) => index.deleteRole(entry));
  }
  for (const resource of ["rolebindings", "clusterrolebindings"]) {
    const set = (entry: CacheEntry) => index.setBinding(decodeStoredObject(entry) as RoleBinding | ClusterRoleBinding);
    follow(resource, set, (entry) => index.deleteBinding(entry));
  }
  return index;
}
