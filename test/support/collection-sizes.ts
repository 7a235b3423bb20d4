/** Finds large Maps and Sets in this process, and identifies each by the code that fills it. */

/** A collection is tracked once it reaches this size. */
const sizeMin = 16;

/** Tracks all collections that grow from now on, until the result is disposed. */
export function trackCollectionSizes(): Disposable & { sizes(): ReadonlyMap<string, number> } {
  type Collection = Map<unknown, unknown> | Set<unknown>;
  const { set } = Map.prototype;
  const { add } = Set.prototype;
  const known = new WeakSet<Collection>();
  let noted: { readonly location: string; readonly collection: WeakRef<Collection> }[] = [];
  const note = (collection: Collection): void => {
    if (collection.size !== sizeMin || known.has(collection)) return;
    known.add(collection);
    const location = /\/(src\/[^)\s]+?:\d+)/.exec(new Error("where").stack!)?.[1];
    if (location !== undefined) noted.push({ location, collection: new WeakRef(collection) });
  };
  Map.prototype.set = function (key, value) {
    note(this);
    return set.call(this, key, value);
  };
  Set.prototype.add = function (value) {
    note(this);
    return add.call(this, value);
  };
  return {
    /** Returns the total entries in live collections, by source location. */
    sizes() {
      Bun.gc(true);
      noted = noted.filter(({ collection }) => collection.deref() !== undefined);
      // Records of dead collections must not count as the program's objects.
      Bun.gc(true);
      const sizes = new Map<string, number>();
      for (const { location, collection } of noted)
        sizes.set(location, (sizes.get(location) ?? 0) + collection.deref()!.size);
      return sizes;
    },
    [Symbol.dispose]() {
      Map.prototype.set = set;
      Set.prototype.add = add;
    },
  };
}
