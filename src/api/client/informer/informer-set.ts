/** Shares one informer per resource and selector among all users of the set. */
import type { KubeObject } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import { createInformer, type InformerOptions, type RunningInformer } from "./informer.ts";
import type { Client, Informer, ResourceReference } from "../types.ts";

export interface InformerSet {
  /**
   * Returns the shared informer, which starts on first use and stops with the set. A `metadataOnly` request reuses an
   * existing informer for full objects.
   */
  informer<T extends KubeObject>(
    resource: ResourceReference<T>,
    selection: { readonly metadataOnly: true },
  ): Informer<Pick<T, "metadata">>;
  informer<T extends KubeObject>(
    resource: ResourceReference<T>,
    selection?: Pick<
      InformerOptions<T>,
      "namespace" | "labelSelector" | "fieldSelector" | "metadataOnly" | "isOptional"
    >,
  ): Informer<T>;
  /**
   * Removes the informers for a kind that is no longer served, and resolves when they have stopped. They run until the
   * server closes their watches, so that no change is missed.
   */
  retire(resource: ResourceReference<KubeObject>): Promise<void>;
  /** Resolves when every informer in the set has completed its initial list. */
  synced(): Promise<void>;
  stop(): void;
}

export function createInformerSet(options: { readonly client: Client; readonly world: World }): InformerSet {
  const informers = new Map<string, RunningInformer<KubeObject>>();
  const retiring = new Set<RunningInformer<KubeObject>>();
  let stopped = false;
  return {
    informer<T extends KubeObject>(
      resource: ResourceReference<T>,
      selection: Pick<
        InformerOptions<T>,
        "namespace" | "labelSelector" | "fieldSelector" | "metadataOnly" | "isOptional"
      > = {},
    ) {
      const { namespace = "", labelSelector = "", fieldSelector = "", metadataOnly = false } = selection;
      const { group, version, plural } = resource;
      const key = JSON.stringify([group, version, plural, namespace, labelSelector, fieldSelector, metadataOnly]);
      const fullKey = JSON.stringify([group, version, plural, namespace, labelSelector, fieldSelector, false]);
      let informer = (informers.get(key) ?? informers.get(fullKey)) as RunningInformer<T> | undefined;
      if (!informer) {
        informer = createInformer<T>({ ...options, resource, ...selection });
        informers.set(key, informer as unknown as RunningInformer<KubeObject>);
        if (!stopped) informer.start();
      }
      return informer;
    },
    async retire({ group, version, plural }) {
      const prefix = JSON.stringify([group, version, plural]).slice(0, -1);
      const found = [...informers].filter(([key]) => key.startsWith(`${prefix},`));
      for (const [key] of found) informers.delete(key);
      for (const [, informer] of found) retiring.add(informer);
      await Promise.all(found.map(([, informer]) => informer.retire()));
      for (const [, informer] of found) retiring.delete(informer);
    },
    async synced() {
      await Promise.all([...informers.values()].map((each) => each.synced));
    },
    stop() {
      stopped = true;
      for (const informer of [...informers.values(), ...retiring]) informer.stop();
    },
  };
}
