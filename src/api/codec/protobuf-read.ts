/**
 * Reads the Kubernetes protobuf encoding: four magic bytes, then a `runtime.Unknown` with the apiVersion, kind and
 * encoded object. The result has the same form as parsed JSON, and read-object.ts normalizes both.
 */
import { FIXED64, LENGTH, WireReader } from "#lib/protobuf/index.ts";
import { errorMessage, formatDurationNanos, parseJson } from "#lib/base/index.ts";
import type { EitherType, Field, ListType, ScalarType, StructType, Type } from "../schema/index.ts";
import { DecodeError } from "./errors.ts";
import { jsonDepthMax } from "./json-scan.ts";
import { formatUnixMicroTime, formatUnixTime, isEmptyScalar, zeroScalar } from "./scalars.ts";

export interface Envelope {
  readonly apiVersion: string;
  readonly kind: string;
  /** The encoded object. */
  readonly raw: Uint8Array;
}

const MAGIC = [0x6b, 0x38, 0x73, 0x00] as const;

/** Throws DecodeError or ProtoError. */
export function readEnvelope(bytes: Uint8Array): Envelope {
  if (!MAGIC.every((byte, index) => bytes[index] === byte)) {
    throw new DecodeError(
      `provided data does not appear to be a protobuf message, expected prefix [${MAGIC.join(" ")}]`,
    );
  }
  const reader = new WireReader(bytes.subarray(MAGIC.length));
  let apiVersion = "";
  let kind = "";
  let encoding = "";
  let raw = new Uint8Array(0) as Uint8Array;
  reader.fields((number, wireType) => {
    if (wireType !== LENGTH) reader.skip(wireType);
    else if (number === 1) {
      reader.message((inner, innerType) => {
        if (inner === 1 && innerType === LENGTH) apiVersion = reader.string();
        else if (inner === 2 && innerType === LENGTH) kind = reader.string();
        else reader.skip(innerType);
      });
    } else if (number === 2) raw = reader.slice();
    else if (number === 3) encoding = reader.string();
    else reader.skip(wireType);
  });
  if (encoding !== "") throw new DecodeError(`unsupported content encoding ${JSON.stringify(encoding)}`);
  return { apiVersion, kind, raw };
}

/** Throws DecodeError or ProtoError. */
export function readProtobufMessage(bytes: Uint8Array, type: StructType): Record<string, unknown> {
  const reader = new MessageReader(bytes);
  const object: Record<string, unknown> = {};
  reader.struct(object, type);
  return object;
}

/** Each type's fields, indexed by protobuf field number. */
const tables = new WeakMap<StructType, readonly (Field | undefined)[]>();

function tableOf(type: StructType): readonly (Field | undefined)[] {
  let table = tables.get(type);
  if (!table) {
    const members: (Field | undefined)[] = [];
    for (const member of type.members) if (member.number !== undefined) members[member.number] = member;
    table = members;
    tables.set(type, table);
  }
  return table;
}

const windowBytes = 16 * 1024;

class MessageReader extends WireReader {
  #depth = 0;
  /** A part of the message, decoded as Latin-1 with one character per byte. It leaves out large binary values. */
  #window = "";
  #windowStart = 0;

  /** Objects consist mostly of short ASCII strings. Slicing those from one string is faster than decoding each. */
  override string(): string {
    const end = this.lengthEnd();
    const start = this.at;
    this.at = end;
    for (let index = start; index < end; index++) {
      if (this.bytes[index]! >= 0x80 || end - start > windowBytes)
        return new TextDecoder().decode(this.bytes.subarray(start, end));
    }
    if (start < this.#windowStart || end > this.#windowStart + this.#window.length) {
      this.#window = new TextDecoder("latin1").decode(this.bytes.subarray(start, start + windowBytes));
      this.#windowStart = start;
    }
    return this.#window.slice(start - this.#windowStart, end - this.#windowStart);
  }

  struct(target: Record<string, unknown>, type: StructType): void {
    if (++this.#depth > jsonDepthMax) throw new DecodeError("exceeded max depth");
    const table = tableOf(type);
    while (this.at < this.end) {
      const tag = this.tag();
      const member = table[tag >>> 3];
      if (member === undefined) this.skip(tag & 7);
      else this.#member(target, member, tag & 7);
    }
    this.#depth--;
  }

  #member(target: Record<string, unknown>, member: Field, wireType: number): void {
    const { type, name } = member;
    switch (type.kind) {
      case "scalar": {
        const value = this.#scalar(type, wireType);
        // Go writes scalars that are not pointers even if they are zero. Such a zero means that the field is not set.
        if (value === undefined || (member.omitempty && !member.pointer && isEmptyScalar(type.scalar, value))) return;
        target[name] = value;
        return;
      }
      case "struct":
        if (member.inline) this.#within(() => this.struct(target, type));
        else target[name] = this.#struct(type, target[name]);
        return;
      case "list":
        if (type.wrapped) target[name] = this.#wrappedList(type);
        else this.#listElement((target[name] ??= []) as unknown[], type.element, wireType);
        return;
      case "map":
        this.#mapEntry((target[name] ??= {}) as Record<string, unknown>, type.value);
        return;
      case "either":
        target[name] = this.#either(type);
    }
  }

