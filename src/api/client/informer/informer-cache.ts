/** Stores an informer's objects by key, with indexes. Each update returns the resulting changes. */
import { keyOf, type KubeObject } from "#api/index.ts";
import { markShared, CompactHashMap } from "#lib/base/index.ts";
import type { InformerChange } from "../types.ts";

interface Index<T> {
  readonly valuesOf: (object: T) => readonly string[];
  /** The objects' table slots, by index value. An object keeps its slot across updates. */
  readonly members: Map<string, Set<number>>;
}

export class InformerCache<T extends KubeObject> {
  readonly #objects = new CompactHashMap<T>(hasKey);
  readonly #indexes = new Map<string, Index<T>>();

  get(key: string): T | undefined {
    return this.#objects.get(key);
  }

  values(): Iterable<T> {
    return this.#objects.values();
  }

  get size(): number {
    return this.#objects.size;
  }

  addIndex(name: string, valuesOf: (object: T) => readonly string[]): void {
    if (this.#indexes.has(name)) return;
    const index: Index<T> = { valuesOf, members: new Map() };
    this.#indexes.set(name, index);
    for (const object of this.#objects.values()) addTo(index, valuesOf(object), this.#objects.slotOf(keyOf(object)));
  }

  byIndex(name: string, value: string): readonly T[] {
    const index = this.#indexes.get(name);
    if (!index) throw new TypeError(`no index called ${name}`);
    return Array.from(index.members.get(value) ?? [], (slot) => this.#objects.at(slot)!);
  }

  /** Applies an ADDED or MODIFIED event. Returns no changes if the cache has this version already. */
  put(object: T): readonly InformerChange<T>[] {
    markShared(object);
    const key = keyOf(object);
    const old = this.#objects.set(key, object);
    if (old === undefined) {
      const slot = this.#objects.slotOf(key);
      for (const index of this.#indexes.values()) addTo(index, index.valuesOf(object), slot);
      return [{ type: "added", object }];
    }
    if (isSameVersion(old, object)) return [];
    for (const index of this.#indexes.values()) {
      const before = index.valuesOf(old);
      const values = index.valuesOf(object);
      // Most updates do not change the values of an index.
      if (isSameList(before, values)) continue;
      const slot = this.#objects.slotOf(key);
      removeFrom(index, before, slot);
      addTo(index, values, slot);
    }
    if (old.metadata.uid === object.metadata.uid) return [{ type: "updated", object, old }];
    // A different UID means that the object was deleted and recreated between two lists.
    return [
      { type: "deleted", object: old },
      { type: "added", object },
    ];
  }

  /** Handles a DELETED event, which has the last state of the object. */
  delete(object: T): readonly InformerChange<T>[] {
    const key = keyOf(object);
    const slot = this.#objects.slotOf(key);
    const old = this.#objects.delete(key);
    if (!old) return [];
    for (const index of this.#indexes.values()) removeFrom(index, index.valuesOf(old), slot);
    return [{ type: "deleted", object }];
  }

  /** Removes the objects that are missing from a relist. The caller adds the listed objects with `put`. */
  retain(objects: readonly T[]): readonly InformerChange<T>[] {
    if (this.#objects.size === 0) return [];
    const keys = new Set(objects.map(keyOf));
    const vanished = [...this.#objects.values()].filter((each) => !keys.has(keyOf(each)));
    return vanished.flatMap((each) => this.delete(each));
  }
}

/** Returns `keyOf(object) === key`, without creating a string. */
function hasKey({ metadata: { namespace = "", name = "" } }: KubeObject, key: string): boolean {
  if (namespace === "") return key === name;
  return key.length === namespace.length + 1 + name.length && key.endsWith(name) && key.startsWith(namespace);
}

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((each, at) => each === b[at]);
}

function isSameVersion(a: KubeObject, b: KubeObject): boolean {
  return (
    a.metadata.uid === b.metadata.uid &&
    a.metadata.resourceVersion === b.metadata.resourceVersion &&
    a.metadata.resourceVersion !== undefined
  );
}

function addTo<T>(index: Index<T>, values: readonly string[], slot: number): void {
  for (const value of values) {
    const members = index.members.get(value);
    if (members) members.add(slot);
    else index.members.set(value, new Set([slot]));
  }
}

function removeFrom<T>(index: Index<T>, values: readonly string[], slot: number): void {
  for (const value of values) {
    const members = index.members.get(value);
    members?.delete(slot);
    if (members?.size === 0) index.members.delete(value);
  }
}
