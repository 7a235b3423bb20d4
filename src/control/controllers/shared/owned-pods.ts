/** Finds a workload's pods. Adopts matching orphans, and releases pods that no longer match the selector. */
import {
  controllerOf,
  isControlledBy,
  keyOf,
  type NamespacedObject,
  cachedSelectorOf,
  selectorMatches,
} from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import { resourceReferences, type Client, type Informer, type ResourceReference } from "#api/client/index.ts";
import { adoptAndRelease } from "./adoption.ts";
import { claimChildren } from "./claim.ts";
import { byNamespace, childrenOf, namespaceIndex, orphansByNamespace } from "./pods.ts";
import type { PodControl } from "./pod-control.ts";

export interface OwnedPods<T extends NamespacedObject> {
  /**
   * Excludes pods that this controller has deleted but that are still in the informer. A controller that waits for
   * terminating pods must therefore check `PodControl.hasPendingDeletions` first.
   */
  of(key: string, owner: T): Promise<readonly Pod[]>;
  /** Reports whether there are pods for the owner to adopt. */
  hasOrphans(owner: T): boolean;
  /** Returns the key of the pod's controller or, for an orphan, the keys of all owners that could adopt it. */
  keysFor(pod: Pod): string[];
}

export function createOwnedPods<T extends NamespacedObject>(options: {
  readonly client: Client;
  readonly resource: ResourceReference<T>;
  readonly owners: Informer<T>;
  /** The informer must have the indexes of `indexPods`. */
  readonly pods: Informer<Pod>;
  readonly podControl: PodControl;
  readonly selectorOf: (owner: T) => LabelSelector | undefined;
  /** An additional condition that pods must meet besides the selector. */
  readonly accepts?: (owner: T, pod: Pod) => boolean;
  /** Pods that are neither returned, adopted nor released. */
  readonly ignores?: (pod: Pod) => boolean;
  /** Added to adopted pods. */
  readonly finalizer?: string;
}): OwnedPods<T> {
  const { client, resource, owners, pods, podControl, selectorOf, accepts = () => true, ignores, finalizer } = options;
  owners.addIndex(byNamespace, namespaceIndex);

  const claimOf = (owner: T, candidates: readonly Pod[]) =>
    claimChildren(
      owner,
      cachedSelectorOf(selectorOf(owner)),
      candidates.filter((pod) => !ignores?.(pod)),
      (pod) => accepts(owner, pod),
    );
  const orphans = (owner: T) => pods.byIndex(orphansByNamespace, owner.metadata.namespace);

  return {
    hasOrphans: (owner) => claimOf(owner, orphans(owner)).adopt.length > 0,
    async of(key, owner) {
      // Filter before the first await. Once the informer has seen a deletion, these copies would look like live pods.
      const live = childrenOf(pods, owner.metadata).filter((pod) => !podControl.isPendingDeletion(pod));
      const claim = claimOf(owner, [...live, ...orphans(owner)]);
      const changed = await adoptAndRelease<T, Pod>({
        client,
        owner,
        ownerResource: resource,
        childResource: resourceReferences.pods,
        claim,
        finalizer,
      });
      for (const pod of changed) podControl.written.wrote(key, pod.metadata.resourceVersion);
      const adopted = changed.filter((pod) => isControlledBy(pod, owner));
      return [...claim.owned, ...adopted];
    },
    keysFor(pod) {
      const controller = controllerOf(pod);
      const namespace = pod.metadata.namespace;
      if (controller) return controller.kind === resource.kind ? [`${namespace}/${controller.name}`] : [];
      return owners
        .byIndex(byNamespace, namespace)
        .filter((each) => accepts(each, pod))
        .filter((each) => selectorMatches(cachedSelectorOf(selectorOf(each)), pod.metadata.labels))
        .map(keyOf);
    },
  };
}
