/** Helpers that decide whether an earlier result is still valid. API objects are immutable, so identity is enough. */

export const areIdentical = (a: readonly unknown[], b: readonly unknown[]): boolean =>
  a.length === b.length && a.every((each, index) => each === b[index]);

/** The answers that a computation received from a lookup function. */
export class RecordedLookups<Key, Value> {
  readonly #answers = new Map<Key, Value>();

  /** Returns a function that calls `lookUp` and records the answer. */
  record(lookUp: (key: Key) => Value): (key: Key) => Value {
    return (key) => {
      const value = lookUp(key);
      this.#answers.set(key, value);
      return value;
    };
  }

  /** Returns true if `lookUp` gives all the recorded answers again. */
  holdFor(lookUp: (key: Key) => Value): boolean {
    for (const [key, value] of this.#answers) if (lookUp(key) !== value) return false;
    return true;
  }
}

/** Returns a function that computes its result once for each object. */
export function memoizeByObject<T extends object, Result>(compute: (object: T) => Result): (object: T) => Result {
  const results = new WeakMap<T, Result>();
  return (object) => results.getOrInsertComputed(object, compute);
}
