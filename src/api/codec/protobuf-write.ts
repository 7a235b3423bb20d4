/**
 * Writes the protobuf encoding of objects, byte for byte as upstream. Like Go's encoder, it always writes non-pointer
 * structs and scalars, even if they are zero. See `WireWriter` for why messages are written back to front.
 */
import { assert, concatBytes, type Int64, isJsonObject, parseDurationNanos } from "#lib/base/index.ts";
import { WireWriter } from "#lib/protobuf/index.ts";
import {
  type EitherType,
  type Field,
  type ListType,
  type Scalar,
  type StructType,
  type Type,
  resolveStructType,
} from "../schema/index.ts";
import { zeroScalar } from "./scalars.ts";

/** Encodes an object with its envelope: a body of the type `application/vnd.kubernetes.protobuf`. */
export function encodeProtobuf(object: object, type: StructType): Uint8Array {
  const { apiVersion = "", kind = "" } = object as { readonly apiVersion?: string; readonly kind?: string };
  return concatBytes(wrapInEnvelope({ apiVersion, kind }, [encodeProtobufMessage(object, type)]));
}

/** Encodes an object without envelope, as items of lists are encoded. It does not contain its kind. */
export function encodeProtobufMessage(object: object, type: StructType): Uint8Array {
  writer.clear();
  writer.struct(object as JsonObject, type);
  return writer.take();
}

/** Wraps a message in `runtime.Unknown`. The message and the result are lists of chunks, which are not copied. */
export function wrapInEnvelope(
  of: { readonly apiVersion: string; readonly kind: string },
  message: readonly Uint8Array[],
): readonly Uint8Array[] {
  let length = 0;
  for (const piece of message) length += piece.length;
  writer.clear();
  writer.lengthOf(2, length);
  writer.block(1, () => {
    writer.text(2, of.kind);
    writer.text(1, of.apiVersion);
  });
  writer.raw(MAGIC);
  return [writer.take(), ...message, NO_ENCODING_NO_TYPE];
}

/**
 * Encodes a list from already encoded items, and returns it in chunks. All list types have the same two fields. The
 * envelope holds the list's kind, and the items' kind is not written.
 */
export function encodeProtobufList(
  of: { readonly apiVersion: string; readonly kind: string; readonly metadata: object },
  items: Iterable<Uint8Array>,
): readonly Uint8Array[] {
  const metadata = encodeProtobufMessage(of.metadata, resolveStructType("meta/v1.ListMeta"));
  const pieces = [fieldHead(1, metadata.length), metadata];
  for (const item of items) pieces.push(fieldHead(2, item.length), item);
  return wrapInEnvelope(of, pieces);
}

/** Returns the tag and length in front of a message that is a field of another message. */
function fieldHead(number: number, length: number): Uint8Array {
  writer.clear();
  writer.lengthOf(number, length);
  return writer.take();
}

/** Encodes one length-prefixed watch event. The object has an envelope, but the event does not. */
export function encodeWatchFrame(type: string, object: readonly Uint8Array[]): Uint8Array {
  writer.clear();
  for (const piece of object.toReversed()) writer.raw(piece);
  writer.endBlock(1, 0);
  writer.endBlock(2, 0);
  writer.text(1, type);
  const { length } = writer;
  writer.raw(Uint8Array.of(length >>> 24, length >>> 16, length >>> 8, length));
  return writer.take();
}

type JsonObject = Readonly<Record<string, unknown>>;

const MAGIC = Uint8Array.of(0x6b, 0x38, 0x73, 0x00);
/** Envelope fields 3 and 4, which Go writes even though they are empty. */
const NO_ENCODING_NO_TYPE = Uint8Array.of(0x1a, 0x00, 0x22, 0x00);

class ObjectWriter extends WireWriter {
  struct(object: JsonObject, type: StructType): void {
    for (const field of fieldInfosOf(type)) {
      const value = field.isInline ? object : object[field.name];
      if (value === undefined || value === null) this.raw(field.unset);
      else if (field.type.kind === "list" && !field.type.wrapped) this.#elements(field.number, field.type, value);
      else this.value(field.number, field.type, value);
    }
  }

