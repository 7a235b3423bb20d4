/**
 * The stored form of an object: JSON without resourceVersion (which is the key's modRevision), starting with
 * apiVersion, kind and metadata. Because the prefix is known, a response is the stored bytes with the resourceVersion
 * spliced in, and reads need no parsing.
 */
import { groupVersion, type KubeObject, managedFieldsText } from "#api/index.ts";
import { assert, type DeepReadonly, parseJson } from "#lib/base/index.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Stored bytes and the revision that becomes their resourceVersion. */
export interface StoredValue {
  readonly value: Uint8Array;
  readonly revision: number;
  /** The decoded object without managedFields, if the watch cache keeps it. */
  readonly retained?: DeepReadonly<KubeObject> | undefined;
}

export interface StoredKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
}

export function encodeStoredObject(object: KubeObject): Uint8Array {
  const { apiVersion, kind, metadata, spec, status, ...rest } = object as KubeObject & {
    readonly spec?: unknown;
    readonly status?: unknown;
  };
  assert(apiVersion !== undefined && kind !== undefined, "a stored object has apiVersion and kind");
  const { resourceVersion: _, managedFields, ...meta } = metadata;
  const head = `{"apiVersion":${JSON.stringify(apiVersion)},"kind":${JSON.stringify(kind)},"metadata":`;
  const owners = managedFields?.length ? `,"managedFields":${managedFieldsText(managedFields)}` : "";
  const content = JSON.stringify({ spec, ...rest, status }).slice(1);
  const separator = content === "}" ? "" : ",";
  return encoder.encode(`${head}${JSON.stringify(meta).slice(0, -1)}${owners}}${separator}${content}`);
}

/** Returns a new object with its resourceVersion. The caller may mutate it. */
export function decodeStoredObject(stored: StoredValue): KubeObject {
  const object = parseJson(decoder.decode(stored.value)) as KubeObject;
  object.metadata.resourceVersion = String(stored.revision);
  return object;
}

/**
 * Returns the offset of the first metadata field in a kind's stored bytes, which is where the resourceVersion is
 * inserted.
 */
export function resourceVersionOffset(of: StoredKind): number {
  return encoder.encode(
    `{"apiVersion":${JSON.stringify(groupVersion(of))},"kind":${JSON.stringify(of.kind)},"metadata":{`,
  ).length;
}

/** Returns the object's JSON with its resourceVersion, in three pieces. */
export function spliceResourceVersion(
  stored: StoredValue,
  offset: number,
): readonly [Uint8Array, Uint8Array, Uint8Array] {
  return [
    stored.value.subarray(0, offset),
    encoder.encode(`"resourceVersion":"${stored.revision}",`),
    stored.value.subarray(offset),
  ];
}

/** Returns the JSON of `spliceResourceVersion` without apiVersion and kind, in two pieces. */
export function spliceListItem(stored: StoredValue, offset: number): readonly [Uint8Array, Uint8Array] {
  return [encoder.encode(`{"metadata":{"resourceVersion":"${stored.revision}",`), stored.value.subarray(offset)];
}

export function encodeText(text: string): Uint8Array {
  return encoder.encode(text);
}
