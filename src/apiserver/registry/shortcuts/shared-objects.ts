/**
 * Decoded objects by their stored bytes. A new object is looked at by selectors, followers, watchers of this process
 * and the next writer within moments; all of them get the same object. Without this cache each would decode the bytes
 * again, with the same outcome.
 */
import type { KubeObject } from "#api/index.ts";
import { shared, type DeepReadonly } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { decodeStored, encodeStored, type Stored } from "../stored.ts";
import { PartSharing } from "./part-sharing.ts";

interface Decoded {
  /** Has a resourceVersion after the first read: before the write it is unknown. */
  readonly object: KubeObject;
  withoutOwners: KubeObject | undefined;
}

/**
 * The cache is large enough for the time between a pod's creation and its first status when thousands are created each
 * second.
 */
const decoded = new Cache<Uint8Array, Decoded>({
  name: "decoded-objects",
  bytesMax: 96 * 1024 * 1024,
  entriesMax: 24_000,
  ageMs: 10_000,
  bytesOf: (_, stored) => 2 * stored.length,
});
const sharing = new PartSharing();

/**
 * Encodes as `encodeStored` does. The object becomes the one that `decodeShared` returns for these bytes: the caller
 * must not change it any more.
 */
export function encodeShared(object: KubeObject): Uint8Array {
  const value = encodeStored(object);
  const { resourceVersion: _, ...metadata } = object.metadata;
  rememberDecoded(value, { ...object, metadata });
  return value;
}

/** `object` is what `value` encodes, without a resourceVersion. */
export function rememberDecoded(value: Uint8Array, object: KubeObject): void {
  decoded.set(value, { object, withoutOwners: undefined });
}

/** Decodes as `decodeStored` does, but all readers get the same object. */
export function decodeShared(stored: Stored): DeepReadonly<KubeObject> {
  return shared(atRevision(stored, decode(stored).object));
}

/**
 * Decodes an object without managedFields, for readers of this process that keep objects. managedFields are more than
 * half of most objects, and no part of kubun reads them.
 */
export function decodeWithoutOwners(stored: Stored): DeepReadonly<KubeObject> {
  const known = decode(stored);
  if (known.withoutOwners === undefined) {
    const { managedFields: _, ...metadata } = known.object.metadata;
    known.withoutOwners = sharing.share({ ...known.object, metadata }, stored.value.length);
  }
  return shared(atRevision(stored, known.withoutOwners));
}

function decode(stored: Stored): Decoded {
  const { value } = stored;
  let known = decoded.get(value);
  if (known === undefined) {
    known = { object: decodeStored(stored), withoutOwners: undefined };
    decoded.set(value, known);
  }
  known.object.metadata.resourceVersion ??= String(stored.revision);
  return known;
}

/** A deletion shows the last state of the object under the revision of the deletion. */
function atRevision({ revision }: Stored, object: KubeObject): KubeObject {
  const resourceVersion = String(revision);
  if (object.metadata.resourceVersion === resourceVersion) return object;
  return { ...object, metadata: { ...object.metadata, resourceVersion } };
}