  #elements(number: number, { element }: ListType, value: unknown): void {
    const list = value as readonly unknown[];
    for (let index = list.length - 1; index >= 0; index--) this.value(number, element, list[index]);
  }

  value(number: number, type: Type, value: unknown): void {
    if (type.kind === "scalar") return this.#scalar(number, type.scalar, value);
    if (type.kind === "map") return this.#map(number, value as JsonObject, type.value);
    const end = this.length;
    if (type.kind === "struct") this.struct(value as JsonObject, type);
    else if (type.kind === "list") this.#elements(1, type, value);
    else this.#either(type, value);
    this.endBlock(number, end);
  }

  #map(number: number, map: JsonObject, type: Type): void {
    const keys = Object.keys(map);
    if (keys.length > 1) keys.sort(byBytes);
    for (let index = keys.length - 1; index >= 0; index--) {
      const end = this.length;
      this.value(2, type, map[keys[index]!]);
      this.text(1, keys[index]!);
      this.endBlock(number, end);
    }
  }

  #either(type: EitherType, value: unknown): void {
    const isObject = isJsonObject(value);
    if (isObject) this.value(type.objectNumber, type.object, value);
    else if (type.other.kind === "list") this.#elements(type.otherNumber, type.other, value);
    // The bool is not a pointer, so it is always written. It is true if there is a schema.
    if (type.other.kind === "scalar") this.value(type.otherNumber, type.other, isObject ? true : value);
  }

  #scalar(number: number, scalar: Scalar, value: unknown): void {
    switch (scalar) {
      case "string":
        return this.text(number, value as string);
      case "bytes":
        return this.bytes(number, Uint8Array.fromBase64(value as string));
      case "bool":
        return this.varint(number, value ? 1 : 0);
      case "int32":
      case "int64":
        return this.int64(number, value as Int64);
      case "float64":
        return this.double(number, Number(value));
      default: {
        const end = this.length;
        this.#message(scalar, value);
        this.endBlock(number, end);
      }
    }
  }

  /** Writes the scalars that are messages in protobuf. Null (a zero time, missing JSON) is an empty message. */
  #message(scalar: Scalar, value: unknown): void {
    if (value === null) return;
    switch (scalar) {
      case "time":
      case "microTime":
        return this.#timestamp(value as string);
      case "duration":
        return this.varint(1, Number(parseDurationNanos(value as string) ?? 0));
      case "quantity":
        return this.text(1, String(value));
      case "intOrString": {
        const isString = typeof value === "string";
        this.text(3, isString ? value : "");
        this.varint(2, isString ? 0 : (value as number));
        return this.varint(1, isString ? 1 : 0);
      }
      default:
        return this.text(1, JSON.stringify(value));
    }
  }

  #timestamp(text: string): void {
    const fraction = text.length > WHOLE_SECONDS ? (/\.(\d+)/.exec(text)?.[1] ?? "") : "";
    this.varint(2, Number(fraction.padEnd(9, "0").slice(0, 9)));
    this.varint(1, Math.floor(Date.parse(text) / 1000));
  }
}

const WHOLE_SECONDS = "2006-01-02T15:04:05Z".length;

const writer = new ObjectWriter();

interface FieldInfo {
  readonly name: string;
  readonly number: number;
  readonly type: Type;
  readonly isInline: boolean;
  /** What Go writes if the field is unset. Empty for pointers, lists and maps. */
  readonly unset: Uint8Array;
}

const fieldInfos = new WeakMap<StructType, readonly FieldInfo[]>();

/** Returns the fields in reverse order of their numbers. */
function fieldInfosOf(type: StructType): readonly FieldInfo[] {
  let known = fieldInfos.get(type);
  if (!known) {
    const numbered = type.members.filter((each) => each.number !== undefined);
    known = numbered.toSorted((a, b) => b.number! - a.number!).map(fieldInfoOf);
    fieldInfos.set(type, known);
  }
  return known;
}

function fieldInfoOf({ name, number, type, inline, pointer }: Field): FieldInfo {
  assert(number !== undefined, `${name} has no protobuf number`);
  return {
    name,
    number,
    type,
    isInline: inline && type.kind === "struct",
    unset: pointer ? NOTHING : unset(number, type),
  };
}

const NOTHING = new Uint8Array(0);

function unset(number: number, type: Type): Uint8Array {
  const isWritten = type.kind === "struct" || (type.kind === "scalar" && type.scalar !== "bytes");
  if (!isWritten) return NOTHING;
  const own = new ObjectWriter();
  own.value(number, type, type.kind === "struct" ? {} : zeroScalar(type.scalar));
  return own.take();
}

/**
 * Go sorts map keys by UTF-8 bytes, which is code point order. JavaScript's order is the same unless there are
 * surrogates.
 */
function byBytes(a: string, b: string): number {
  if (!SURROGATES.test(a) && !SURROGATES.test(b)) return a < b ? -1 : 1;
  const left = [...a];
  const right = [...b];
  for (let index = 0; index < Math.min(left.length, right.length); index++) {
    const difference = left[index]!.codePointAt(0)! - right[index]!.codePointAt(0)!;
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

const SURROGATES = /[\ud800-\udfff]/;
