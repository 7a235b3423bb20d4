/** Encodes objects in every form, for single responses, lists and watches. */
import {
  dumpYaml,
  encodeBody,
  encodeMessage,
  encodeWatchFrame,
  enveloped,
  groupVersion,
  type KubeObject,
  type LocalEvent,
  protobufMediaType,
  type ResourceDefinition,
  type StructType,
  typeOf,
  type WatchEventType,
} from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { type Clock, concatBytes, type DeepReadonly } from "#lib/base/index.ts";
import type { EventEncoder } from "../../cache/entry.ts";
import type { WatchEncoders } from "../../cache/watch-stream.ts";
import { withoutOwners } from "../../registry/copy.ts";
import { decodeWithoutOwners } from "../../registry/shortcuts/shared-objects.ts";
import { encodeText, spliced, splicedWithoutKind, type Stored } from "../../registry/stored.ts";
import type { Versions } from "../../registry/versions.ts";
import type { Encoding, Negotiated } from "./negotiate.ts";
import { formOf } from "./forms.ts";
import { partialMetadata, tableOf, type IncludeObject } from "./table.ts";

export interface Served {
  readonly versions: Versions;
  readonly definition: ResourceDefinition;
}

/**
 * Returns the object in the version of the definition. If that is the storage version, the JSON is the stored bytes
 * with the resourceVersion inserted.
 */
export function objectBytes(served: Served, stored: Stored, encoding: "json" | "protobuf"): readonly Uint8Array[] {
  const { versions, definition } = served;
  if (encoding === "protobuf") {
    return enveloped({ apiVersion: groupVersion(definition), kind: definition.kind }, [messageBytes(served, stored)]);
  }
  if (stored.revision > 0 && versions.isStorage(definition)) return spliced(stored, versions.offsetOf(definition));
  return [encodeText(JSON.stringify(objectOf(served, stored)))];
}

/** Returns a list item. As upstream, only custom resources include apiVersion and kind in lists. */
export function itemOf(served: Served, stored: Stored): KubeObject {
  if (served.definition.custom) return objectOf(served, stored);
  const { apiVersion: _version, kind: _kind, ...item } = objectOf(served, stored);
  return item;
}

/** Returns a list item as JSON. */
export function itemBytes(served: Served, stored: Stored): readonly Uint8Array[] {
  const { versions, definition } = served;
  if (stored.revision === 0 || !versions.isStorage(definition)) {
    return [encodeText(JSON.stringify(itemOf(served, stored)))];
  }
  return (definition.custom ? spliced : splicedWithoutKind)(stored, versions.offsetOf(definition));
}

/** Returns protobuf without the envelope, as in a list. */
export function messageBytes(served: Served, stored: Stored): Uint8Array {
  return encodeMessage(objectOf(served, stored), protobufType(served.definition)!);
}

export function objectOf({ versions, definition }: Served, stored: Stored): KubeObject {
  const object = versions.decode(definition, stored);
  // The result of a dry run has no resourceVersion.
  if (stored.revision === 0) delete object.metadata.resourceVersion;
  return object;
}

/**
 * Returns the object for in-process clients, without managedFields. If no conversion is needed, all clients share the
 * same object.
 */
export function localObjectOf(served: Served, stored: Stored): DeepReadonly<KubeObject> {
  if (stored.revision > 0 && served.versions.isStorage(served.definition)) return decodeWithoutOwners(stored);
  return withoutOwners(objectOf(served, stored));
}

/** Returns undefined for kinds that have no protobuf encoding. */
export function protobufType(definition: ResourceDefinition): StructType | undefined {
  return definition.custom ? undefined : typeOf(definition.type);
}

interface WatchForm extends Served, Negotiated {
  readonly includeObject: IncludeObject;
  /** For the ages in tables. */
  readonly clock: Pick<Clock, "now">;
}

/** By server, resource and form. */
const knownEncoders = new WeakMap<Versions, WeakMap<ResourceDefinition, Map<string, WatchEncoders>>>();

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
    encode: (type, entry) => event(type, make(objectOf(options, entry))),
  });
  const error = (status: Status) => event("ERROR", status);
  switch (form) {
    case "object": {
      const plain: EventEncoder = {
        key: of,
        encode: (type, entry) => frame(type, objectBytes(options, entry, streamed)),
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
export function localEncoders(served: Served, form: "object" | "metadata"): WatchEncoders {
  const event = (type: WatchEventType, object: object): LocalEvent => ({ type, object: object as KubeObject });
  const inForm = (object: DeepReadonly<KubeObject>) =>
    form === "metadata" ? partialMetadata(object as KubeObject) : object;
  const plain: EventEncoder = {
    key: `local ${form} ${groupVersion(served.definition)}`,
    encode: (type, entry) => event(type, inForm(localObjectOf(served, entry))),
  };
  return {
    first: plain,
    rest: plain,
    error: (status) => event("ERROR", status),
    bookmark: (object) => event("BOOKMARK", inForm(object)),
  };
}

/** The response format that a client requested. */
export interface ObjectFormat extends Negotiated {
  readonly includeObject: IncludeObject;
  /** Ages in tables are relative to this time. */
  readonly nowMs: number;
  readonly isIndented: boolean;
}

export function encodeObject(served: Served, stored: Stored, format: ObjectFormat): Uint8Array {
  const { form, encoding, isIndented } = format;
  if (form === "object" && encoding === "protobuf") return concatBytes(objectBytes(served, stored, "protobuf"));
  const object = objectOf(served, stored);
  const { resourceVersion } = object.metadata;
  const { definition } = served;
  const document = formOf([object], { resourceVersion }, { ...format, definition, isList: false });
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
