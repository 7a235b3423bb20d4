/**
 * Protocol buffers (proto3). Declare a message once, as names with field numbers. Its TypeScript type, encoder
 * and decoder are derived from the declaration.
 *
 *     const Point = message({ x: int(1), y: int(2), label: string(3) });
 *     type Point = MessageOf<typeof Point>;
 *
 * Numbers: `int` is any of int32, int64, uint32, uint64 and enum; values beyond 2^53 are rounded. Identifiers must be
 * exact, so they are an `id`, a bigint. `lib/protobuf` reads and writes the bytes.
 */
import { LENGTH, ProtoError, VARINT, WireReader, WireWriter } from "#lib/protobuf/index.ts";

export interface ProtoField<T> {
  readonly number: number;
  readonly kind: "int" | "id" | "bool" | "string" | "bytes" | "key" | "message";
  readonly isRepeated: boolean;
  /** Default value for an absent field. */
  readonly initial: T;
  /** A function, so that message types can be mutually recursive. */
  readonly message?: () => MessageType<unknown>;
}

export interface MessageType<T> {
  /** Throws ProtoError. The result shares no memory with `bytes`. */
  decode(bytes: Uint8Array): T;
  /** Returns a fresh array, with `headroomBytes` zero bytes in front of the message. */
  encode(value: MessageInit<T>, headroomBytes?: number): Uint8Array;
}

export type MessageOf<M> = M extends MessageType<infer T> ? T : never;

/** A message to send, in which every field is optional. */
export type MessageInit<T> = T extends Uint8Array | string | number | bigint | boolean
  ? T
  : T extends readonly (infer Item)[]
    ? readonly MessageInit<Item>[]
    : { readonly [Name in keyof T]?: MessageInit<T[Name]> | undefined };

const noBytes = new Uint8Array(0);
const noItems: readonly never[] = Object.freeze([]);
/** Maximum nesting depth. Messages can be recursive: etcd transactions contain transactions. */
const depthMax = 64;

export const int = (number: number): ProtoField<number> => ({ number, kind: "int", isRepeated: false, initial: 0 });
export const ints = (number: number): ProtoField<readonly number[]> => ({
  number,
  kind: "int",
  isRepeated: true,
  initial: noItems,
});
export const id = (number: number): ProtoField<bigint> => ({ number, kind: "id", isRepeated: false, initial: 0n });
export const bool = (number: number): ProtoField<boolean> => ({
  number,
  kind: "bool",
  isRepeated: false,
  initial: false,
});
export const string = (number: number): ProtoField<string> => ({
  number,
  kind: "string",
  isRepeated: false,
  initial: "",
});
export const strings = (number: number): ProtoField<readonly string[]> => ({
  number,
  kind: "string",
  isRepeated: true,
  initial: noItems,
});
export const bytes = (number: number): ProtoField<Uint8Array> => ({
  number,
  kind: "bytes",
  isRepeated: false,
  initial: noBytes,
});
export const byteArrays = (number: number): ProtoField<readonly Uint8Array[]> => ({
  ...bytes(number),
  isRepeated: true,
  initial: noItems,
});
/** A bytes field decoded as a binary string, one character per byte, like store keys. */
export const key = (number: number): ProtoField<string> => ({ number, kind: "key", isRepeated: false, initial: "" });
export const keys = (number: number): ProtoField<readonly string[]> => ({
  number,
  kind: "key",
  isRepeated: true,
  initial: noItems,
});
/** A message field, undefined when absent. Also used for oneof members. */
export const nested = <T>(number: number, type: () => MessageType<T>): ProtoField<T | undefined> => ({
  number,
  kind: "message",
  isRepeated: false,
  initial: undefined,
  message: type as () => MessageType<unknown>,
});
export const list = <T>(number: number, type: () => MessageType<T>): ProtoField<readonly T[]> => ({
  number,
  kind: "message",
  isRepeated: true,
  initial: noItems,
  message: type as () => MessageType<unknown>,
});

type Fields = Readonly<Record<string, ProtoField<unknown>>>;
type ValueOf<F extends Fields> = { readonly [Name in keyof F]: F[Name]["initial"] };

export function message<F extends Fields>(fields: F): MessageType<ValueOf<F>> {
  return new Table(fields) as unknown as MessageType<ValueOf<F>>;
}

