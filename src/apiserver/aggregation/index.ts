/** Builds the aggregation layer, through which extension servers serve their own API groups. */
import type { APIService } from "#api/types/apiregistration.v1.ts";
import type { World } from "#lib/base/index.ts";
import { deriveFromCache } from "../cache/derived.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import type { ServiceResolver } from "../outbound/target.ts";
import type { Transport } from "../outbound/http-transport.ts";
import type { Registry } from "../registry/registry.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import type { FrontProxy } from "../types.ts";
import { Aggregator, remoteApiServicesOf } from "./aggregator.ts";
import { publishAuthenticationConfig } from "./authentication-config.ts";
import { ExtensionClient } from "./extension-client.ts";
import { ApiServiceController } from "./api-service-controller.ts";
import { apiRegistrationGroup } from "./registrations.ts";
import { AggregatedDocumentCache } from "./aggregated-document-cache.ts";

export interface Aggregation {
  readonly aggregator: Aggregator;
  readonly apiServices: ApiServiceController;
  /** Requires a synced watch cache. Returns a function that stops it. */
  publishAuthenticationConfig(): () => void;
}

export function createAggregation(of: {
  readonly world: World;
  readonly cache: WatchCache;
  readonly versions: ApiScheme;
  readonly registry: Registry;
  readonly backends: ServiceResolver;
  readonly transport: Transport;
  readonly frontProxy: FrontProxy | undefined;
}): Aggregation {
  const { world, cache, versions, registry, backends, transport, frontProxy } = of;
  const definition = versions.find({ group: apiRegistrationGroup, version: "v1", resource: "apiservices" })!;
  const configMaps = versions.find({ group: "", version: "v1", resource: "configmaps" })!;
  const services = deriveFromCache<APIService, readonly APIService[]>(cache.resource(definition), (all) => all);
  const extensions = new ExtensionClient(world, backends, transport, frontProxy);
  const documents = new AggregatedDocumentCache(world, extensions);
  const remotes = deriveFromCache(cache.resource(definition), (all: readonly APIService[]) => {
    documents.retain(all);
    return remoteApiServicesOf(all);
  });
  return {
    aggregator: new Aggregator(remotes, extensions, documents),
    apiServices: new ApiServiceController({
      world,
      registry,
      versions,
      cache,
      definition,
      services,
      backends,
      extensions,
    }),
    publishAuthenticationConfig() {
      if (frontProxy === undefined) return () => {};
      return publishAuthenticationConfig({ world, cache, definition: configMaps, registry, frontProxy });
    },
  };
}
