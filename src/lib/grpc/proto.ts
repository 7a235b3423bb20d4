/**
 * Protocol buffers (proto3). A message is described once, as names with field numbers. Its TypeScript type, its encoder
 * and its decoder follow from that.
 *
 *     const Point = message({ x: int(1), y: int(2), label: string(3) });
 *     type Point = MessageOf<typeof Point>;
 *
 * Numbers: `int` is any of int32, int64, uint32, uint64 and enum; values beyond 2^53 are rounded. Identifiers must be
 * exact, so they are an `id`, a bigint. Messages are written from the end to the start, so the length of a nested
 * message is known before its head is written.
 */

export interface Field<T> {
  readonly number: number;
  readonly kind: "int" | "id" | "bool" | "string" | "bytes" | "key" | "message";
  readonly isRepeated: boolean;
  /** The value of an absent field. */
  readonly initial: T;
  /** A function, so that messages may contain each other. */
  readonly message?: () => MessageType<unknown>;
}

export interface MessageType<T> {
  /** Throws ProtoError. The result shares no memory with `bytes`. */
  decode(bytes: Uint8Array): T;
  /** A fresh array, with `headroomBytes` zero bytes in front of the message. */
  encode(value: Init<T>, headroomBytes?: number): Uint8Array;
}

export type MessageOf<M> = M extends MessageType<infer T> ? T : never;

/** A message to send. Fields can be left out. */
export type Init<T> = T extends Uint8Array | string | number | bigint | boolean
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Init<Item>[]
    : { readonly [Name in keyof T]?: Init<T[Name]> | undefined };

export class ProtoError extends Error {
  override readonly name = "ProtoError";
}

const noBytes = new Uint8Array(0);
const noItems: readonly never[] = Object.freeze([]);
/** Messages within messages; etcd's transactions nest. */
const depthMax = 64;

export const int = (number: number): Field<number> => ({ number, kind: "int", isRepeated: false, initial: 0 });
export const ints = (number: number): Field<readonly number[]> => ({
  number,
  kind: "int",
  isRepeated: true,
  initial: noItems,
});
export const id = (number: number): Field<bigint> => ({ number, kind: "id", isRepeated: false, initial: 0n });
export const bool = (number: number): Field<boolean> => ({ number, kind: "bool", isRepeated: false, initial: false });
export const string = (number: number): Field<string> => ({ number, kind: "string", isRepeated: false, initial: "" });
export const strings = (number: number): Field<readonly string[]> => ({
  number,
  kind: "string",
  isRepeated: true,
  initial: noItems,
});
export const bytes = (number: number): Field<Uint8Array> => ({
  number,
  kind: "bytes",
  isRepeated: false,
  initial: noBytes,
});
export const byteArrays = (number: number): Field<readonly Uint8Array[]> => ({
  ...bytes(number),
  isRepeated: true,
  initial: noItems,
});
/** Bytes as a binary string, one character for each byte, like the keys of the store. */
export const key = (number: number): Field<string> => ({ number, kind: "key", isRepeated: false, initial: "" });
export const keys = (number: number): Field<readonly string[]> => ({
  number,
  kind: "key",
  isRepeated: true,
  initial: noItems,
});
/** Undefined when absent. Also for the members of a oneof, of which at most one is present. */
export const nested = <T>(number: number, type: () => MessageType<T>): Field<T | undefined> => ({
  number,
  kind: "message",
  isRepeated: false,
  initial: undefined,
  message: type as () => MessageType<unknown>,
});
export const list = <T>(number: number, type: () => MessageType<T>): Field<readonly T[]> => ({
  number,
  kind: "message",
  isRepeated: true,
  initial: noItems,
  message: type as () => MessageType<unknown>,
});

type Fields = Readonly<Record<string, Field<unknown>>>;
type ValueOf<F extends Fields> = { readonly [Name in keyof F]: F[Name]["initial"] };

export function message<F extends Fields>(fields: F): MessageType<ValueOf<F>> {
  return new Table(fields) as unknown as MessageType<ValueOf<F>>;
}

type Record_ = Record<string, unknown>;
interface Column extends Field<unknown> {
  readonly name: string;
}

class Table implements MessageType<Record_> {
  readonly #columns: readonly Column[];
  readonly #byNumber: (Column | undefined)[] = [];
  readonly #initial: Record_ = {};

  constructor(fields: Fields) {
    this.#columns = Object.entries(fields).map(([name, field]) => ({ ...field, name }));
    for (const column of this.#columns) {
      this.#byNumber[column.number] = column;
      this.#initial[column.name] = column.initial;
    }
  }

  decode(from: Uint8Array): Record_ {
    return this.read(new Reader(from), from.length, 0);
  }

