/** An informer whose objects come from the test. */
import { keyOf, type KubeObject } from "#api/index.ts";
import type { Informer, InformerChange } from "#api/client/index.ts";
import { InformerCache } from "#api/client/informer/informer-cache.ts";

export class MemoryInformer<T extends KubeObject> implements Informer<T> {
  readonly #cache = new InformerCache<T>();
  readonly #handlers = new Set<(change: InformerChange<T>) => void>();
  #version = 0;
  readonly synced = Promise.resolve();
  readonly hasSynced = true;

  get resourceVersion(): string {
    return String(this.#version);
  }

  put(...objects: readonly T[]): this {
    for (const object of objects) {
      const metadata = { ...object.metadata, resourceVersion: String(++this.#version) };
      this.#publish(this.#cache.put({ ...object, metadata }));
    }
    return this;
  }

  delete(object: T): this {
    const present = this.#cache.get(keyOf(object));
    if (present !== undefined) this.#publish(this.#cache.delete(present));
    return this;
  }

  get(key: string): T | undefined {
    return this.#cache.get(key);
  }

  list(): Iterable<T> {
    return this.#cache.values();
  }

  byIndex(index: string, value: string): readonly T[] {
    return this.#cache.byIndex(index, value);
  }

  addIndex(index: string, valuesOf: (object: T) => readonly string[]): void {
    this.#cache.addIndex(index, valuesOf);
  }

  subscribe(handler: (change: InformerChange<T>) => void): () => void {
    for (const object of this.#cache.values()) handler({ type: "added", object });
    this.#handlers.add(handler);
    return () => void this.#handlers.delete(handler);
  }

  #publish(changes: readonly InformerChange<T>[]): void {
    for (const change of changes) for (const handler of this.#handlers) handler(change);
  }
}
