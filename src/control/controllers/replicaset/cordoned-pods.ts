/**
 * Implements `kubun.dev/replace-before-eviction`: a pod on a cordoned node gets a replacement while it is still
 * running. The admission plugin of the same name denies the old pod's eviction until the replacement is ready.
 */
import type { Informer } from "#api/client/index.ts";
import { keyOf, type KubeObject, rolloutSetting } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Watch, watchChanges } from "../controller.ts";
import { childrenOf, isPodActive } from "../shared/pods.ts";

const replacing = "replacesBeforeEviction";
const isReplacing = (owner: KubeObject): boolean => rolloutSetting(owner, "replace-before-eviction") === true;

interface Informers<T extends KubeObject> {
  readonly owners: Informer<T>;
  readonly pods: Informer<Pod>;
  readonly nodes: Informer<Node>;
}

export class CordonedNodePods<T extends KubeObject> {
  /** Enqueues the annotated owners when a node is cordoned or uncordoned. */
  readonly watch: Watch;
  readonly #informers: Informers<T>;

  constructor(informers: Informers<T>) {
    this.#informers = informers;
    const { owners, nodes } = informers;
    owners.addIndex(replacing, (owner) => (isReplacing(owner) ? [""] : []));
    this.watch = watchChanges(nodes, (change, enqueue) => {
      if (change.type !== "updated" || change.old.spec?.unschedulable === change.object.spec?.unschedulable) return;
      for (const owner of owners.byIndex(replacing, "")) enqueue(keyOf(owner));
    });
  }

  /** Returns the number of the owner's active pods on cordoned nodes, or 0 if it lacks the annotation. */
  countOf(owner: T): number {
    if (!isReplacing(owner)) return 0;
    const { pods, nodes } = this.#informers;
    const isCordoned = ({ spec }: Pod) => nodes.get(spec?.nodeName ?? "")?.spec?.unschedulable === true;
    return childrenOf(pods, owner.metadata).filter((pod) => isPodActive(pod) && isCordoned(pod)).length;
  }
}
