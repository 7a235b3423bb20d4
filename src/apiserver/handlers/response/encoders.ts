/** Encodes objects in every form, for single responses, lists and watches. */
import {
  dumpYaml,
  encodeBody,
  encodeProtobufMessage,
  encodeWatchFrame,
  wrapInEnvelope,
  groupVersion,
  type KubeObject,
  type InProcessWatchEvent,
  protobufMediaType,
  type ResourceDefinition,
  type StructType,
  resolveStructType,
  type WatchEventType,
} from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { type Clock, concatBytes, type DeepReadonly } from "#lib/base/index.ts";
import type { EventEncoder } from "../../cache/entry.ts";
import type { WatchEncoders } from "../../cache/watch-stream.ts";
import { stripManagedFields } from "../../registry/copy.ts";
import { decodeWithoutManagedFields } from "../../registry/shortcuts/shared-objects.ts";
import { encodeText, spliceResourceVersion, spliceListItem, type StoredValue } from "../../registry/stored.ts";
import type { ApiScheme } from "../../registry/scheme.ts";
import type { Encoding, NegotiatedFormat } from "./negotiate.ts";
import { toResponseForm } from "./forms.ts";
import { partialMetadata, tableOf, type IncludeObject } from "./table.ts";

export interface ServedVersion {
  readonly versions: ApiScheme;
  readonly definition: ResourceDefinition;
}

/**
 * Returns the object in the version of the definition. If that is the storage version, the JSON is the stored bytes
 * with the resourceVersion inserted.
 */
export function encodedObjectBytes(
  served: ServedVersion,
  stored: StoredValue,
  encoding: "json" | "protobuf",
): readonly Uint8Array[] {
  const { versions, definition } = served;
  if (encoding === "protobuf") {
    return wrapInEnvelope({ apiVersion: groupVersion(definition), kind: definition.kind }, [
      protobufMessageBytes(served, stored),
    ]);
  }
  if (stored.revision > 0 && versions.isStorage(definition))
    return spliceResourceVersion(stored, versions.offsetOf(definition));
  return [encodeText(JSON.stringify(servedObjectOf(served, stored)))];
}

/** Returns a list item. As upstream, only custom resources include apiVersion and kind in lists. */
export function listItemOf(served: ServedVersion, stored: StoredValue): KubeObject {
  if (served.definition.custom) return servedObjectOf(served, stored);
  const { apiVersion: _version, kind: _kind, ...item } = servedObjectOf(served, stored);
  return item;
}

/** Returns a list item as JSON. */
export function listItemBytes(served: ServedVersion, stored: StoredValue): readonly Uint8Array[] {
  const { versions, definition } = served;
  if (stored.revision === 0 || !versions.isStorage(definition)) {
    return [encodeText(JSON.stringify(listItemOf(served, stored)))];
  }
  return (definition.custom ? spliceResourceVersion : spliceListItem)(stored, versions.offsetOf(definition));
}

/** Returns protobuf without the envelope, as in a list. */
export function protobufMessageBytes(served: ServedVersion, stored: StoredValue): Uint8Array {
  return encodeProtobufMessage(servedObjectOf(served, stored), protobufType(served.definition)!);
}

export function servedObjectOf({ versions, definition }: ServedVersion, stored: StoredValue): KubeObject {
  const object = versions.decode(definition, stored);
  // The result of a dry run has no resourceVersion.
  if (stored.revision === 0) delete object.metadata.resourceVersion;
  return object;
}

/**
 * Returns the object for in-process clients, without managedFields. If no conversion is needed, all clients share the
 * same object.
 */
export function inProcessObjectOf(served: ServedVersion, stored: StoredValue): DeepReadonly<KubeObject> {
  if (stored.revision > 0 && served.versions.isStorage(served.definition)) return decodeWithoutManagedFields(stored);
  return stripManagedFields(servedObjectOf(served, stored));
}

/** Returns undefined for kinds that have no protobuf encoding. */
export function protobufType(definition: ResourceDefinition): StructType | undefined {
  return definition.custom ? undefined : resolveStructType(definition.type);
}

interface WatchForm extends ServedVersion, NegotiatedFormat {
  readonly includeObject: IncludeObject;
  /** For the ages in tables. */
  readonly clock: Pick<Clock, "now">;
}

/** By server, resource and form. */
const knownEncoders = new WeakMap<ApiScheme, WeakMap<ResourceDefinition, Map<string, WatchEncoders>>>();

/** All watches of a resource in the same form share their encoders. */
export function watchEncoders(options: WatchForm): WatchEncoders {
  const { versions, definition, form, encoding, includeObject } = options;
  return knownEncoders
    .getOrInsertComputed(versions, () => new WeakMap())
    .getOrInsertComputed(definition, () => new Map())
    .getOrInsertComputed(`${form} ${encoding} ${includeObject}`, () => createWatchEncoders(options));
}