  #value(type: Type, wireType: number): unknown {
    switch (type.kind) {
      case "scalar":
        return this.#scalar(type, wireType);
      case "struct":
        return this.#struct(type, undefined);
      case "list":
        return type.wrapped ? this.#wrappedList(type) : this.skip(wireType);
      case "either":
        return this.#either(type);
      case "map":
        return this.skip(wireType); // no message has maps as elements
    }
  }

  /** If a message field occurs twice, protobuf merges the two messages. */
  #struct(type: StructType, known: unknown): Record<string, unknown> {
    const object = (known ?? {}) as Record<string, unknown>;
    this.#within(() => this.struct(object, type));
    return object;
  }

  #listElement(list: unknown[], element: Type, wireType: number): void {
    const packed = wireType === LENGTH && element.kind === "scalar" && isNumeric(element);
    if (!packed) list.push(this.#value(element, wireType));
    else {
      this.#within(() => {
        while (this.at < this.end) list.push(this.#scalar(element, element.scalar === "float64" ? FIXED64 : 0));
      });
    }
  }

  #wrappedList(type: ListType): unknown[] {
    const list: unknown[] = [];
    this.message((number, wireType) => {
      if (number === 1) list.push(this.#value(type.element, wireType));
      else this.skip(wireType);
    });
    return list;
  }

  #mapEntry(map: Record<string, unknown>, type: Type): void {
    let key = "";
    let value: unknown;
    this.message((number, wireType) => {
      if (number === 1 && wireType === LENGTH) key = this.string();
      else if (number === 2) value = this.#value(type, wireType);
      else this.skip(wireType);
    });
    value ??= type.kind === "scalar" ? zeroScalar(type.scalar) : type.kind === "list" ? [] : {};
    if (key === "__proto__")
      Object.defineProperty(map, key, { value, enumerable: true, configurable: true, writable: true });
    else map[key] = value;
  }

  #either(type: EitherType): unknown {
    let object: Record<string, unknown> | undefined;
    let other: unknown;
    this.message((number, wireType) => {
      if (number === type.objectNumber && wireType === LENGTH) object = this.#struct(type.object, object);
      else if (number !== type.otherNumber) this.skip(wireType);
      else if (type.other.kind === "list") this.#listElement((other ??= []) as unknown[], type.other.element, wireType);
      else other = this.#value(type.other, wireType);
    });
    return object ?? other ?? (type.other.kind === "list" ? [] : false);
  }

  #scalar({ scalar }: ScalarType, wireType: number): unknown {
    switch (scalar) {
      case "bool":
        this.#expect(wireType, 0);
        return this.varint() !== 0;
      case "int32":
        this.#expect(wireType, 0);
        return this.varint() | 0;
      case "int64":
        this.#expect(wireType, 0);
        return this.int64();
      case "float64":
        this.#expect(wireType, FIXED64);
        return this.double();
      default:
        this.#expect(wireType, LENGTH);
    }
    switch (scalar) {
      case "string":
        return this.string();
      case "bytes":
        return base64Of(this.slice());
      case "quantity":
        return this.#only(1, () => this.string()) ?? "0";
      case "time": {
        const { seconds } = this.#timestamp();
        return seconds === undefined ? undefined : formatUnixTime(seconds);
      }
      case "microTime": {
        const { seconds, nanos } = this.#timestamp();
        return seconds === undefined ? undefined : formatUnixMicroTime(seconds, Math.floor(nanos / 1000));
      }
      case "duration":
        return formatDurationNanos(this.#only(1, () => this.varint()) ?? 0);
      case "intOrString":
        return this.#intOrString();
      case "rawExtension":
      case "fieldsV1":
      case "json":
      case "any": {
        const raw = this.#only(1, () => this.slice());
        return raw === undefined || raw.length === 0 ? undefined : jsonOf(raw);
      }
    }
  }

  /** Reads a message with seconds and nanoseconds. It is empty for Go's zero time. */
  #timestamp(): { seconds: number | undefined; nanos: number } {
    let seconds: number | undefined;
    let nanos = 0;
    const start = this.at;
    this.message((number, wireType) => {
      if (number === 1 && wireType === 0) seconds = this.varint();
      else if (number === 2 && wireType === 0) nanos = this.varint();
      else this.skip(wireType);
    });
    if (seconds === undefined && this.at > start + 1) seconds = 0;
    return { seconds, nanos };
  }

  #intOrString(): string | number {
    let isString = false;
    let int = 0;
    let text = "";
    this.message((number, wireType) => {
      if (number === 1 && wireType === 0) isString = this.varint() === 1;
      else if (number === 2 && wireType === 0) int = this.varint() | 0;
      else if (number === 3 && wireType === LENGTH) text = this.string();
      else this.skip(wireType);
    });
    return isString ? text : int;
  }

  /** Returns the value of the only field of a message. */
  #only<T>(expected: number, read: () => T): T | undefined {
    let value: T | undefined;
    this.message((number, wireType) => {
      if (number === expected) value = read();
      else this.skip(wireType);
    });
    return value;
  }

  #within(read: () => void): void {
    const outer = this.end;
    this.end = this.lengthEnd();
    read();
    this.end = outer;
  }

  #expect(wireType: number, expected: number): void {
    if (wireType !== expected) throw new DecodeError(`proto: wrong wireType = ${wireType}`);
  }
}

const isNumeric = ({ scalar }: ScalarType): boolean =>
  scalar === "bool" || scalar === "int32" || scalar === "int64" || scalar === "float64";

/** Byte fields of protobuf messages. In JSON they are base64, or their content is JSON itself. */
const base64Of = (bytes: Uint8Array): string => bytes.toBase64();

function jsonOf(bytes: Uint8Array): unknown {
  try {
    return parseJson(new TextDecoder().decode(bytes));
  } catch (error) {
    throw new DecodeError(`json: ${errorMessage(error)}`);
  }
}