  encode(value: Record_, headroomBytes = 0): Uint8Array {
    const writer = scratch;
    writer.clear();
    this.write(writer, value);
    return writer.take(headroomBytes);
  }

  read(reader: Reader, end: number, depth: number): Record_ {
    if (depth > depthMax) throw new ProtoError("messages are nested too deeply");
    const value = { ...this.#initial };
    while (reader.at < end) {
      const tag = reader.smallInteger();
      const column = this.#byNumber[tag >>> 3];
      if (column === undefined) reader.skip(tag & 7, end);
      else this.#readField(reader, value, { column, wireType: tag & 7, end, depth });
    }
    if (reader.at !== end) throw new ProtoError("a field reaches beyond its message");
    return value;
  }

  #readField(
    reader: Reader,
    value: Record_,
    at: { readonly column: Column; readonly wireType: number; readonly end: number; readonly depth: number },
  ): void {
    const { column, wireType, end, depth } = at;
    const { name, kind, isRepeated } = column;
    const isNumber = kind === "int" || kind === "id" || kind === "bool";
    if (isNumber && isRepeated && wireType === 2) {
      const packedEnd = reader.lengthWithin(end);
      while (reader.at < packedEnd) append(value, name, reader.integer());
      if (reader.at !== packedEnd) throw new ProtoError("a packed field ends within a number");
      return;
    }
    if (wireType !== (isNumber ? 0 : 2)) throw new ProtoError(`field ${name} has the wrong wire type`);
    let item: unknown;
    switch (kind) {
      case "int":
        item = reader.integer();
        break;
      case "id":
        item = reader.bigInteger();
        break;
      case "bool":
        item = reader.integer() !== 0;
        break;
      case "string":
        item = reader.utf8(reader.lengthWithin(end));
        break;
      case "key":
        item = reader.binaryString(reader.lengthWithin(end));
        break;
      case "bytes":
        item = reader.copy(reader.lengthWithin(end));
        break;
      case "message":
        item = (column.message!() as unknown as Table).read(reader, reader.lengthWithin(end), depth + 1);
        break;
      default:
        throw new ProtoError(`unknown kind ${kind satisfies never}`);
    }
    if (isRepeated) append(value, name, item);
    else value[name] = item;
  }

  write(writer: ReverseWriter, value: Record_): void {
    const columns = this.#columns;
    for (let i = columns.length - 1; i >= 0; i--) {
      const column = columns[i]!;
      const field = value[column.name];
      if (field === undefined || field === column.initial) continue;
      if (!column.isRepeated) {
        this.#writeField(writer, column, field);
        continue;
      }
      const items = field as readonly unknown[];
      if (column.kind === "int") {
        if (items.length === 0) continue;
        const before = writer.length;
        for (let item = items.length - 1; item >= 0; item--) writer.integer(items[item] as number);
        writer.integer(writer.length - before);
        writer.integer(column.number * 8 + 2);
        continue;
      }
      for (let item = items.length - 1; item >= 0; item--) this.#writeField(writer, column, items[item]);
    }
  }

  #writeField(writer: ReverseWriter, column: Column, field: unknown): void {
    const before = writer.length;
    switch (column.kind) {
      case "int":
        writer.integer(field as number);
        break;
      case "id":
        writer.bigInteger(field as bigint);
        break;
      case "bool":
        writer.integer(field === true ? 1 : 0);
        break;
      case "string":
        writer.raw(utf8Encoder.encode(field as string));
        break;
      case "key":
        writer.binaryString(field as string);
        break;
      case "bytes":
        if ((field as Uint8Array).length === 0 && !column.isRepeated) return;
        writer.raw(field as Uint8Array);
        break;
      case "message":
        (column.message!() as unknown as Table).write(writer, field as Record_);
        break;
      default:
        throw new ProtoError(`unknown kind ${column.kind satisfies never}`);
    }
    const isNumber = column.kind === "int" || column.kind === "id" || column.kind === "bool";
    if (!isNumber) writer.integer(writer.length - before);
    writer.integer(column.number * 8 + (isNumber ? 0 : 2));
  }
}

function append(value: Record_, name: string, item: unknown): void {
  const items = value[name] as unknown[];
  if (items.length === 0) value[name] = [item];
  else items.push(item);
}

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder();
const two32 = 2 ** 32;

class Reader {
  at = 0;
  readonly #bytes: Uint8Array;

  constructor(from: Uint8Array) {
    this.#bytes = from;
  }

  /** Below 2^32. */
  smallInteger(): number {
    const value = this.integer();
    if (value < 0 || value >= two32) throw new ProtoError("a number is too large");
    return value;
  }

