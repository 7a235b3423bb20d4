import type { Informer } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";

/** A stale informer shows the offline cache, which may lack the newest namespaces. */
type NamespaceInformer = Informer<KubeObject> & { readonly isStale?: boolean };

/** Tells a node which namespace owns a piece of history. A name is not enough, because namespaces can be recreated. */
export class NamespaceUids {
  readonly #namespaces: NamespaceInformer;

  constructor(namespaces: NamespaceInformer) {
    this.#namespaces = namespaces;
  }

  ofName(name: string): string | undefined {
    return this.#namespaces.get(name)?.metadata.uid;
  }

  /** Returns undefined if the namespace is not known yet, or if the pod belongs to an earlier one of the same name. */
  ofPod({ metadata }: KubeObject): string | undefined {
    const { uid, resourceVersion, creationTimestamp = "" } = this.#namespaces.get(metadata.namespace!)?.metadata ?? {};
    // Revisions prove the order even if the clock has been set back, or if two servers' clocks differ.
    if (Number(metadata.resourceVersion) > Number(resourceVersion)) return uid;
    return (metadata.creationTimestamp ?? creationTimestamp) >= creationTimestamp ? uid : undefined;
  }

  /** Returns undefined until the namespaces have been listed. The history of any other UID must be deleted. */
  existing(): ReadonlySet<string> | undefined {
    if (!this.#namespaces.hasSynced || this.#namespaces.isStale) return undefined;
    return new Set(Array.from(this.#namespaces.list(), ({ metadata }) => metadata.uid!));
  }
}
