/**
 * Caches decoded objects by their stored bytes. Selectors, followers, in-process watchers and the next writer all read
 * a new object within moments, and share one decoded copy instead of each decoding it.
 */
import type { KubeObject } from "#api/index.ts";
import { markShared, type DeepReadonly } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { decodeStoredObject, encodeStoredObject, type StoredValue } from "../stored.ts";
import { SubtreeInterner } from "./subtree-interner.ts";

interface Decoded {
  /** Gets its resourceVersion on the first read, because it is unknown before the write. */
  readonly object: KubeObject;
  withoutOwners: KubeObject | undefined;
}

/** Large enough to cover the time from a pod's creation to its first status, at thousands of pods per second. */
const decoded = new Cache<Uint8Array, Decoded>({
  name: "decoded-objects",
  bytesMax: 96 * 1024 * 1024,
  entriesMax: 24_000,
  ageMs: 10_000,
  bytesOf: (_, stored) => 2 * stored.length,
});
const sharing = new SubtreeInterner();

/**
 * Like `encodeStoredObject`, but `decodeSharedObject` will return this object for the bytes, so the caller must not mutate it
 * afterward.
 */
export function encodeSharedObject(object: KubeObject): Uint8Array {
  const value = encodeStoredObject(object);
  const { resourceVersion: _, ...metadata } = object.metadata;
  cacheDecodedObject(value, { ...object, metadata });
  return value;
}

/** `object` is what `value` encodes, without a resourceVersion. */
export function cacheDecodedObject(value: Uint8Array, object: KubeObject): void {
  decoded.set(value, { object, withoutOwners: undefined });
}

/** Like `decodeStoredObject`, but all readers share one object. */
export function decodeSharedObject(stored: StoredValue): DeepReadonly<KubeObject> {
  return markShared(atRevision(stored, decode(stored).object));
}

/**
 * Decodes an object without managedFields, for in-process readers that retain objects. managedFields make up more than
 * half of most objects, and no part of kubun reads them.
 */
export function decodeWithoutManagedFields(stored: StoredValue): DeepReadonly<KubeObject> {
  if (stored.retained !== undefined) return stored.retained;
  const known = decode(stored);
  known.withoutOwners ??= intern(known.object, stored);
  return markShared(atRevision(stored, known.withoutOwners));
}

/** Like `decodeWithoutManagedFields`, but adds nothing to the cache, because the caller keeps the result. */
export function decodeForRetention(stored: StoredValue): DeepReadonly<KubeObject> {
  if (decoded.get(stored.value) !== undefined) return decodeWithoutManagedFields(stored);
  return markShared(intern(decodeStoredObject(stored), stored));
}

function intern(object: KubeObject, { value }: StoredValue): KubeObject {
  const { managedFields: _, ...metadata } = object.metadata;
  return sharing.share({ ...object, metadata }, value.length);
}

function decode(stored: StoredValue): Decoded {
  const { value } = stored;
  let known = decoded.get(value);
  if (known === undefined) {
    known = { object: decodeStoredObject(stored), withoutOwners: undefined };
    decoded.set(value, known);
  }
  known.object.metadata.resourceVersion ??= String(stored.revision);
  return known;
}

/** A deletion shows the object's last state with the revision of the deletion. */
function atRevision({ revision }: StoredValue, object: KubeObject): KubeObject {
  const resourceVersion = String(revision);
  if (object.metadata.resourceVersion === resourceVersion) return object;
  return { ...object, metadata: { ...object.metadata, resourceVersion } };
}