  /** As a signed 64-bit number. */
  integer(): number {
    const first = this.#byte();
    if (first < 0x80) return first;
    this.#halves(first);
    return (this.#high | 0) * two32 + this.#low;
  }

  /** As an unsigned 64-bit number. */
  bigInteger(): bigint {
    this.#halves(this.#byte());
    return (BigInt(this.#high) << 32n) | BigInt(this.#low);
  }

  #low = 0;
  #high = 0;

  #halves(first: number): void {
    let low = first & 0x7f;
    let high = 0;
    let byte = first;
    for (let i = 1; byte >= 0x80; i++) {
      if (i > 9) throw new ProtoError("a number is too long");
      byte = this.#byte();
      const bits = byte & 0x7f;
      if (i < 4) low |= bits << (7 * i);
      else if (i === 4) {
        low |= bits << 28;
        high = bits >>> 4;
      } else if (i < 9 || bits < 2) high |= bits << (7 * i - 32);
    }
    this.#low = low >>> 0;
    this.#high = high >>> 0;
  }

  /** Reads a length; returns where that many bytes end. */
  lengthWithin(end: number): number {
    const length = this.smallInteger();
    if (length > end - this.at) throw new ProtoError("a field reaches beyond its message");
    return this.at + length;
  }

  copy(end: number): Uint8Array {
    const part = this.#bytes.slice(this.at, end);
    this.at = end;
    return part;
  }

  utf8(end: number): string {
    const text = utf8Decoder.decode(this.#bytes.subarray(this.at, end));
    this.at = end;
    return text;
  }

  binaryString(end: number): string {
    const bytesOf = this.#bytes;
    let text = "";
    for (let i = this.at; i < end; i++) text += String.fromCharCode(bytesOf[i]!);
    this.at = end;
    return text;
  }

  skip(wireType: number, end: number): void {
    if (wireType === 0) this.#halves(this.#byte());
    else if (wireType === 1) this.at += 8;
    else if (wireType === 2) this.at = this.lengthWithin(end);
    else if (wireType === 5) this.at += 4;
    else throw new ProtoError("unknown wire type");
    if (this.at > end) throw new ProtoError("a field reaches beyond its message");
  }

  #byte(): number {
    const byte = this.#bytes[this.at++];
    if (byte === undefined) throw new ProtoError("the message ends too early");
    return byte;
  }
}

/** A larger buffer is not kept for the next message. */
const scratchBytesMax = 1024 * 1024;

/** Each write goes in front of the earlier ones. */
class ReverseWriter {
  #bytes = new Uint8Array(4096);
  #start = 4096;

  get length(): number {
    return this.#bytes.length - this.#start;
  }

  clear(): void {
    if (this.#bytes.length > scratchBytesMax) this.#bytes = new Uint8Array(4096);
    this.#start = this.#bytes.length;
  }

  take(headroomBytes: number): Uint8Array {
    const taken = new Uint8Array(headroomBytes + this.length);
    taken.set(this.#bytes.subarray(this.#start), headroomBytes);
    return taken;
  }

  integer(value: number): void {
    if (!Number.isSafeInteger(value)) throw new ProtoError("a number is not a safe integer");
    if (value >= 0 && value < 0x80) {
      this.#reserve(1);
      this.#bytes[--this.#start] = value;
    } else if (value >= 0x80 && value < two32 / 2) {
      this.#small(value);
    } else {
      this.bigInteger(BigInt(value));
    }
  }

  bigInteger(value: bigint): void {
    let low = Number(value & 0xffffffffn);
    let high = Number((value >> 32n) & 0xffffffffn);
    this.#reserve(10);
    const at = this.#start - 10;
    let length = 0;
    while (high !== 0 || low >= 0x80) {
      this.#bytes[at + length++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.#bytes[at + length++] = low;
    // Written from the start, then moved to the end.
    this.#bytes.copyWithin(this.#start - length, at, at + length);
    this.#start -= length;
  }

  #small(value: number): void {
    this.#reserve(5);
    const length = value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5;
    let at = (this.#start -= length);
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7) this.#bytes[at++] = (rest & 0x7f) | 0x80;
    this.#bytes[at] = rest;
  }

  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#start -= value.length;
    this.#bytes.set(value, this.#start);
  }

  binaryString(text: string): void {
    this.#reserve(text.length);
    this.#start -= text.length;
    let seen = 0;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      seen |= code;
      this.#bytes[this.#start + i] = code;
    }
    if (seen > 0xff) throw new RangeError("a key is a binary string: one character per byte");
  }

  #reserve(count: number): void {
    if (count <= this.#start) return;
    const grown = new Uint8Array(Math.max(this.#bytes.length * 2, this.length + count));
    grown.set(this.#bytes.subarray(this.#start), grown.length - this.length);
    this.#start = grown.length - this.length;
    this.#bytes = grown;
  }
}

const scratch = new ReverseWriter();
