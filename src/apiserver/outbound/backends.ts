/** Services and their EndpointSlices, from the watch cache. */
import { serviceNameLabel } from "#api/index.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import { objectKey } from "../registry/keys.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import type { ServiceResolver } from "./target.ts";

export function createServiceResolver(cache: WatchCache, versions: ApiScheme): ServiceResolver {
  const cacheOf = (group: string, resource: string) => {
    const definition = versions.find({ group, version: "v1", resource });
    return definition && { definition, entries: cache.resource(definition) };
  };
  return {
    service(namespace, name) {
      const services = cacheOf("", "services");
      const entry = services?.entries.get(objectKey(services.entries.prefix, { namespace, name }));
      return entry && (versions.decode(services!.definition, entry) as Service);
    },
    endpointSlices(namespace, serviceName) {
      const slices = cacheOf("discovery.k8s.io", "endpointslices");
      if (slices === undefined) return [];
      return slices.entries
        .list(namespace)
        .filter((entry) => entry.selectable(slices.definition).labels[serviceNameLabel] === serviceName)
        .map((entry) => versions.decode(slices.definition, entry) as EndpointSlice);
    },
  };
}
