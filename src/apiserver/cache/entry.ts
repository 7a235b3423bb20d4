/**
 * An entry of the watch cache: stored bytes, and the labels and fields that selectors match, parsed when first needed.
 */
import type { KubeObject, LocalEvent, ResourceDefinition, WatchEventType } from "#api/index.ts";
import type { HistoryKeyValue } from "#store/mvcc/index.ts";
import { textOfBinary } from "../registry/keys.ts";
import { decodeShared } from "../registry/shortcuts/shared-objects.ts";
import type { Stored } from "../registry/stored.ts";

export interface Selectable {
  /** `definition` is the definition that the fields were read with. The definition of a custom resource may change. */
  readonly definition: ResourceDefinition;
  readonly labels: Readonly<Record<string, string>>;
  /** `fields` holds metadata.name, metadata.namespace and the kind's own selectable fields. */
  readonly fields: Readonly<Record<string, string>>;
}

export class CacheEntry implements Stored {
  readonly key: string;
  readonly namespace: string;
  readonly name: string;
  readonly value: Uint8Array;
  readonly revision: number;
  #selectable: Selectable | undefined;

  constructor(from: { key: string; namespace: string; name: string; value: Uint8Array; revision: number }) {
    this.key = from.key;
    this.namespace = from.namespace;
    this.name = from.name;
    this.value = from.value;
    this.revision = from.revision;
  }

  /** `prefix` is that of the resource. `namespace/name` follows it, or `name` alone. */
  static of(kv: HistoryKeyValue, prefix: string): CacheEntry {
    const path = kv.key.slice(prefix.length);
    const slash = path.indexOf("/");
    const namespace = textOfBinary(path.slice(0, Math.max(slash, 0)));
    const name = textOfBinary(path.slice(slash + 1));
    return new CacheEntry({ key: kv.key, namespace, name, value: kv.value, revision: kv.modRevision });
  }

  /** Returns the entry after a change of the object. */
  next({ value, modRevision: revision }: HistoryKeyValue): CacheEntry {
    const { key, namespace, name } = this;
    return new CacheEntry({ key, namespace, name, value, revision });
  }

  /** Returns the fields in the storage version. They are parsed once. */
  selectable(definition: ResourceDefinition): Selectable {
    if (this.#selectable?.definition !== definition)
      this.#selectable = selectableOf(definition, decodeShared(this) as KubeObject);
    return this.#selectable;
  }

  /** Returns the same object under the revision of its deletion. */
  at(revision: number): CacheEntry {
    const entry = new CacheEntry({ ...this, revision });
    entry.#selectable = this.#selectable;
    return entry;
  }
}

export function selectableOf(definition: ResourceDefinition, object: KubeObject): Selectable {
  const { name = "", namespace, labels = {} } = object.metadata;
  const fields: Record<string, string> = { "metadata.name": name };
  if (definition.namespaced) fields["metadata.namespace"] = namespace ?? "";
  return { definition, labels, fields: { ...fields, ...definition.selectableFields?.(object) } };
}

/** `Encoded` is an encoded event: bytes for a connection, or the event itself for a watcher in this process. */
export type Encoded = Uint8Array | LocalEvent;

/** Encodes events for a watcher. There is one encoder for each combination of served version, form and encoding. */
export interface EventEncoder {
  /** Encoders with equal keys produce equal results. */
  readonly key: string;
  encode(type: WatchEventType, entry: CacheEntry): Encoded;
}

/** A CacheEvent is one change of one object. `previous` is absent when the object is new. */
export class CacheEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly entry: CacheEntry;
  readonly previous: CacheEntry | undefined;
  #encoded: Map<string, Encoded> | undefined;

  constructor(type: CacheEvent["type"], entry: CacheEntry, previous: CacheEntry | undefined) {
    this.type = type;
    this.entry = entry;
    this.previous = previous;
  }

  /** Returns the encoded event. It is made once for all watchers with the same encoder. */
  encoded(encoder: EventEncoder, type: WatchEventType, entry: CacheEntry): Encoded {
    const key = `${type} ${encoder.key}`;
    const known = this.#encoded?.get(key);
    if (known !== undefined) return known;
    const encoded = encoder.encode(type, entry);
    (this.#encoded ??= new Map()).set(key, encoded);
    return encoded;
  }

  /** `forgetEncoded` is called after dispatch, because the window keeps events and not their encodings. */
  forgetEncoded(): void {
    this.#encoded = undefined;
  }
}

/**
 * Derives something from all objects of a resource. It gets each present object first, then each change before any
 * watcher does.
 */
export interface CacheFollower {
  set(entry: CacheEntry, previous: CacheEntry | undefined): void;
  delete(entry: CacheEntry): void;
  /** All present objects follow by `set`, in the same turn of the event loop. */
  clear(): void;
}
