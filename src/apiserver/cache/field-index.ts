/** Indexes objects and watchers by the value of one field. */
import type { ResourceDefinition } from "#api/index.ts";
import type { CacheEntry, CacheListener } from "./entry.ts";

/** An equality in a selector: a single object, or `spec.nodeName` as in a kubelet's watch. */
export interface WatchTrigger {
  readonly field: string;
  readonly value: string;
  /** The same for all triggers on this field. */
  readonly valueOf: (entry: CacheEntry) => string;
}

export const keyField = "key";
export const nodeNameField = "spec.nodeName";

export const keyWatchTrigger = (key: string): WatchTrigger => ({ field: keyField, value: key, valueOf: keyOf });

const keyOf = (entry: CacheEntry): string => entry.key;
const nodeNameReaders = new WeakMap<ResourceDefinition, WatchTrigger["valueOf"]>();

/** Returns the same function for each watch of a resource. */
export const nodeNameGetter = (definition: ResourceDefinition): WatchTrigger["valueOf"] =>
  nodeNameReaders.getOrInsertComputed(
    definition,
    () => (entry) => entry.selectable(definition).fields[nodeNameField] ?? "",
  );

/** Indexes entries by a field's value, skipping entries where it is empty. */
export class FieldIndex implements CacheListener {
  readonly fieldOf: WatchTrigger["valueOf"];
  readonly #entries = new Map<string, Map<string, CacheEntry>>();

  constructor(valueOf: WatchTrigger["valueOf"]) {
    this.fieldOf = valueOf;
  }

  /** Returns the entries by key, in no order. */
  get(value: string): ReadonlyMap<string, CacheEntry> | undefined {
    return this.#entries.get(value);
  }

  set(entry: CacheEntry, previous: CacheEntry | undefined): void {
    const value = this.fieldOf(entry);
    if (previous !== undefined && this.fieldOf(previous) !== value) this.delete(previous);
    if (value === "") return;
    let entries = this.#entries.get(value);
    if (entries === undefined) this.#entries.set(value, (entries = new Map()));
    entries.set(entry.key, entry);
  }

  delete(entry: CacheEntry): void {
    const value = this.fieldOf(entry);
    const entries = this.#entries.get(value);
    entries?.delete(entry.key);
    if (entries?.size === 0) this.#entries.delete(value);
  }

  clear(): void {
    this.#entries.clear();
  }
}
