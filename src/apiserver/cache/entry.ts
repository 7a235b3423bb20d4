/** A watch cache entry: the stored bytes, plus the labels and fields for selectors, which are parsed lazily. */
import type { KubeObject, InProcessWatchEvent, ResourceDefinition, WatchEventType } from "#api/index.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import type { HistoryKeyValue, StorageEvent } from "#store/mvcc/index.ts";
import { decodeBinaryString } from "../registry/keys.ts";
import { decodeForRetention, decodeSharedObject } from "../registry/shortcuts/shared-objects.ts";
import type { StoredValue } from "../registry/stored.ts";

export interface SelectableAttributes {
  /** The definition used to read the fields. A custom resource's definition can change. */
  readonly definition: ResourceDefinition;
  readonly labels: Readonly<Record<string, string>>;
  /** metadata.name, metadata.namespace and the kind's own selectable fields. */
  readonly fields: Readonly<Record<string, string>>;
}

export class CacheEntry implements StoredValue {
  readonly key: string;
  readonly namespace: string;
  readonly name: string;
  readonly value: Uint8Array;
  readonly revision: number;
  /** See `retainDecodedObjects`. */
  retained: DeepReadonly<KubeObject> | undefined;
  #selectable: SelectableAttributes | undefined;

  constructor(from: { key: string; namespace: string; name: string; value: Uint8Array; revision: number }) {
    this.key = from.key;
    this.namespace = from.namespace;
    this.name = from.name;
    this.value = from.value;
    this.revision = from.revision;
  }

  /** `prefix` is the resource's key prefix, which is followed by `namespace/name` or just `name`. */
  static of(kv: HistoryKeyValue, prefix: string): CacheEntry {
    const path = kv.key.slice(prefix.length);
    const slash = path.indexOf("/");
    const namespace = decodeBinaryString(path.slice(0, Math.max(slash, 0)));
    const name = decodeBinaryString(path.slice(slash + 1));
    return new CacheEntry({ key: kv.key, namespace, name, value: kv.value, revision: kv.modRevision });
  }

  /** Returns the entry after a change of the object. */
  next({ value, modRevision: revision }: HistoryKeyValue): CacheEntry {
    const { key, namespace, name } = this;
    return new CacheEntry({ key, namespace, name, value, revision });
  }

  /** Returns the fields in the storage version. They are parsed once. */
  selectable(definition: ResourceDefinition): SelectableAttributes {
    if (this.#selectable?.definition !== definition)
      this.#selectable = selectableAttributesOf(definition, (this.retained ?? decodeSharedObject(this)) as KubeObject);
    return this.#selectable;
  }

  /** Returns the same object under the revision of its deletion. */
  at(revision: number): CacheEntry {
    const entry = new CacheEntry({ ...this, revision });
    entry.#selectable = this.#selectable;
    return entry;
  }
}

export function selectableAttributesOf(definition: ResourceDefinition, object: KubeObject): SelectableAttributes {
  const { name = "", namespace, labels = {} } = object.metadata;
  const fields: Record<string, string> = { "metadata.name": name };
  if (definition.namespaced) fields["metadata.namespace"] = namespace ?? "";
  return { definition, labels, fields: { ...fields, ...definition.selectableFields?.(object) } };
}

/** An encoded event: bytes for a connection, or the event itself for an in-process watcher. */
export type EncodedWatchEvent = Uint8Array | InProcessWatchEvent;

/** Encodes events for a watcher. There is one encoder for each combination of served version, form and encoding. */
export interface EventEncoder {
  /** Encoders with equal keys produce equal results. */
  readonly key: string;
  encode(type: WatchEventType, entry: CacheEntry): EncodedWatchEvent;
}

/** One change to one object. `previous` is undefined if the object is new. */
export class CacheEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly entry: CacheEntry;
  readonly previous: CacheEntry | undefined;
  #encoded: Map<string, EncodedWatchEvent> | undefined;

  constructor(type: CacheEvent["type"], entry: CacheEntry, previous: CacheEntry | undefined) {
    this.type = type;
    this.entry = entry;
    this.previous = previous;
  }

  /** The event must have its `prevKv`, unless the object is new. */
  static of({ type, kv, prevKv }: StorageEvent, prefix: string): CacheEvent {
    const previous = prevKv && CacheEntry.of(prevKv, prefix);
    if (previous === undefined) return new CacheEvent("ADDED", CacheEntry.of(kv, prefix), undefined);
    if (type === "delete") return new CacheEvent("DELETED", previous.at(kv.modRevision), previous);
    return new CacheEvent("MODIFIED", previous.next(kv), previous);
  }

  /** Returns the encoded event, which is cached for all watchers with the same encoder. */
  encoded(encoder: EventEncoder, type: WatchEventType, entry: CacheEntry): EncodedWatchEvent {
    const key = `${type} ${encoder.key}`;
    const known = this.#encoded?.get(key);
    if (known !== undefined) return known;
    const encoded = encoder.encode(type, entry);
    (this.#encoded ??= new Map()).set(key, encoded);
    return encoded;
  }

  /** Called after dispatch, so that the window retains events without their encodings. */
  forgetEncoded(): void {
    this.#encoded = undefined;
  }
}

/**
 * Maintains derived state for a resource. Receives each existing object first, then each change before any watcher
 * does.
 */
export interface CacheListener {
  set(entry: CacheEntry, previous: CacheEntry | undefined): void;
  delete(entry: CacheEntry): void;
  /** Followed by a `set` call for every existing object, in the same event loop turn. */
  clear(): void;
}

/**
 * Keeps the current version of each object decoded, without managedFields. For a resource that informers hold anyway, this
 * takes no additional memory, and an in-process list then decodes nothing.
 */
export const retainDecodedObjects: CacheListener = {
  set(entry, previous) {
    entry.retained = decodeForRetention(entry);
    if (previous !== undefined) previous.retained = undefined;
  },
  delete(entry) {
    entry.retained = undefined;
  },
  clear: () => {},
};
