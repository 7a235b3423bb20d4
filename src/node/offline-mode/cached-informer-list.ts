/** The offline cache's view of one informer. In offline mode, the cache supplies the informer's objects. */
import type { CachedInformer } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { shouldPersistChange, type PersistedList } from "./snapshot.ts";

export class CachedInformerList {
  readonly key: string;
  readonly plural: string;
  readonly #informer: CachedInformer;
  /** The last objects from the API, kept while the informer serves the cache's objects. */
  #original: PersistedList | undefined;
  #isDetached = false;

  /**
   * `isSaved` reports whether the disk is up to date. If the disk is already out of date, further changes need not be
   * inspected.
   */
  constructor(informer: CachedInformer, { isSaved, onChange }: { isSaved(): boolean; onChange(): void }) {
    this.#informer = informer;
    this.plural = informer.plural;
    this.key = `${informer.plural} ${informer.selection}`;
    informer.copy.subscribe((change) => {
      if (this.#isDetached || !isSaved()) return;
      if (change.type !== "updated" || shouldPersistChange(this.plural, change)) onChange();
    });
    void informer.copy.current.then(onChange);
  }

  get hasObjects(): boolean {
    return this.#original !== undefined || this.#informer.copy.hasSynced;
  }

  /** The last list received from the API. Requires `hasObjects`. */
  get content(): PersistedList {
    const { copy } = this.#informer;
    if (copy.isStale) return this.#original!;
    this.#original = undefined;
    return { resourceVersion: copy.resourceVersion, items: [...copy.list()] };
  }

  /** Detaches the informer from the API. `items` may be corrections of `original`. */
  show(original: PersistedList, items: readonly KubeObject[] = original.items): void {
    this.#original = original;
    this.#isDetached = true;
    this.#informer.show(items, original.resourceVersion);
  }

  resume(): void {
    if (!this.#isDetached) return;
    this.#isDetached = false;
    this.#informer.resume();
  }
}
