/**
 * Structural sharing. Pods of one ReplicaSet differ in little but their names. An object reuses equal parts from the
 * previous object with the same owner, so a thousand such pods need the memory of a few.
 */
import type { KubeObject } from "#api/index.ts";
import { Cache } from "#lib/cache/index.ts";

export class SubtreeInterner {
  /** The newest object per owner UID. Its timestamps are the most likely to match. */
  readonly #latest = new Cache<string, { readonly object: KubeObject; readonly bytes: number }>({
    name: "objects-by-owner",
    bytesMax: 6 * 1024 * 1024,
    ageMs: 5 * 60_000,
    bytesOf: ({ bytes }) => bytes,
  });

  /**
   * Returns an object equal to `object`, possibly `object` itself after mutating it. The caller must not mutate the
   * result.
   */
  share(object: KubeObject, bytes: number): KubeObject {
    const owner = object.metadata.ownerReferences?.[0]?.uid;
    if (owner === undefined) return object;
    const latest = this.#latest.get(owner)?.object;
    const result =
      latest === undefined ? object : (sharedValue(object as never, latest as never) as never as KubeObject);
    this.#latest.set(owner, { object: result, bytes });
    return result;
  }
}

type Json = Record<string, unknown>;

/** Returns `model` if the two are equal. Otherwise returns the value with its equal parts taken from `model`. */
function sharedValue(given: Json | unknown[], model: Json | unknown[]): Json | unknown[] {
  // In tests, values that other readers have seen are frozen.
  const value = !Object.isFrozen(given) ? given : Array.isArray(given) ? [...given] : { ...given };
  if (Array.isArray(value)) return Array.isArray(model) ? sharedList(value, model) : value;
  if (Array.isArray(model)) return value;
  let isEqual = true;
  let count = 0;
  for (const key in value) {
    count += 1;
    const part = sharedPart(value[key], model[key]);
    // Every object inherits a property with this name.
    if (part !== model[key] || key === "__proto__") isEqual = false;
    else if (typeof part === "string" || typeof part === "object") value[key] = part;
  }
  if (!isEqual) return value;
  for (const _ in model) count -= 1;
  return count === 0 ? model : value;
}

function sharedList(value: unknown[], model: unknown[]): unknown[] {
  let isEqual = value.length === model.length;
  for (let index = 0; index < value.length; index++) {
    const part = sharedPart(value[index], model[index]);
    if (part === model[index]) value[index] = part;
    else isEqual = false;
  }
  return isEqual ? model : value;
}

/** Strings are shared too, because two equal strings take twice the memory. */
function sharedPart(value: unknown, model: unknown): unknown {
  if (value === model) return model;
  const isPair = typeof value === "object" && typeof model === "object" && value !== null && model !== null;
  return isPair ? sharedValue(value as Json, model as Json) : value;
}