type Record_ = Record<string, unknown>;
interface Column extends ProtoField<unknown> {
  readonly name: string;
  readonly wireType: number;
}

class Table implements MessageType<Record_> {
  readonly #columns: readonly Column[];
  readonly #byNumber: (Column | undefined)[] = [];
  readonly #initial: Record_ = {};

  constructor(fields: Fields) {
    this.#columns = Object.entries(fields).map(([name, field]) => ({ ...field, name, wireType: wireTypeOf(field) }));
    for (const column of this.#columns) {
      this.#byNumber[column.number] = column;
      this.#initial[column.name] = column.initial;
    }
  }

  decode(from: Uint8Array): Record_ {
    return this.#read(new WireReader(from), 0);
  }

  encode(value: Record_, headroomBytes = 0): Uint8Array {
    writer.clear();
    this.#write(value);
    return writer.take(headroomBytes);
  }

  #read(reader: WireReader, depth: number): Record_ {
    if (depth > depthMax) throw new ProtoError("messages are nested too deeply");
    const value = { ...this.#initial };
    while (reader.at < reader.end) {
      const tag = reader.tag();
      const wireType = tag & 7;
      const column = this.#byNumber[tag >>> 3];
      if (column === undefined) reader.skip(wireType);
      else if (wireType === column.wireType) {
        const item = this.#readField(reader, column, depth);
        if (column.isRepeated) append(value, column.name, item);
        else value[column.name] = item;
      } else if (wireType === LENGTH && column.isRepeated) readPacked(reader, value, column.name);
      else throw new ProtoError(`field ${column.name} has the wrong wire type`);
    }
    return value;
  }

  #readField(reader: WireReader, column: Column, depth: number): unknown {
    switch (column.kind) {
      case "int":
        return reader.varint();
      case "id":
        return reader.bigVarint();
      case "bool":
        return reader.varint() !== 0;
      case "string":
        return reader.string();
      case "key":
        return reader.binaryString();
      case "bytes":
        return reader.copy();
      case "message": {
        const outerEnd = reader.end;
        reader.end = reader.lengthEnd();
        const item = (column.message!() as Table).#read(reader, depth + 1);
        reader.end = outerEnd;
        return item;
      }
    }
  }

  /** The writer works backwards, so the last field and the last item come first. */
  #write(value: Record_): void {
    const columns = this.#columns;
    for (let i = columns.length - 1; i >= 0; i--) {
      const column = columns[i]!;
      const field = value[column.name];
      if (field === undefined || field === column.initial) continue;
      if (!column.isRepeated) {
        this.#writeField(column, field);
        continue;
      }
      const items = field as readonly unknown[];
      if (items.length === 0) continue;
      if (column.kind === "int") writer.packedVarints(column.number, items.map(safeInteger));
      else for (let item = items.length - 1; item >= 0; item--) this.#writeField(column, items[item]);
    }
  }

  #writeField(column: Column, field: unknown): void {
    const { number } = column;
    switch (column.kind) {
      case "int":
        return writer.varint(number, safeInteger(field));
      case "id":
        return writer.bigVarint(number, field as bigint);
      case "bool":
        return writer.varint(number, field === true ? 1 : 0);
      case "string":
        return writer.text(number, field as string);
      case "key":
        return writer.binaryString(number, field as string);
      case "bytes":
        if ((field as Uint8Array).length > 0 || column.isRepeated) writer.bytes(number, field as Uint8Array);
        return;
      case "message": {
        const start = writer.length;
        (column.message!() as Table).#write(field as Record_);
        return writer.endBlock(number, start);
      }
    }
  }
}

/** Encoding is synchronous, so all messages share one writer. */
const writer = new WireWriter();

const wireTypeOf = ({ kind }: ProtoField<unknown>): number =>
  kind === "int" || kind === "id" || kind === "bool" ? VARINT : LENGTH;

function readPacked(reader: WireReader, value: Record_, name: string): void {
  const outerEnd = reader.end;
  reader.end = reader.lengthEnd();
  while (reader.at < reader.end) append(value, name, reader.varint());
  reader.end = outerEnd;
}

function safeInteger(value: unknown): number {
  if (!Number.isSafeInteger(value)) throw new ProtoError("a number is not a safe integer");
  return value as number;
}

function append(value: Record_, name: string, item: unknown): void {
  const items = value[name] as unknown[];
  if (items.length === 0) value[name] = [item];
  else items.push(item);
}
