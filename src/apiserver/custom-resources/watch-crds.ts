/** Starts serving a CRD's resources when it appears in the watch cache, and stops when it is removed. */
import { isConditionTrue } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { World } from "#lib/base/index.ts";
import { isBeingDeleted, crdResourcesOf, servedVersionsOf } from "#api/crd/index.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";
import { decodeStoredObject } from "../registry/stored.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { crdConverterOf } from "./conversion.ts";

export interface CrdSource {
  readonly world: World;
  readonly cache: WatchCache;
  readonly versions: ApiScheme;
  readonly webhooks: WebhookClient;
}

export function watchCrds(source: CrdSource): void {
  const { cache, versions } = source;
  const definition = versions.find({
    group: "apiextensions.k8s.io",
    version: "v1",
    resource: "customresourcedefinitions",
  });
  if (definition === undefined) return;
  /** The fingerprint of each served CRD, by name. */
  const served = new Map<string, string>();
  const leaving = new Set<string>();
  let unconfirmed = new Set<string>();
  const remove = (name: string): void => {
    served.delete(name);
    leaving.delete(name);
    versions.replace(name, []);
  };
  cache.resource(definition).follow({
    set(entry) {
      const found = decodeStoredObject(entry) as CustomResourceDefinition;
      const fingerprint = fingerprintOf(found);
      unconfirmed.delete(entry.name);
      if (isBeingDeleted(found)) leaving.add(entry.name);
      else leaving.delete(entry.name);
      // Most writes to a CRD change only its status. Skip those writes, because replacing the served resources would
      // end their watches.
      if (served.get(entry.name) === fingerprint) return;
      served.set(entry.name, fingerprint);
      const isTerminating = () => leaving.has(entry.name);
      const convert = crdConverterOf(found.spec.conversion, source);
      const load = () => decodeStoredObject(entry) as CustomResourceDefinition;
      versions.replace(entry.name, crdResourcesOf(found, { convert, load, isTerminating }));
    },
    delete: (entry) => remove(entry.name),
    clear() {
      // The watch cache re-adds all existing CRDs in the same event loop turn.
      const before = new Set(served.keys());
      unconfirmed = before;
      queueMicrotask(() => {
        for (const name of before) remove(name);
      });
    },
  });
}

/** Changes exactly when the served resources change. */
function fingerprintOf(definition: CustomResourceDefinition): string {
  const { metadata, status } = definition;
  const isEstablished = isConditionTrue(status?.conditions, "Established");
  const names = servedVersionsOf(definition).map(({ name }) => name);
  // Setting the deletion timestamp increments the generation but does not change the resources.
  const generation = (metadata.generation ?? 1) - (metadata.deletionTimestamp === undefined ? 0 : 1);
  return JSON.stringify([metadata.uid, generation, isEstablished, status?.acceptedNames, names]);
}