function createWatchEncoders(options: WatchForm): WatchEncoders {
  const { definition, form, encoding, includeObject, clock } = options;
  const streamed = encoding === "protobuf" ? "protobuf" : "json";
  const { frame } = framings[streamed];
  const of = `${encoding} ${groupVersion(definition)}`;
  const event = (type: WatchEventType, document: object): Uint8Array =>
    frame(type, [encodeDocument(document, streamed)]);
  const made = (key: string, make: (object: KubeObject) => object): EventEncoder => ({
    key: `${key} ${of}`,
    encode: (type, entry) => event(type, make(servedObjectOf(options, entry))),
  });
  const error = (status: Status) => event("ERROR", status);
  switch (form) {
    case "object": {
      const plain: EventEncoder = {
        key: of,
        encode: (type, entry) => frame(type, encodedObjectBytes(options, entry, streamed)),
      };
      return { error, first: plain, rest: plain, bookmark: (object) => event("BOOKMARK", object) };
    }
    case "metadata": {
      const partial = made("metadata", partialMetadata);
      const bookmark = (object: KubeObject) => event("BOOKMARK", partialMetadata(object));
      return { error, first: partial, rest: partial, bookmark };
    }
    case "table": {
      const table = (columns: boolean) => (object: KubeObject) =>
        tableOf(
          [object],
          { resourceVersion: object.metadata.resourceVersion },
          { ...options, nowMs: clock.now(), columns },
        );
      const row = (key: string, columns: boolean) => made(`${key} ${includeObject}`, table(columns));
      const bookmark = (object: KubeObject) => {
        const { resourceVersion } = object.metadata;
        const empty = tableOf([], { resourceVersion }, { ...options, nowMs: clock.now(), columns: false });
        return event("BOOKMARK", { ...empty, rows: [{ cells: [], object: partialMetadata(object) }] });
      };
      return { error, first: row("table+columns", true), rest: row("table", false), bookmark };
    }
  }
}

/** Returns the encoders for in-process watchers, which share the same objects. Nothing is serialized. */
export function inProcessEncoders(served: ServedVersion, form: "object" | "metadata"): WatchEncoders {
  const event = (type: WatchEventType, object: object): InProcessWatchEvent => ({ type, object: object as KubeObject });
  const inForm = (object: DeepReadonly<KubeObject>) =>
    form === "metadata" ? partialMetadata(object as KubeObject) : object;
  const plain: EventEncoder = {
    key: `local ${form} ${groupVersion(served.definition)}`,
    encode: (type, entry) => event(type, inForm(inProcessObjectOf(served, entry))),
  };
  return {
    first: plain,
    rest: plain,
    error: (status) => event("ERROR", status),
    bookmark: (object) => event("BOOKMARK", inForm(object)),
  };
}

/** The response format that a client requested. */
export interface ObjectFormat extends NegotiatedFormat {
  readonly includeObject: IncludeObject;
  /** Ages in tables are relative to this time. */
  readonly nowMs: number;
  readonly isIndented: boolean;
}

export function encodeObject(served: ServedVersion, stored: StoredValue, format: ObjectFormat): Uint8Array {
  const { form, encoding, isIndented } = format;
  if (form === "object" && encoding === "protobuf") return concatBytes(encodedObjectBytes(served, stored, "protobuf"));
  const object = servedObjectOf(served, stored);
  const { resourceVersion } = object.metadata;
  const { definition } = served;
  const document = toResponseForm([object], { resourceVersion }, { ...format, definition, isList: false });
  const bytes = encodeDocument(document, encoding, isIndented);
  return encoding === "json" ? concatBytes([bytes, newline]) : bytes;
}

export const newline = encodeText("\n");

/** Encodes a document with apiVersion and kind. For protobuf its kind must have a type. */
export function encodeDocument(document: object, encoding: Encoding, isIndented = false): Uint8Array {
  switch (encoding) {
    case "protobuf":
      return encodeBody(document, protobufMediaType);
    case "yaml":
      return encodeText(dumpYaml(document));
    case "json":
      return encodeText(JSON.stringify(document, null, isIndented ? 2 : 0));
  }
}

interface Framing {
  frame(type: WatchEventType, object: readonly Uint8Array[]): Uint8Array;
}

const prefixes = new Map<WatchEventType, Uint8Array>();
const suffix = encodeText("}\n");

/** Frames events in a watch stream: newline-delimited for JSON, length-prefixed for protobuf. */
const framings: Readonly<Record<"json" | "protobuf", Framing>> = {
  json: {
    frame(type, object) {
      let prefix = prefixes.get(type);
      if (prefix === undefined) prefixes.set(type, (prefix = encodeText(`{"type":"${type}","object":`)));
      return concatBytes([prefix, ...object, suffix]);
    },
  },
  protobuf: { frame: encodeWatchFrame },
};
